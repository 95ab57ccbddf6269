package yamldoc

import (
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
)

// maxSetWork bounds bytes of text times number of edits, since each edit reads the text again.
const maxSetWork = 8 << 20

// WithSets makes the edits of --set key=value in a text, one after the other. The rest of the text stays as it was written. For
// cvlab-kit a value such as 1e-3 is written as its YAML reads a number, 1.0e-3; a command gets what was typed.
func WithSets(text string, sets []string, kit bool) (string, error) {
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
		if !ok || key == "" || slices.Contains(strings.Split(key, "."), "") || usertext.HasControl(key) {
			return "", refuse(Problem{Message: message.New("config.setting_not_key_value", "setting", usertext.Quote(set)), Hint: message.New("config.hint_setting")})
		}
		var err error
		if text, err = WithSet(text, key, val, kit); err != nil {
			return "", err
		}
	}
	return text, nil
}

// WithSet is like WithSets for one key and its value.
func WithSet(text, key, val string, kit bool) (string, error) {
	inline, v, err := setValue(key, val, kit)
	if err != nil {
		return "", err
	}
	parts := strings.Split(key, ".")
	if text == "" {
		if len(parts) > 1 && v.Plain && strings.ContainsAny(inline, ",[]{}?") {
			inline = DoubleQuoted(v.Text) // between braces, these characters would end it
		}
		return EntryText(parts, inline) + "\n", nil
	}
	root, err := Load(text)
	if err != nil {
		return "", err
	}
	m, p, rest, err := Locate(root, parts)
	if err != nil {
		return "", err
	}
	src := NewSource(text)
	var edits []usertext.Edit
	var done bool
	var want *Value
	if p != nil {
		want = Replaced(root, map[*Pair]*Value{p: v})
		edits, done = src.ReplaceValue(p, Piece{Text: inline})
	} else {
		want = inserted(root, m, newPair(rest, v))
		edits, done = src.insertPair(m, EntryText(rest, inline))
	}
	if out, ok := usertext.ApplyEdits(text, edits); ok && done && Holds(out, want) {
		return out, nil
	}
	if out, ok := Rewrite(want); ok {
		return out, nil
	}
	return "", refuse(Problem{Key: key, Message: message.New("config.setting_not_writable"), Hint: message.New("config.hint_setting_not_writable")})
}

