package spec

import (
	"encoding/json"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

// axis is one swept key. A list of one value is an axis as well, though it sweeps nothing: its value is the one item.
type axis struct {
	key    string
	pair   *yamldoc.Pair
	values []*yamldoc.Value
}

// axesOf finds the axes of a config in document order, as cvlab-kit flattens it: maps are gone through, anything else is a
// value, and a value that is a list is an axis whatever it means. The cvlab: block and the device are not for cvlab-kit.
func axesOf(root *yamldoc.Value) ([]axis, error) {
	w := gridWalk{seen: map[string]bool{}}
	w.walk(root, "")
	for _, a := range w.found {
		if w.twice[a.key] {
			return nil, refuse(at(a.pair.Key, Problem{
				Key: a.key, Message: message.New("config.duplicate_swept_key"), Hint: message.New("config.hint_duplicate"),
			}))
		}
	}
	n := 1
	for _, a := range w.found {
		if n > MaxSweep/len(a.values) { // before multiplying, which could overflow
			return nil, refuse(at(a.pair.Key, Problem{
				Key: a.key, Message: message.New("config.sweep_too_large", "limit", MaxSweep),
				Hint: message.New("config.hint_sweep_too_large"),
			}))
		}
		n *= len(a.values)
	}
	return w.found, nil
}

type gridWalk struct {
	found []axis
	seen  map[string]bool
	twice map[string]bool
}

func (w *gridWalk) walk(v *yamldoc.Value, prefix string) {
	for _, p := range v.Pairs {
		if prefix == "" && (p.Key.Value == blockKey || p.Key.Value == deviceKey) {
			continue
		}
		key := prefix + p.Key.Value
		if p.Val.IsMap() {
			w.walk(p.Val, key+".")
			continue
		}
		if w.seen[key] {
			if w.twice == nil {
				w.twice = map[string]bool{}
			}
			w.twice[key] = true
		}
		w.seen[key] = true
		if p.Val.IsList() && len(p.Val.Items) > 0 {
			w.found = append(w.found, axis{key: key, pair: p, values: p.Val.Items})
		}
	}
}

// shownAxes gives the axes as the state machine stores them: those that sweep something.
func shownAxes(axes []axis) []fsm.Axis {
	var out []fsm.Axis
	for _, a := range axes {
		if len(a.values) < 2 {
			continue
		}
		values := make([]json.RawMessage, len(a.values))
		for i, v := range a.values {
			values[i] = v.JSON()
		}
		out = append(out, fsm.Axis{Key: a.key, Values: values})
	}
	return out
}
