package printed

import (
	"bytes"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/metricname"
)

// Rule describes where a program prints numbers, by a piece of its output with placeholders:
//
//	Epoch {epoch}/{} ... mAP = {val/mAP}
//	segs score:\n'miou': {val/mIoU}
//
// {} skips a number, ... skips any text, and \n continues in the first later line that matches.
type Rule struct {
	// Metrics holds the names of its placeholders, other than the epoch and the step.
	Metrics []string
	lines   []linePattern
}

// ExampleRule is a valid rule, for error messages.
const ExampleRule = "Epoch {epoch} ... mAP = {val/mAP}"

// The placeholders that locate values.
const (
	epochName = "epoch"
	stepName  = "step"
)

// linePattern is the part of a rule that matches one line.
type linePattern struct {
	pattern *regexp.Regexp // Go's regular expressions run in linear time
	names   []string       // by group; "" for {}
	words   [][]byte       // its literal words, in order
}

// Parts of the regular expression for a rule.
const (
	ruleSpace     = `[\s\p{Zs}]`
	rulePlain     = `[-+−]?(?:(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][-+]?\d+)?|(?i:nan|inf|infinity)\b)`
	ruleThousands = `[-+−]?[1-9]\d{0,2}(?:,\d{3})+\b(?:\.\d+)?|` + rulePlain
	// ruleForms has the ways in which Python prints the number N.
	ruleForms = `((?:tensor|array|tf\.Tensor|np\.\w+)\(\[*\s*(?:N)[^()]*\)|['"](?:N)%?['"]|\[\s*(?:N)\s*\]|N)(?:\s?%)?`
)

var (
	// ruleToken matches a wildcard, a placeholder, a word or another character. A name has no
	// quotes, commas or "key: value", so the braces of dictionaries are ordinary characters. A
	// placeholder may keep the format of an f-string.
	ruleToken = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(\.{3,}|…|\{(?:\*|\.\.\.)\})` +
			`|(\{ *(\d*[\pL_](?:[\pL\pN_/@.+()% -]|:0\.)*?)? *(?::[<>0-9,]*(?:\.\d+)?[defg%])?\})` +
			`|([\pL\pN_]+)|[^\s\p{Zs}]`)
	})
	ruleNumber = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(ruleThousands) })
)

// ParseRule compiles a rule. Its errors are of type *message.Error.
func ParseRule(text string) (*Rule, error) {
	if len(text) > fsm.MaxRuleLength || !utf8.ValidString(text) {
		return nil, message.Err("rules.too_long", "length", fsm.MaxRuleLength)
	}
	text = strings.NewReplacer(`\n`, "\n", `\t`, " ").Replace(string(unstyled([]byte(text))))
	r := &Rule{}
	var names []string
	for line := range strings.Lines(text) {
		if strings.TrimSpace(line) == "" {
			continue
		}
		p, err := parseLinePattern(line)
		if err != nil {
			return nil, err
		}
		r.lines = append(r.lines, p)
		for _, name := range p.names {
			switch {
			case name == "":
				continue
			case len(name) > fsm.MaxMetricName:
				return nil, message.Err("rules.long_name", "length", fsm.MaxMetricName)
			case slices.Contains(names, name):
				return nil, message.Err("rules.repeated", "name", name)
			case name != epochName && name != stepName:
				r.Metrics = append(r.Metrics, name)
			}
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil, message.Err("rules.no_placeholder")
	}
	if len(ruleToken().FindAllString(text, 2)) == 1 {
		return nil, message.Err("rules.no_text")
	}
	return r, nil
}

// tokenKind classifies the tokens of a rule.
type tokenKind int

const (
	skipToken tokenKind = iota // a wildcard, or the start of the line
	numberToken
	wordToken
	signToken
)

func parseLinePattern(line string) (linePattern, error) {
	var p linePattern
	var out strings.Builder
	number := ruleThousands
	if strings.Contains(line, "},{") { // commas separate the values
		number = rulePlain
	}
	out.WriteString("^")
	previous := skipToken
	end := 0
	for _, m := range ruleToken().FindAllStringSubmatchIndex(line, -1) {
		token := line[m[0]:m[1]]
		spaced := m[0] > end
		kind := signToken
		pattern := regexp.QuoteMeta(token)
		switch {
		case m[2] >= 0:
			kind = skipToken
			pattern = ""
		case m[4] >= 0:
			if previous == numberToken && !spaced {
				return p, message.Err("rules.adjacent")
			}
			kind = numberToken
			pattern = strings.ReplaceAll(ruleForms, "N", number)
			p.names = append(p.names, placeholderName(line[max(m[6], 0):max(m[7], 0)]))
		case m[8] >= 0:
			kind = wordToken
			p.words = append(p.words, []byte(token))
		case token == `'` || token == `"`:
			pattern = `['"]`
		}
		out.WriteString(separator(previous, kind, spaced || end == 0, line[max(end, 1)-1], token[0]))
		out.WriteString(pattern)
		previous = kind
		end = m[1]
	}
	if previous == wordToken && line[end-1] < utf8.RuneSelf {
		out.WriteString(`\b`)
	}
	var err error
	if p.pattern, err = regexp.Compile(out.String()); err != nil {
		return p, message.Err("rules.too_long", "length", fsm.MaxRuleLength).Because(err)
	}
	return p, nil
}

