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
	bareBool = lazyregexp.New(`[=,(\[:]\s*(true|false)\s*[,)\]}]`)
	inQuotes = lazyregexp.New(`'[^']*'|"[^"]*"`)
)

func (w warner) scalar(v *yamldoc.Value) {
	if !v.IsScalar() || v.Text == "" {
		return
	}
	if better, ok := yamldoc.TextNumber(v); ok {
		w.warn(v, message.New("config.number_is_text", "value", message.Clip(v.Text, 40)), message.New("config.hint_write", "value", better))
		return
	}
	if calls().MatchString(v.Text) {
		if m := bareBool().FindStringSubmatch(inQuotes().ReplaceAllString(v.Text, "''")); m != nil {
			good := strings.ToUpper(m[1][:1]) + m[1][1:]
			w.warn(v, message.New("config.boolean_is_text", "value", m[1]), message.New("config.hint_write", "value", good))
		}
	}
	for _, m := range template().FindAllStringSubmatch(v.Text, -1) {
		if name := m[1]; strings.HasPrefix(name, "s") || strings.HasSuffix(name, "s") {
			w.warn(v, message.New("config.template_is_none", "key", message.Clip(name, 40)), message.New("config.hint_template_is_none"))
			break
		}
	}
}

var (
	// commaNumber matches a number with commas, used as thousands separators or, in much of Europe,
	// as the decimal mark.
	commaNumber = lazyregexp.New(`^[-+]?[0-9]+(?:,[0-9]+)+$`)
	// bareList matches several numbers without enclosing brackets. The caller also requires a
	// fraction or an exponent.
	bareList = lazyregexp.New(`^[-+0-9.eE]+(?:\s*,\s*[-+0-9.eE]+)+$`)
	// listKey matches keys whose values are lists of GPUs, sizes or the like, for which programs
	// expect "0,1".
	listKey = lazyregexp.New(`(?i)gpu|device|cuda|id|size|shape|layer|class|index|split|step|mile`)
)

// warnCommas warns about numbers that are parsed as strings because of a comma, and about curly
// quotes in a call, which Python does not accept.
func warnCommas(root *yamldoc.Value, r *report) {
	flatten(root, "", func(key string, v *yamldoc.Value) {
		all := append([]*yamldoc.Value{v}, v.Items...)
		for _, v := range all {
			if !v.IsScalar() || v.Text == "" || len(v.Text) > 200 {
				continue
			}
			say := func(what, hint message.Message) { r.warn(at(v.Place(), Problem{Key: key, Message: what, Hint: hint})) }
			switch {
			case v.Plain && strings.Contains(v.Text, ",") && bareList().MatchString(v.Text) && strings.ContainsAny(v.Text, ".eE"):
				say(message.New("config.list_is_text", "value", message.Clip(v.Text, 40)), message.New("config.hint_write", "value", "["+message.Clip(v.Text, 40)+"]"))
			case v.Plain && commaNumber().MatchString(v.Text) && !listKey().MatchString(key):
				say(message.New("config.comma_is_text", "value", message.Clip(v.Text, 40)), commaHint(v.Text))
			case strings.ContainsFunc(v.Text, yamldoc.IsCurly) && yamldoc.Call().MatchString(v.Text):
				say(message.New("config.quotes_in_call", "value", usertext.Quote(v.Text)), message.New("config.hint_write", "value", "'"+message.Clip(withStraight(v.Text), 60)+"'"))
			}
		}
	})
}

// commaHint suggests what a number with commas may have meant: 0,001 is a fraction, and 1,000 is
// ambiguous.
func commaHint(s string) message.Message {
	fraction := message.New("config.hint_write", "value", message.Clip(strings.Replace(s, ",", ".", 1), 40))
	switch whole := strings.ReplaceAll(s, ",", ""); {
	case strings.Count(s, ",") > 1:
		return message.New("config.hint_write", "value", message.Clip(whole, 40))
	case strings.HasPrefix(strings.TrimLeft(s, "+-"), "0") || len(s)-strings.IndexByte(s, ',') != 4:
		return fraction
	default:
		return message.New("config.hint_number_comma", "fraction", message.Clip(strings.Replace(s, ",", ".", 1), 40), "whole", message.Clip(whole, 40))
	}
}

func withStraight(s string) string {
	return strings.Map(func(r rune) rune {
		if yamldoc.IsCurly(r) {
			return '"'
		}
		return r
	}, s)
}
