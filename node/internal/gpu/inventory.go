package gpu

import (
	"cmp"
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// inventory remembers every GPU seen since the start, with its last values. It is the pure half of the Monitor.
type inventory struct {
	gpus []GPU // ordered by Index
}

// answer takes in what a source measured. A GPU seen before and not among them now is lost, one not seen before is new.
func (v *inventory) answer(got []GPU) {
	seen := make(map[string]bool, len(got))
	for _, g := range got {
		if seen[g.UUID] || g.UUID == "" {
			continue
		}
		seen[g.UUID] = true
		if g.State == "" {
			g.State = OK
		}
		i := slices.IndexFunc(v.gpus, func(old GPU) bool { return old.UUID == g.UUID })
		if i < 0 {
			g.Index = v.freeIndex(g.Index)
			v.gpus = append(v.gpus, g)
			continue
		}
		old := v.gpus[i]
		g.Index, g.Capability = old.Index, cmp.Or(g.Capability, old.Capability)
		if g.State != OK && g.MemoryTotal == 0 {
			state, trouble, name := g.State, g.Trouble, g.Name
			g = old
			g.State, g.Trouble = state, trouble
			if name != "" {
				g.Name = name
			}
		}
		v.gpus[i] = g
	}
	v.gpus = slices.DeleteFunc(v.gpus, func(g GPU) bool { return !seen[g.UUID] && redivided(g, got) })
	for i := range v.gpus {
		if !seen[v.gpus[i].UUID] {
			v.gpus[i].State, v.gpus[i].Trouble = Lost, message.Message{}
		}
	}
	for i := range v.gpus {
		if v.gpus[i].State == Lost {
			v.gpus[i].Utilization, v.gpus[i].Power, v.gpus[i].Processes = 0, 0, nil
		}
	}
	byIndex(v.gpus)
}

// redivided says whether a GPU is gone since its card was divided (MIG), divided anew, or made whole again.
func redivided(g GPU, got []GPU) bool {
	return slices.ContainsFunc(got, func(o GPU) bool {
		return o.Parent == g.UUID || g.Parent != "" && (o.UUID == g.Parent || o.Parent == g.Parent)
	})
}

// silence makes healthy GPUs suspect; what was worse stays.
func (v *inventory) silence() {
	for i := range v.gpus {
		if v.gpus[i].State == OK {
			v.gpus[i].State = Suspect
		}
	}
}

// renumbered reports whether CUDA may number the GPUs differently from the inventory. CUDA counts
// only the GPUs that it can use. got is the latest probe, which has the driver's current indexes.
func (v *inventory) renumbered(got []GPU) bool {
	next := 0
	for _, g := range v.gpus {
		if g.Parent != "" {
			return false // programs get UUIDs on machines with MIG instances
		}
		moved := slices.ContainsFunc(got, func(o GPU) bool { return o.UUID == g.UUID && o.Index != g.Index })
		if g.Index != next || moved || g.State == Lost || g.State == Bad {
			return true
		}
		next++
	}
	return false
}

// freeIndex is the wanted index, or the lowest free one if a card has it already, even a lost one.
func (v *inventory) freeIndex(want int) int {
	taken := func(i int) bool {
		return slices.ContainsFunc(v.gpus, func(g GPU) bool { return g.Index == i })
	}
	if want >= 0 && !taken(want) {
		return want
	}
	i := 0
	for taken(i) {
		i++
	}
	return i
}

// sameCards reports whether only measured values differ between a and b, not which cards there are nor their states.
func sameCards(a, b []GPU) bool {
	return slices.EqualFunc(a, b, func(x, y GPU) bool {
		return x.UUID == y.UUID && x.Index == y.Index && x.Name == y.Name && x.State == y.State &&
			x.MemoryTotal == y.MemoryTotal && x.Trouble == y.Trouble && x.Capability == y.Capability
	})
}
