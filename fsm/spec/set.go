package spec

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm/message"
)

// maxSetWork bounds bytes of text times number of edits, since each edit reads the text again.
const maxSetWork = 8 << 20

// withSets makes the edits of --set key=value in a text, one after the other. The rest of the text stays as it was written. For
// cvlab-kit a value such as 1e-3 is written as its YAML reads a number, 1.0e-3; a command gets what was typed.
func withSets(text string, sets []string, kit bool) (string, error) {
	if len(sets) == 0 {
		return text, nil
	}
	if err := checkText(text); err != nil {
		return "", err
	}
	if (len(text)+1024)*len(sets) > maxSetWork {
		return "", refuse(Problem{Message: message.New("config.too_many_settings", "count", len(sets), "size", len(text)), Hint: message.New("config.hint_too_many_settings")})
	}
	for _, set := range sets {
		key, val, ok := strings.Cut(set, "=")
		if key = strings.TrimSpace(key); !kit {
			key = strings.TrimLeft(key, "+") // as in an override of Hydra
		}
		if !ok || key == "" || slices.Contains(strings.Split(key, "."), "") || hasControl(key) {
			return "", refuse(Problem{Message: message.New("config.setting_not_key_value", "setting", quote(set)), Hint: message.New("config.hint_setting")})
		}
		var err error
		if text, err = withSet(text, key, val, kit); err != nil {
			return "", err
		}
	}
	return text, nil
}

func withSet(text, key, val string, kit bool) (string, error) {
	inline, v, err := setValue(key, val, kit)
	if err != nil {
		return "", err
	}
	parts := strings.Split(key, ".")
	if text == "" {
		if len(parts) > 1 && v.plain && strings.ContainsAny(inline, ",[]{}?") {
			inline = doubleQuoted(v.text) // between braces, these characters would end it
		}
		return entryText(parts, inline) + "\n", nil
	}
	root, err := load(text)
	if err != nil {
		return "", err
	}
	m, p, rest, err := locate(root, parts)
	if err != nil {
		return "", err
	}
	src := newSource(text)
	var edits []edit
	var done bool
	var want *value
	if p != nil {
		want = replaced(root, map[*pair]*value{p: v})
		edits, done = src.replaceValue(p, piece{text: inline})
	} else {
		want = inserted(root, m, newPair(rest, v))
		edits, done = src.insertPair(m, entryText(rest, inline))
	}
	if out, ok := applyEdits(text, edits); ok && done && holds(out, want) {
		return out, nil
	}
	if out, ok := anew(want); ok {
		return out, nil
	}
	return "", refuse(Problem{Key: key, Message: message.New("config.setting_not_writable"), Hint: message.New("config.hint_setting_not_writable")})
}

// reason gives what an error says, without the place in the text: a setting has one line.
func reason(err error) message.Message {
	if bad, ok := errors.AsType[*Error](err); ok {
		return bad.Problems[0].Message
	}
	_, what := syntaxError(err)
	return syntaxMessage(what)
}

// setValue reads the value of a setting and gives it on one line.
func setValue(key, val string, kit bool) (string, *value, error) {
	fail := func(err error) (string, *value, error) {
		p := Problem{Key: key, Message: message.New("config.setting_not_yaml", "value", quote(val)), Hint: message.New("config.hint_setting_not_yaml")}
		if err != nil {
			p.Message = message.New("config.setting_not_yaml_because", "value", quote(val), "error", reason(err))
		}
		return "", nil, refuse(p)
	}
	if err := checkText(val); err != nil {
		return fail(err)
	}
	if tidy, _ := tidied("key: " + val); strings.HasPrefix(tidy, "key: ") {
		val = strings.TrimPrefix(tidy, "key: ")
	}
	node, err := decode(val)
	if err != nil {
		return fail(err)
	}
	if node == nil {
		node = &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null", Value: "null"}
	}
	v, err := resolve(node)
	if err != nil {
		return fail(err)
	}
	written := v
	if kit {
		v = v.withNumbers()
	}
	inline := "null"
	if !v.isNull() {
		src := newSource(val)
		inline = val[src.start(node):src.end(node)]
	}
	if got, err := load("key: " + inline + "\n"); v == written && err == nil && !strings.Contains(inline, "\n") && len(got.pairs) == 1 && equal(got.pairs[0].val, v) {
		return inline, v, nil
	}
	flow := v.node(keep{})
	flow.Style |= yaml.FlowStyle
	out, err := encodeNode(flow)
	if err != nil {
		return fail(err)
	}
	out = strings.TrimSuffix(out, "\n")
	got, err := load("key: " + out + "\n")
	if err != nil || !equal(got.pairs[0].val, v) {
		return fail(err)
	}
	return out, v, nil
}

