package fsm

import (
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// hold records that a GPU is allocated to an open attempt, or to several that each have a share of
// its memory.
type hold struct {
	GPU    string  `json:"gpu"`
	Token  Token   `json:"token"`
	Others []Token `json:"others,omitempty"`
}

func (h *hold) tokens() []Token {
	if h == nil {
		return nil
	}
	return append([]Token{h.Token}, h.Others...)
}

// Holders returns the open attempts that hold a GPU, oldest first.
func (v View) Holders(gpu string) (attempts []*Attempt) {
	for _, token := range v.holds.get(gpu).tokens() {
		attempts = append(attempts, v.Attempt(token))
	}
	return attempts
}

func (t *tx) setHolders(gpu string, tokens []Token) {
	if len(tokens) == 0 {
		t.drop(&hold{GPU: gpu})
		return
	}
	t.put(&hold{GPU: gpu, Token: tokens[0], Others: tokens[1:]})
}

func (t *tx) free(attempt Token, gpus []string) {
	for _, uuid := range gpus {
		t.setHolders(uuid, slices.DeleteFunc(t.holds.get(uuid).tokens(), func(held Token) bool { return held == attempt }))
	}
}

// hasRoom reports whether another attempt with the given memory share fits on a GPU alongside its
// holders.
func (v View) hasRoom(g *GPU, share uint64) bool {
	room := g.Memory
	for _, a := range v.Holders(g.UUID) {
		if a.Share == 0 {
			return false
		}
		room -= min(room, a.Share)
	}
	return share > 0 && share <= room
}

// moreMemory requeues an experiment that ran out of GPU memory, if it can get more: an entire GPU
// instead of a share, or, once, a larger GPU. This does not use up a retry.
func (t *tx) moreMemory(e *Experiment, a *Attempt, spec *Spec) bool {
	p := a.Blamed()
	if t.meta.version() < Version7 || a.Class != ClassGPUOOM || len(p.GPUs) == 0 || e.LeastMemory > 0 {
		return false
	}
	if a.Share > 0 {
		e.WholeGPU = true
		e.Message = message.New("state.goes_to_whole_gpu", "reason", a.Message)
		return true
	}
	had := t.view().Node(p.Node).gpu(p.GPUs[0])
	if had == nil || had.Memory == 0 {
		return false
	}
	least := had.Memory + had.Memory/11 // GPUs of the same nominal size differ by up to 8%
	if !t.view().hasGPUsOf(least, len(p.GPUs), spec) {
		return false
	}
	e.WholeGPU = true
	e.LeastMemory = least
	e.Message = message.New("state.goes_to_larger_gpu", "reason", a.Message)
	return true
}

// WhereGPU is the key of Spec.Where that is matched against a GPU's name instead of a label.
const WhereGPU = "gpu"

// IsModel reports whether the GPU's name contains words, ignoring case.
func (g *GPU) IsModel(words string) bool {
	return words == "" || strings.Contains(strings.ToLower(g.Name), strings.ToLower(words))
}

// hasGPUsOf reports whether enough of the machines that a spec allows have count GPUs with at least
// the given memory.
func (v View) hasGPUsOf(memory uint64, count int, s *Spec) bool {
	machines := 0
	d := s.Device
	named := v.FindNode(d.Node)
	for n := range v.Nodes() {
		isRequested := d.Node == "" || n == named
		hasProgram := n.Kit || !s.NeedsKit() || s.Code != ""
		allowed := !n.NoExec && !n.Draining && isRequested && hasProgram
		allowed = allowed && n.Capacity.Covers(s.Resources())
		// Iterate in any order: all must match.
		for key, want := range s.Where {
			allowed = allowed && (key == WhereGPU || n.Labels[key] == want)
		}
		large := 0
		for _, g := range n.GPUs {
			isChosen := d.Node == "" || len(d.Indexes) == 0 || slices.Contains(d.Indexes, g.Index)
			if g.Memory >= memory && g.IsModel(s.Where[WhereGPU]) && isChosen {
				large++
			}
		}
		if allowed && large >= count {
			machines++
		}
	}
	return machines >= max(1, d.Nodes)
}
