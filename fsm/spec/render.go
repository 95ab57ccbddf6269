package spec

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

// The top-level keys that Render takes out or changes.
const (
	blockKey  = "cvlab"
	deviceKey = "device"
)

// Handed says how the machine hands the config on.
type Handed struct {
	// CPU takes device out, for an experiment that got no GPU; else it becomes 0, the first GPU that the process sees.
	CPU bool
}

// Render gives the config that the experiment with an ordinal (0-based, below s.Count()) is handed: the submitted text with
// one combination of the sweep, without the cvlab: block, and with device replaced. All else stays as it was written. A spec
// without a config gives "". It fails on an ordinal out of range and on a spec that did not come from this package.
func Render(s *fsm.Spec, ordinal int, d Handed) (string, error) {
	return new(Grid).Render(s, ordinal, d)
}

// Grid remembers the config that it has read last, so that the experiments of a sweep share that work. The zero value is ready. It serves one
// goroutine at a time.
type Grid struct {
	text  string
	root  *yamldoc.Value
	whole bool // nothing in it is swept
	axes  []axis
}

func (g *Grid) read(text string) (err error) {
	if g.root != nil && g.text == text {
		return nil
	}
	next := Grid{text: text}
	if next.root, err = load(text); err != nil {
		return err
	}
	if next.whole = readBlock(next.root, &report{}).whole; !next.whole {
		if next.axes, err = axesOf(next.root); err != nil {
			return err
		}
	}
	*g = next
	return nil
}

// Render gives the same text as the function Render, and parses the config only if it differs from the last one.
func (g *Grid) Render(s *fsm.Spec, ordinal int, d Handed) (string, error) {
	if s.Config == "" {
		return "", nil
	}
	text, err := g.render(s, ordinal, d)
	if err != nil {
		return "", fmt.Errorf("write the config of experiment %d of its sweep: %w", ordinal, err)
	}
	return text, nil
}

func (g *Grid) render(s *fsm.Spec, ordinal int, d Handed) (string, error) {
	r, err := g.chosen(s, ordinal)
	if err != nil {
		return "", err
	}
	r.cpu = d.CPU
	text, err := r.render()
	return strings.TrimPrefix(yamldoc.WithoutTabs(text), yamldoc.ByteOrderMark), err
}

// pick is the value that one experiment has of an axis.
type pick struct {
	axis
	value *yamldoc.Value
}

// chosen reads the config of a spec again and gives its data with the choices of one experiment.
func (g *Grid) chosen(s *fsm.Spec, ordinal int) (*renderer, error) {
	if s.Search != nil {
		return chosenTrial(s, ordinal)
	}
	root, picks, err := g.choose(s, ordinal)
	return &renderer{text: s.Config, root: root, picks: picks, kit: s.NeedsKit()}, err
}

func (g *Grid) choose(s *fsm.Spec, ordinal int) (*yamldoc.Value, []pick, error) {
	n := 1
	for _, a := range s.Axes {
		if len(a.Values) == 0 || n > MaxSweep/len(a.Values) {
			return nil, nil, errors.New("the axes of the spec are invalid")
		}
		n *= len(a.Values)
	}
	if ordinal < 0 || ordinal >= n {
		return nil, nil, fmt.Errorf("the sweep has only %d experiments", n)
	}
	if err := g.read(s.Config); err != nil || g.whole {
		return g.root, nil, err
	}
	picks, err := pickFrom(g.axes, s, ordinal)
	return g.root, picks, err
}

func pickFrom(axes []axis, s *fsm.Spec, ordinal int) ([]pick, error) {
	choice := s.Choice(ordinal)
	var picks []pick
	for _, a := range axes {
		c := 0
		if len(a.values) > 1 {
			if len(choice) == 0 || s.Axes[len(s.Axes)-len(choice)].Key != a.key || choice[0] >= len(a.values) {
				return nil, errors.New("the axes of the spec do not match its config")
			}
			c, choice = choice[0], choice[1:]
		} else if s.NeedsKit() { // cvlab-kit does this itself; its text stays as it is
			continue
		}
		picks = append(picks, pick{a, a.values[c]})
	}
	if len(choice) > 0 {
		return nil, errors.New("the axes of the spec do not match its config")
	}
	return picks, nil
}

