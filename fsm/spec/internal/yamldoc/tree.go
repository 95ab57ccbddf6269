// Package yamldoc reads YAML as PyYAML does, and edits it while preserving its comments and layout.
package yamldoc

import (
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
)

// Value is a YAML value with aliases and merge keys resolved, the way Python sees it after loading.
type Value struct {
	Kind  yaml.Kind // ScalarNode, SequenceNode or MappingNode
	Tag   string    // in short form, explicit or resolved
	Text  string    // a scalar's text
	Plain bool      // a scalar without quotes
	// At is the node that stands in the text in this place (an alias, where one is used); nil where none does, since the
	// value came by way of an alias or a merge key.
	At *yaml.Node
	// From is the node it was made from; nil for values of our own making.
	From *yaml.Node
	// remark is the comment behind the value that this one takes the place of.
	remark string
	Items  []*Value
	Pairs  []*Pair
}

// Pair is an entry of a map.
type Pair struct {
	Key *yaml.Node
	Val *Value
	// merged pairs came by a merge key or have an alias for a key, so their key does not stand in the map's own text.
	merged bool
}

// IsMap reports whether Python gets a dict.
func (v *Value) IsMap() bool { return v.Kind == yaml.MappingNode && v.Tag == "!!map" }

// IsList says whether Python gets a list: tagged sequences such as tuples are something else.
func (v *Value) IsList() bool { return v.Kind == yaml.SequenceNode && v.Tag == "!!seq" }

// IsScalar reports whether v is a scalar, which may be null.
func (v *Value) IsScalar() bool { return v.Kind == yaml.ScalarNode }

// IsNull reports whether Python gets None.
func (v *Value) IsNull() bool { return v.IsScalar() && v.Tag == "!!null" }

// Get gives the pair of a key of a map; nil when there is none.
func (v *Value) Get(key string) *Pair {
	for _, p := range v.Pairs {
		if p.Key.Value == key {
			return p
		}
	}
	return nil
}

// Place is the node to name in a message about the value.
func (v *Value) Place() *yaml.Node {
	if v.At != nil {
		return v.At
	}
	return v.From
}

func sameKey(a, b *yaml.Node) bool { return a.Value == b.Value && a.ShortTag() == b.ShortTag() }

// equal says whether Python would get the same data, in the same order, from both.
func equal(a, b *Value) bool {
	if a.IsNull() && b.IsNull() { // there are four ways to write it
		return true
	}
	if a.Kind != b.Kind || a.Tag != b.Tag || a.Text != b.Text || len(a.Items) != len(b.Items) || len(a.Pairs) != len(b.Pairs) {
		return false
	}
	if a.IsScalar() && a.PythonKind() != b.PythonKind() {
		return false
	}
	for i := range a.Items {
		if !equal(a.Items[i], b.Items[i]) {
			return false
		}
	}
	for i := range a.Pairs {
		if !sameKey(a.Pairs[i].Key, b.Pairs[i].Key) || !equal(a.Pairs[i].Val, b.Pairs[i].Val) {
			return false
		}
	}
	return true
}

// builder resolves a tree of nodes into values, counting its work.
type builder struct {
	count int
	open  map[*yaml.Node]bool // anchored nodes on the path, to find one that contains itself
}

// resolve gives the value of a node tree, or the reason why it is refused.
func resolve(root *yaml.Node) (*Value, error) {
	b := &builder{open: map[*yaml.Node]bool{}}
	return b.build(root, 0, true)
}

func (b *builder) build(n *yaml.Node, depth int, literal bool) (*Value, error) {
	b.count++
	if b.count > MaxNodes {
		return nil, refuse(at(n, Problem{
			Message: message.New("config.too_many_values", "limit", MaxNodes),
			Hint:    message.New("config.hint_too_many_values"),
		}))
	}
	if depth > MaxDepth {
		return nil, refuse(at(n, Problem{Message: message.New("config.nested_too_deep", "limit", MaxDepth), Hint: message.New("config.hint_nested_too_deep")}))
	}
	if n.Kind == yaml.AliasNode {
		v, err := b.build(n.Alias, depth+1, false)
		if err == nil && literal {
			v.At = n
		}
		return v, err
	}
	if n.Anchor != "" {
		if b.open[n] {
			return nil, refuse(at(n, Problem{Message: message.New("config.anchor_contains_itself", "anchor", message.Clip(n.Anchor, 50))}))
		}
		b.open[n] = true
		defer delete(b.open, n)
	}
	v := &Value{Kind: n.Kind, Tag: n.ShortTag(), From: n}
	if literal {
		v.At = n
	}
	if err := checkTag(n, v.Tag); err != nil {
		return nil, err
	}
	switch n.Kind {
	case yaml.ScalarNode:
		v.Text, v.Plain = n.Value, n.Style&(yaml.DoubleQuotedStyle|yaml.SingleQuotedStyle|yaml.LiteralStyle|yaml.FoldedStyle) == 0
		return v, checkScalar(n)
	case yaml.SequenceNode:
		return v, b.list(v, depth, literal)
	}
	return v, b.mapping(v, depth, literal)
}

