package spec

import (
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
)

// warnKit tells what cvlab-kit will trip over later. It never refuses: a kit of another version may do better.
func warnKit(root *yamldoc.Value, kit *kitinfo.Inventory, r *report) (found kitFindings) {
	if p := strayCommand(root); p != nil {
		r.warn(at(p.Key, Problem{Key: "command", Message: message.New("config.command_outside_block"), Hint: message.New("config.hint_command_outside_block")}))
		return found
	}
	curves := true
	if kit != nil {
		curves = kitCheck{kit: kit, root: root, r: r}.check(&found)
	}
	if p := root.Get("agent"); p == nil || p.Val.IsNull() {
		r.warn(at(keyOr(p, root), Problem{Key: "agent", Message: message.New("config.no_agent"), Hint: message.New("config.hint_agent")}))
	}
	if p := root.Get("logger"); curves && (p == nil || !namesCSV(p.Val)) {
		r.warn(at(keyOr(p, root), Problem{Key: "logger", Message: message.New("config.no_csv_logger"), Hint: message.New("config.hint_logger")}))
	}
	for _, p := range root.Pairs {
		if p.Key.Value != blockKey {
			w := warner{r: r, key: p.Key.Value}
			w.walk(p.Val)
		}
	}
	return found
}

func keyOr(p *yamldoc.Pair, root *yamldoc.Value) *yaml.Node {
	if p != nil {
		return p.Key
	}
	return root.Place()
}

var csvCall = lazyregexp.New(`^\s*csv\s*(?:\(|$)`)

func namesCSV(v *yamldoc.Value) bool {
	if v.IsScalar() {
		return csvCall().MatchString(v.Text)
	}
	for _, item := range v.Items {
		if namesCSV(item) {
			return true
		}
	}
	for _, p := range v.Pairs {
		if namesCSV(p.Val) {
			return true
		}
	}
	return false
}

type warner struct {
	r   *report
	key string
}

func (w warner) walk(v *yamldoc.Value) {
	switch v.Kind {
	case yaml.SequenceNode:
		if w.brokenCalls(v, v.Items) {
			return
		}
		for _, item := range v.Items {
			w.walk(item)
		}
	case yaml.MappingNode:
		var keys []*yamldoc.Value
		for _, p := range v.Pairs {
			keys = append(keys, &yamldoc.Value{Kind: yaml.ScalarNode, Text: p.Key.Value, Plain: yamldoc.IsPlain(p.Key)}, p.Val)
		}
		if w.brokenCalls(v, keys) {
			return
		}
		for _, p := range v.Pairs {
			below := warner{r: w.r, key: w.key + "." + p.Key.Value}
			below.walk(p.Val)
		}
	default:
		w.scalar(v)
	}
}

func (w warner) warn(v *yamldoc.Value, what, hint message.Message) {
	w.r.warn(at(v.Place(), Problem{Key: w.key, Message: what, Hint: hint}))
}

// brokenCalls finds adam(lr=0.1, wd=1) cut at its commas, which YAML does between brackets.
func (w warner) brokenCalls(v *yamldoc.Value, parts []*yamldoc.Value) bool {
	if v.From == nil || v.From.Style&yaml.FlowStyle == 0 {
		return false
	}
	for _, part := range parts {
		if part.IsScalar() && part.Plain && strings.Count(part.Text, "(") > strings.Count(part.Text, ")") {
			w.warn(v, message.New("config.call_cut_at_comma", "value", usertext.Quote(part.Text)), message.New("config.hint_call_cut_at_comma"))
			return true
		}
	}
	return false
}

var (
	template = lazyregexp.New(`\{\{\s*([^{}]*?)\s*\}\}`)
	calls    = lazyregexp.New(`^[^'"(]*[A-Za-z_][A-Za-z0-9_]*\s*\(`)
	// bareFalse does not match true, whose string is as truthy as True.
	bareFalse = lazyregexp.New(`[=,(\[:]\s*false\s*[,)\]}]`)
	inQuotes  = lazyregexp.New(`'[^']*'|"[^"]*"`)
)

func (w warner) scalar(v *yamldoc.Value) {
	if !v.IsScalar() || v.Text == "" {
		return
	}
	if better, ok := yamldoc.TextNumber(v); ok {
		w.warn(v, message.New("config.number_is_text", "value", message.Clip(v.Text, 40)), message.New("config.hint_write", "value", better))
		return
	}
	if calls().MatchString(v.Text) && bareFalse().MatchString(inQuotes().ReplaceAllString(v.Text, "''")) {
		w.warn(v, message.New("config.boolean_is_text", "value", "false"), message.New("config.hint_write", "value", "False"))
	}
	for _, m := range template().FindAllStringSubmatch(v.Text, -1) {
		if name := m[1]; strings.HasPrefix(name, "s") || strings.HasSuffix(name, "s") {
			w.warn(v, message.New("config.template_is_none", "key", message.Clip(name, 40)), message.New("config.hint_template_is_none"))
			break
		}
	}
}
