package output

import (
	"context"
	"net/http"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// StackSource provides the unmasked Python stacks of attempts on any machine.
type StackSource interface {
	// Capture reads the stacks of a running attempt.
	Capture(ctx context.Context, a *fsm.Attempt) api.Stacks
	// Saved returns the stacks of an attempt's last stall, or nil if it has none.
	Saved(ctx context.Context, a *fsm.Attempt) (*api.Stacks, error)
}

// Stacks serves Python stacks, with the permissions and masking of a run's output.
type Stacks struct {
	access
	source StackSource // nil if unsupported
}

// NewStacks returns the handler for stacks. source may be nil.
func NewStacks(base *handler.Base, gate *runaccess.Gate, source StackSource) *Stacks {
	return &Stacks{Base: base, gate: gate, source: source}
}

// Get returns the current stacks of a running attempt, or those that were saved when it stalled.
func (s *Stacks) Get(w http.ResponseWriter, r *http.Request) error {
	v := s.View(r)
	q, err := parseAttemptQuery(v, r)
	if err != nil {
		return err
	}
	mask, err := s.files(r.Context()).OutputMask(q.e.ID)
	if refusal := Refusal(err); refusal != nil {
		return refusal
	}
	if err != nil {
		return err
	}
	a := q.attempt
	if s.source != nil && a != nil && a.State == fsm.AttemptStarted {
		return handler.Answer(w, http.StatusOK, maskStacks(s.source.Capture(r.Context(), a), mask))
	}
	for ; s.source != nil && a != nil; a = v.Attempt(a.Previous) {
		// A cluster below Version17 records no stalls, so the newest attempt is always tried.
		if stalled := a.StallReported != 0 || a.Class == fsm.ClassStalled; !a.FilesDeleted && (stalled || a == q.attempt) {
			saved, err := s.source.Saved(r.Context(), a)
			if saved != nil {
				return handler.Answer(w, http.StatusOK, maskStacks(*saved, mask))
			}
			if err != nil && stalled {
				return s.NotNow(r, err, message.New("stall.node_failed", "node", q.presenter.NodeName(a.Node)))
			}
		}
		if q.number > 0 {
			break
		}
	}
	return api.NewError(http.StatusNotFound, message.New("stall.no_stacks", "experiment", q.e.ID), message.New("stall.see_output", "experiment", q.e.ID))
}

// maskStacks returns a copy of s in which all text that comes from the run is masked.
func maskStacks(s api.Stacks, mask credential.Mask) api.Stacks {
	s.Groups = mapped(s.Groups, func(g api.StackGroup) api.StackGroup {
		g.Processes = mapped(g.Processes, func(p api.StackProcess) api.StackProcess {
			p.Command, p.File = mask.Text(p.Command), mask.Text(p.File)
			return p
		})
		g.Threads = mapped(g.Threads, func(t api.StackThread) api.StackThread {
			return api.StackThread{Name: mask.Text(t.Name), Frames: mapped(t.Frames, func(f api.StackFrame) api.StackFrame {
				return api.StackFrame{File: mask.Text(f.File), Line: f.Line, Function: mask.Text(f.Function)}
			})}
		})
		return g
	})
	return s
}

func mapped[T any](list []T, f func(T) T) []T {
	out := make([]T, len(list))
	for i, x := range list {
		out[i] = f(x)
	}
	return out
}