// setValue reads the value of a setting and gives it on one line.
func setValue(key, val string, kit bool) (string, *Value, error) {
	fail := func(err error) (string, *Value, error) {
		p := Problem{Key: key, Message: message.New("config.setting_not_yaml", "value", usertext.Quote(val)), Hint: message.New("config.hint_setting_not_yaml")}
		if err != nil {
			p.Message = message.New("config.setting_not_yaml_because", "value", usertext.Quote(val), "error", Reason(err))
		}
		return "", nil, refuse(p)
	}
	if err := checkText(val); err != nil {
		return fail(err)
	}
	if tidy, _ := Tidied("key: " + val); strings.HasPrefix(tidy, "key: ") {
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
	if !v.IsNull() {
		src := NewSource(val)
		inline = val[src.Start(node):src.End(node)]
	}
	if got, err := Load("key: " + inline + "\n"); v == written && err == nil && !strings.Contains(inline, "\n") && len(got.Pairs) == 1 && equal(got.Pairs[0].Val, v) {
		return inline, v, nil
	}
	flow := v.node(keep{})
	flow.Style |= yaml.FlowStyle
	out, err := encodeNode(flow)
	if err != nil {
		return fail(err)
	}
	out = strings.TrimSuffix(out, "\n")
	got, err := Load("key: " + out + "\n")
	if err != nil || !equal(got.Pairs[0].Val, v) {
		return fail(err)
	}
	return out, v, nil
}

// withNumbers writes the numbers that YAML 1.1 takes for text so that it reads them as numbers. It gives the value itself when there are none.
func (v *Value) withNumbers() *Value {
	if v.IsScalar() {
		better, ok := TextNumber(v)
		if !ok {
			return v
		}
		return &Value{Kind: yaml.ScalarNode, Tag: "!!float", Text: better, Plain: true}
	}
	out, changed := *v, false
	out.Items, out.Pairs = slices.Clone(v.Items), slices.Clone(v.Pairs)
	for i, item := range v.Items {
		out.Items[i] = item.withNumbers()
		changed = changed || out.Items[i] != item
	}
	for i, p := range v.Pairs {
		out.Pairs[i] = &Pair{Key: p.Key, Val: p.Val.withNumbers(), merged: p.merged}
		changed = changed || out.Pairs[i].Val != p.Val
	}
	if !changed {
		return v
	}
	return &out
}

// Locate finds the pair that a dotted key names, or the map to put it into and what is missing of its path there. A key that
// has the dots in its own name goes first.
func Locate(m *Value, parts []string) (*Value, *Pair, []string, error) {
	for n := len(parts); n > 0; n-- {
		p := m.Get(strings.Join(parts[:n], "."))
		switch {
		case p == nil:
			continue
		case n == len(parts):
			return m, p, nil, nil
		case !p.Val.IsMap():
			name := strings.Join(parts[:n], ".")
			return nil, nil, nil, refuse(Problem{
				Key: strings.Join(parts, "."), Message: message.New("config.setting_below_value", "key", message.Clip(name, 60)),
				Hint: message.New("config.hint_setting_below_value", "key", message.Clip(name, 60)),
			})
		}
		return Locate(p.Val, parts[n:])
	}
	return m, nil, parts, nil
}

// newPair nests a value below a path.
func newPair(parts []string, v *Value) *Pair {
	for i := len(parts) - 1; i > 0; i-- {
		v = &Value{Kind: yaml.MappingNode, Tag: "!!map", Pairs: []*Pair{{Key: KeyNode(parts[i]), Val: v}}}
	}
	return &Pair{Key: KeyNode(parts[0]), Val: v}
}

var plainKey = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_-]*$`)

// IsPlainKey reports whether a key needs no quotes.
func IsPlainKey(s string) bool {
	return plainKey().MatchString(s) && !PyBool().MatchString(s) && !PyNull().MatchString(s)
}

// KeyNode returns the node of a new key.
func KeyNode(s string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: s}
	if !IsPlainKey(s) {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}

// EntryText writes a path with its value on one line: a: {b: value}.
func EntryText(parts []string, inline string) string {
	key := parts[0]
	if !IsPlainKey(key) {
		key = strconv.QuoteToASCII(key)
	}
	if len(parts) > 1 {
		inline = "{" + EntryText(parts[1:], inline) + "}"
	}
	return key + ": " + inline
}

// inserted copies a tree with one more pair in one of its maps.
func inserted(v, into *Value, p *Pair) *Value {
	out := *v
	if v == into {
		out.Pairs = append(slices.Clone(v.Pairs), p)
		return &out
	}
	out.Pairs = make([]*Pair, len(v.Pairs))
	for i, old := range v.Pairs {
		val := old.Val
		if val.IsMap() {
			val = inserted(val, into, p)
		}
		out.Pairs[i] = &Pair{Key: old.Key, Val: val, merged: old.merged}
	}
	return &out
}

// insertPair writes a pair behind the last one of a map.
func (s *Source) insertPair(m *Value, entry string) ([]usertext.Edit, bool) {
	if m.At == nil || m.At.Kind != yaml.MappingNode {
		return nil, false
	}
	c := m.At.Content
	if m.At.Style&yaml.FlowStyle != 0 {
		end := s.End(m.At) - 1
		if end < 0 || s.text[end] != '}' {
			return nil, false
		}
		if len(c) > 0 {
			end = s.pairEnd(c[len(c)-2], c[len(c)-1])
			entry = ", " + entry
		}
		return []usertext.Edit{{From: end, To: end, Text: entry}}, true
	}
	if len(c) < 2 {
		return nil, false
	}
	end, ok := s.restOfLine(s.pairEnd(c[len(c)-2], c[len(c)-1]))
	if !ok {
		return nil, false
	}
	entry = strings.Repeat(" ", s.column(s.Start(c[0]))) + entry + "\n"
	if end > 0 && s.text[end-1] != '\n' && s.text[end-1] != '\r' {
		entry = "\n" + entry
	}
	return []usertext.Edit{{From: end, To: end, Text: entry}}, true
}

// Has reports whether a config contains a dotted key.
func Has(text, key string) bool {
	root, err := Load(text)
	if err != nil {
		return false
	}
	_, p, _, err := Locate(root, strings.Split(key, "."))
	return err == nil && p != nil
}

// WithoutKey removes a dotted key from a config, and the maps that become empty.
func WithoutKey(text, key string) string {
	root, err := Load(text)
	if err != nil {
		return text
	}
	parts := strings.Split(key, ".")
	m, p, _, err := Locate(root, parts)
	switch {
	case err != nil || p == nil:
		return text
	case len(m.Pairs) == 1 && m == root:
		return ""
	case len(m.Pairs) == 1:
		return WithoutKey(text, strings.Join(parts[:len(parts)-1], "."))
	}
	edits, done := NewSource(text).RemovePair(m, p)
	if rest, applied := usertext.ApplyEdits(text, edits); done && applied {
		return rest
	}
	return text
}