// checkTag refuses tags that make a loader run code. cvlab-kit's own loader refuses them as well, but not every trainer's.
func checkTag(n *yaml.Node, tag string) error {
	for _, bad := range []string{"!!python/object", "!!python/module", "!!python/name"} {
		if strings.HasPrefix(tag, bad) {
			return refuse(at(n, Problem{Message: message.New("config.unsafe_tag", "tag", message.Clip(tag, 80)), Hint: message.New("config.hint_unsafe_tag")}))
		}
	}
	return nil
}

func checkScalar(n *yaml.Node) error {
	if strings.IndexByte(n.Value, 0) >= 0 {
		return refuse(at(n, Problem{Message: message.New("config.nul_in_text"), Hint: message.New("config.hint_nul_in_text")}))
	}
	return nil
}

func (b *builder) list(v *Value, depth int, literal bool) error {
	for _, c := range v.From.Content {
		item, err := b.build(c, depth+1, literal)
		if err != nil {
			return err
		}
		v.Items = append(v.Items, item)
	}
	return nil
}

func (b *builder) mapping(v *Value, depth int, literal bool) error {
	own := make([]*Pair, 0, len(v.From.Content)/2)
	seen := map[[2]string]*yaml.Node{}
	for i := 0; i+1 < len(v.From.Content); i += 2 {
		key, c := v.From.Content[i], v.From.Content[i+1]
		byAlias := key.Kind == yaml.AliasNode
		if byAlias {
			key = key.Alias
		}
		if key.Kind != yaml.ScalarNode {
			return refuse(at(v.From.Content[i], Problem{Message: message.New("config.key_not_text"), Hint: message.New("config.hint_key_not_text")}))
		}
		if err := checkScalar(key); err != nil {
			return err
		}
		id := [2]string{key.ShortTag(), key.Value}
		if first := seen[id]; first != nil {
			return refuse(at(key, Problem{
				Key: key.Value, Message: message.New("config.duplicate_key", "key", usertext.Quote(key.Value), "line", first.Line),
				Hint: message.New("config.hint_duplicate"),
			}))
		}
		seen[id] = key
		if key.Tag == "!!merge" && v.Tag == "!!map" {
			merged, err := b.merge(c, depth)
			if err != nil {
				return err
			}
			v.Pairs = append(v.Pairs, merged...)
			continue
		}
		val, err := b.build(c, depth+1, literal)
		if err != nil {
			return err
		}
		own = append(own, &Pair{Key: key, Val: val, merged: byAlias})
	}
	v.Pairs = overlay(v.Pairs, own)
	return nil
}

// merge gives the pairs that a merge key brings in; of several maps the first wins, as in PyYAML.
func (b *builder) merge(n *yaml.Node, depth int) ([]*Pair, error) {
	v, err := b.build(n, depth+1, false)
	if err != nil {
		return nil, err
	}
	sources := []*Value{v}
	if v.IsList() {
		sources = v.Items
	}
	var all []*Pair
	for i := len(sources) - 1; i >= 0; i-- {
		if !sources[i].IsMap() {
			return nil, refuse(at(n, Problem{Key: "<<", Message: message.New("config.merge_not_map"), Hint: message.New("config.hint_merge")}))
		}
		for _, p := range sources[i].Pairs {
			all = append(all, &Pair{Key: p.Key, Val: p.Val, merged: true})
		}
	}
	return overlay(nil, all), nil
}

// overlay puts pairs over others: a key that is there keeps its place and gets the new value, as in a Python dict.
func overlay(under, over []*Pair) []*Pair {
	where := make(map[[2]string]int, len(under)+len(over))
	out := make([]*Pair, 0, len(under)+len(over))
	for _, list := range [][]*Pair{under, over} {
		for _, p := range list {
			id := [2]string{p.Key.ShortTag(), p.Key.Value}
			if i, ok := where[id]; ok {
				out[i] = p
				continue
			}
			where[id] = len(out)
			out = append(out, p)
		}
	}
	return out
}
