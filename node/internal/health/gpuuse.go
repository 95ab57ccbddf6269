package health

import (
	"cmp"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/gpu"
)

// GPUUse is the breakdown of one GPU's memory use in one measurement.
type GPUUse struct {
	// bytes omits holders whose use is unknown.
	bytes map[fsm.Token]uint64
}

// useOf divides a GPU's memory among the attempts that hold it. owner behaves like owners.of.
func useOf(g gpu.GPU, holders []*fsm.Attempt, owner func(pid int) (fsm.Token, bool)) GPUUse {
	u := GPUUse{bytes: map[fsm.Token]uint64{}}
	unattributed, foreign := false, false
	for _, p := range g.Processes {
		switch token, visible := owner(p.PID); {
		case !visible:
			unattributed = unattributed || p.Name == "" // a named process was visible and has exited
		case !slices.ContainsFunc(holders, func(a *fsm.Attempt) bool { return a.Token == token }):
			foreign = true
		case p.MemoryUsed == 0:
			unattributed = true
		default:
			u.bytes[token] += p.MemoryUsed
		}
	}
	if unattributed && len(holders) == 1 && len(u.bytes) == 0 && !foreign && !g.SharedMemory {
		u.bytes[holders[0].Token] = g.MemoryUsed
	}
	return u
}

// outgrown returns the attempts on a shared GPU that must be stopped, starting with the one
// furthest above its share. The last remaining attempt stays regardless of its use, since it
// affects no other.
func (u GPUUse) outgrown(neighbours []*fsm.Attempt) []*fsm.Attempt {
	over := slices.DeleteFunc(slices.Clone(neighbours), func(a *fsm.Attempt) bool { return a.Share == 0 || u.bytes[a.Token] <= a.Share })
	slices.SortStableFunc(over, func(a, b *fsm.Attempt) int { return cmp.Compare(u.bytes[b.Token]-b.Share, u.bytes[a.Token]-a.Share) })
	return over[:min(len(over), max(0, len(neighbours)-1))]
}