// withNumbers writes the numbers that YAML 1.1 takes for text so that it reads them as numbers. It gives the value itself when there are none.
func (v *value) withNumbers() *value {
	if v.isScalar() {
		better, ok := textNumber(v)
		if !ok {
			return v
		}
		return &value{kind: yaml.ScalarNode, tag: "!!float", text: better, plain: true}
	}
	out, changed := *v, false
	out.items, out.pairs = slices.Clone(v.items), slices.Clone(v.pairs)
	for i, item := range v.items {
		out.items[i] = item.withNumbers()
		changed = changed || out.items[i] != item
	}
	for i, p := range v.pairs {
		out.pairs[i] = &pair{key: p.key, val: p.val.withNumbers(), merged: p.merged}
		changed = changed || out.pairs[i].val != p.val
	}
	if !changed {
		return v
	}
	return &out
}

// locate finds the pair that a dotted key names, or the map to put it into and what is missing of its path there. A key that
// has the dots in its own name goes first.
func locate(m *value, parts []string) (*value, *pair, []string, error) {
	for n := len(parts); n > 0; n-- {
		p := m.get(strings.Join(parts[:n], "."))
		switch {
		case p == nil:
			continue
		case n == len(parts):
			return m, p, nil, nil
		case !p.val.isMap():
			name := strings.Join(parts[:n], ".")
			return nil, nil, nil, refuse(Problem{
				Key: strings.Join(parts, "."), Message: message.New("config.setting_below_value", "key", message.Clip(name, 60)),
				Hint: message.New("config.hint_setting_below_value", "key", message.Clip(name, 60)),
			})
		}
		return locate(p.val, parts[n:])
	}
	return m, nil, parts, nil
}

// newPair nests a value below a path.
func newPair(parts []string, v *value) *pair {
	for i := len(parts) - 1; i > 0; i-- {
		v = &value{kind: yaml.MappingNode, tag: "!!map", pairs: []*pair{{key: keyNode(parts[i]), val: v}}}
	}
	return &pair{key: keyNode(parts[0]), val: v}
}

var plainKey = pattern(`^[A-Za-z_][A-Za-z0-9_-]*$`)

func isPlainKey(s string) bool {
	return plainKey().MatchString(s) && !pyBool().MatchString(s) && !pyNull().MatchString(s)
}

func keyNode(s string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: s}
	if !isPlainKey(s) {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}

// entryText writes a path with its value on one line: a: {b: value}.
func entryText(parts []string, inline string) string {
	key := parts[0]
	if !isPlainKey(key) {
		key = strconv.QuoteToASCII(key)
	}
	if len(parts) > 1 {
		inline = "{" + entryText(parts[1:], inline) + "}"
	}
	return key + ": " + inline
}

// inserted copies a tree with one more pair in one of its maps.
func inserted(v, into *value, p *pair) *value {
	out := *v
	if v == into {
		out.pairs = append(slices.Clone(v.pairs), p)
		return &out
	}
	out.pairs = make([]*pair, len(v.pairs))
	for i, old := range v.pairs {
		val := old.val
		if val.isMap() {
			val = inserted(val, into, p)
		}
		out.pairs[i] = &pair{key: old.key, val: val, merged: old.merged}
	}
	return &out
}

// insertPair writes a pair behind the last one of a map.
func (s *source) insertPair(m *value, entry string) ([]edit, bool) {
	if m.at == nil || m.at.Kind != yaml.MappingNode {
		return nil, false
	}
	c := m.at.Content
	if m.at.Style&yaml.FlowStyle != 0 {
		end := s.end(m.at) - 1
		if end < 0 || s.text[end] != '}' {
			return nil, false
		}
		if len(c) > 0 {
			end = s.pairEnd(c[len(c)-2], c[len(c)-1])
			entry = ", " + entry
		}
		return []edit{{end, end, entry}}, true
	}
	if len(c) < 2 {
		return nil, false
	}
	end, ok := s.restOfLine(s.pairEnd(c[len(c)-2], c[len(c)-1]))
	if !ok {
		return nil, false
	}
	entry = strings.Repeat(" ", s.column(s.start(c[0]))) + entry + "\n"
	if end > 0 && s.text[end-1] != '\n' && s.text[end-1] != '\r' {
		entry = "\n" + entry
	}
	return []edit{{end, end, entry}}, true
}