// separator returns the pattern for what may stand between two tokens, whose adjacent bytes are
// last and first. White space is optional unless it separates words or numbers, and "acc" matches
// neither "val_acc" nor "acc5".
func separator(previous, next tokenKind, spaced bool, last, first byte) string {
	switch {
	case previous == skipToken && next == numberToken:
		return `(?:.*?(?:[^\w.]|\.\.))??`
	case previous == skipToken && next == wordToken && spaced && first < utf8.RuneSelf:
		return `.*?\b`
	case previous == skipToken:
		return `.*?`
	case previous == wordToken && next == skipToken && spaced && last < utf8.RuneSelf:
		return `\b`
	case next == skipToken:
		return ""
	case previous == wordToken && next != signToken && spaced, previous == numberToken && next == numberToken:
		return ruleSpace + `+`
	}
	return ruleSpace + `*`
}

func placeholderName(name string) string {
	switch plain := formats.PlainName(name); {
	case name == "_":
		return ""
	case formats.IsEpoch(plain):
		return epochName
	case formats.IsCount(plain):
		return stepName
	}
	return name
}

// match returns the named numbers in a line, and reports whether the line matches.
func (p *linePattern) match(text []byte) (map[string]float64, bool) {
	rest := text
	for _, word := range p.words { // much faster than the pattern, and rejects most lines
		var found bool
		if _, rest, found = bytes.Cut(rest, word); !found {
			return nil, false
		}
	}
	m := p.pattern.FindSubmatchIndex(text)
	if m == nil {
		return nil, false
	}
	values := map[string]float64{}
	for i, name := range p.names {
		if name == "" {
			continue
		}
		from, to := m[2*i+2], m[2*i+3]
		after := bytes.TrimPrefix(text[to:], []byte("."))
		if len(after) > 0 && unicode.IsDigit(rune(after[0])) { // only a part of the number fits
			return nil, false
		}
		values[name] = ruleValue(text[from:to])
	}
	return values, true
}

// ruleValue parses a number in one of the ruleForms.
func ruleValue(text []byte) float64 {
	text = ruleNumber().Find(text[bytes.IndexByte(text, '(')+1:])
	if v, ok := formats.ParseValue(bytes.ReplaceAll(text, []byte(","), nil), false); ok {
		return v
	}
	return math.NaN()
}

// ParseRules compiles stored rules. It omits those that only a later release understands.
func ParseRules(texts []string) (rules []*Rule) {
	for _, text := range texts {
		if r, err := ParseRule(text); err == nil {
			rules = append(rules, r)
		}
	}
	return rules
}

// RuledMetrics returns the names of the metrics that rules read, in order.
func RuledMetrics(rules []string) (names []string) {
	for _, r := range ParseRules(rules) {
		names = fsm.Retag(names, r.Metrics, nil)
	}
	return names
}

// RuledGoal returns the main metric of the first rule that has one, or "".
func RuledGoal(rules []string) string {
	for _, r := range ParseRules(rules) {
		if main, _ := metricname.GuessMain(r.Metrics); main != "" {
			return main
		}
		if len(r.Metrics) > 0 {
			return r.Metrics[0]
		}
	}
	return ""
}
