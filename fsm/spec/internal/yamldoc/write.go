package yamldoc

import (
	"bytes"
	"fmt"

	"go.yaml.in/yaml/v3"
)

// Rewrite writes data from scratch, keeping as much of the user's writing as reads back right.
func Rewrite(want *Value) (string, bool) {
	for _, k := range []keep{{comments: true, styles: true}, {styles: true}, {}} {
		if out, err := encode(want, k); err == nil && Holds(out, want) {
			return out, true
		}
	}
	return "", false
}

// Holds reports whether a text reads as the wanted data.
func Holds(text string, want *Value) bool {
	got, err := Load(text)
	return err == nil && equal(got, want)
}

// Replaced copies a map with other values for some of its pairs.
func Replaced(v *Value, changed map[*Pair]*Value) *Value {
	if !v.IsMap() || len(changed) == 0 {
		return v
	}
	out := *v
	out.Pairs = make([]*Pair, len(v.Pairs))
	for i, p := range v.Pairs {
		val, ok := changed[p]
		if !ok {
			val = Replaced(p.Val, changed)
		}
		out.Pairs[i] = &Pair{Key: p.Key, Val: val, merged: p.merged}
	}
	return &out
}

// Remarked copies a value, with the comment behind the one whose place it takes.
func Remarked(v, old *Value) *Value {
	out := *v
	out.remark = old.From.LineComment
	return &out
}

// WithoutLists gives a value with all its lists as texts that cvlab-kit reads as data.
func WithoutLists(v *Value) (*Value, error) {
	if v.IsList() {
		return v.quoted()
	}
	if !v.IsMap() {
		return v, nil
	}
	out := *v
	out.Pairs = make([]*Pair, len(v.Pairs))
	for i, p := range v.Pairs {
		val, err := WithoutLists(p.Val)
		if err != nil {
			return nil, err
		}
		out.Pairs[i] = &Pair{Key: p.Key, Val: val, merged: p.merged}
	}
	return &out, nil
}

// keep says what of the user's writing survives when a config is written anew.
type keep struct{ comments, styles bool }

// encode writes data as YAML, without aliases.
func encode(v *Value, k keep) (string, error) { return encodeNode(v.node(k)) }

func encodeNode(n *yaml.Node) (text string, err error) {
	defer func() { // the library panics on trees that it cannot write
		if r := recover(); r != nil {
			text = ""
			err = fmt.Errorf("yaml: cannot be written: %v", r)
		}
	}()
	var b bytes.Buffer
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	if err := e.Encode(n); err != nil {
		return "", fmt.Errorf("encode yaml: %w", err)
	}
	if err := e.Close(); err != nil {
		return "", fmt.Errorf("encode yaml: %w", err)
	}
	return b.String(), nil
}

// node makes a fresh tree for the encoder.
func (v *Value) node(k keep) *yaml.Node {
	n := &yaml.Node{Kind: v.Kind, Tag: v.Tag, Value: v.Text}
	if v.IsScalar() && !v.Plain {
		n.Style = yaml.DoubleQuotedStyle
	}
	if v.From != nil {
		n.Style |= v.From.Style & yaml.TaggedStyle
		dress(n, v.From, k)
	}
	if k.comments && n.LineComment == "" {
		n.LineComment = v.remark
	}
	for _, item := range v.Items {
		n.Content = append(n.Content, item.node(k))
	}
	for _, p := range v.Pairs {
		key := &yaml.Node{Kind: yaml.ScalarNode, Tag: p.Key.Tag, Value: p.Key.Value, Style: p.Key.Style & yaml.TaggedStyle}
		if !IsPlain(p.Key) {
			key.Style |= yaml.DoubleQuotedStyle
		}
		dress(key, p.Key, k)
		n.Content = append(n.Content, key, p.Val.node(k))
	}
	return n
}

func dress(n, like *yaml.Node, k keep) {
	if k.styles {
		n.Style = like.Style
	}
	if k.comments {
		n.HeadComment = like.HeadComment
		n.LineComment = like.LineComment
		n.FootComment = like.FootComment
	}
}