type renderer struct {
	text     string
	root     *yamldoc.Value
	picks    []pick
	kit, cpu bool
	// whole leaves block and device where they are: the text is to be submitted again.
	whole bool
	// search is the pair of a trial's cvlab.search, which even a whole text loses; nil for a grid.
	search *yamldoc.Pair
}

// render edits the text. Where the edit is not safe, or reading the outcome again gives other data than it must, the whole
// is written anew from the data; what is handed on is always right, and nearly always the user's own text.
func (r *renderer) render() (string, error) {
	want, err := r.wanted()
	if err != nil {
		return "", err
	}
	if out, ok := r.edited(r.text, want); ok && yamldoc.Holds(out, want) {
		return out, nil
	}
	if out, ok := yamldoc.Rewrite(want); ok {
		return out, nil
	}
	return "", refuse(Problem{Message: message.New("config.not_rewritable"), Hint: message.New("config.hint_not_rewritable")})
}

// wanted is the data that the handed-on config must have.
func (r *renderer) wanted() (*yamldoc.Value, error) {
	changed := map[*yamldoc.Pair]*yamldoc.Value{}
	for _, p := range r.picks {
		v := p.value
		if r.kit {
			var err error
			if v, err = yamldoc.WithoutLists(v); err != nil {
				return nil, refuse(at(p.value.Place(), Problem{
					Key: p.key, Message: message.New("config.nested_list_not_literal"),
					Hint: message.New("config.hint_nested_list"),
				}))
			}
		}
		changed[p.pair] = yamldoc.Remarked(v, p.pair.Val)
	}
	want := yamldoc.Replaced(r.root, changed)
	top := *want
	top.Pairs = nil
	for _, p := range want.Pairs {
		switch {
		case r.whole && r.search != nil && p.Key.Value == blockKey:
			block := *p.Val
			block.Pairs = slices.DeleteFunc(slices.Clone(block.Pairs), func(e *yamldoc.Pair) bool { return e.Key.Value == searchKey })
			if len(block.Pairs) > 0 {
				top.Pairs = append(top.Pairs, &yamldoc.Pair{Key: p.Key, Val: &block})
			}
		case r.whole:
			top.Pairs = append(top.Pairs, p)
		case p.Key.Value == blockKey, p.Key.Value == deviceKey && r.cpu:
		case p.Key.Value == deviceKey:
			top.Pairs = append(top.Pairs, &yamldoc.Pair{Key: p.Key, Val: yamldoc.Remarked(&yamldoc.Value{Kind: yaml.ScalarNode, Tag: "!!int", Text: "0", Plain: true}, p.Val)})
		default:
			top.Pairs = append(top.Pairs, p)
		}
	}
	return &top, nil
}

// edited changes the text by the places of its nodes; false when that cannot be done.
func (r *renderer) edited(text string, want *yamldoc.Value) (string, bool) {
	src := yamldoc.NewSource(text)
	var edits []usertext.Edit
	for _, p := range r.picks {
		with, ok := src.PieceOf(p.value, r.kit)
		if !ok {
			return "", false
		}
		more, ok := src.ReplaceValue(p.pair, with)
		if !ok {
			return "", false
		}
		edits = append(edits, more...)
	}
	for _, p := range r.root.Pairs {
		var more []usertext.Edit
		ok := true
		switch {
		case r.whole && r.search != nil && p.Key.Value == blockKey && len(p.Val.Pairs) > 1:
			more, ok = src.RemovePair(p.Val, r.search)
		case r.whole && (r.search == nil || p.Key.Value != blockKey):
		case p.Key.Value == blockKey, p.Key.Value == deviceKey && r.cpu:
			more, ok = src.RemovePair(r.root, p)
		case p.Key.Value == deviceKey:
			more, ok = src.ReplaceValue(p, yamldoc.Piece{Text: "0"})
		}
		if !ok {
			return "", false
		}
		edits = append(edits, more...)
	}
	out, ok := usertext.ApplyEdits(text, edits)
	if ok && len(want.Pairs) == 0 && r.root.At.Style&yaml.FlowStyle == 0 {
		if out != "" && !strings.HasSuffix(out, "\n") {
			out += "\n"
		}
		out += "{}\n"
	}
	return out, ok
}
