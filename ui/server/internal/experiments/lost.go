package experiments

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// lostFiles describes the newest attempt on a removed machine that has lost files, if there is one.
// The state does not record that, because an import or a returning disk undoes it.
func (s *Handlers) lostFiles(r *http.Request, v fsm.View, experiment uint64) message.Message {
	ctx, cancel := context.WithTimeout(r.Context(), time.Second)
	defer cancel()
	caller := handler.CallerOf(r)
	files := s.Gate.ForUser(caller.User, handler.IsAdmin(s.Cluster.State().View(), caller))
	for _, a := range slices.Backward(slices.Collect(v.Attempts(experiment))) {
		for rank, p := range a.Parts() {
			if n := v.Node(p.Node); a.FilesDeleted || (n != nil && !n.Removed) {
				continue
			}
			run := runs.OfRank(a, rank)
			switch _, lost, err := runaccess.Remains(ctx, files, run); {
			case errors.Is(err, runs.ErrLost):
				return runaccess.Lost(v, run, "")
			case lost > 0:
				return message.New("storage.files_lost", "count", lost, "attempt", a.Number)
			}
		}
	}
	return message.Message{}
}

// oldFiles says from when the files of a run's newest attempt are, if only an earlier copy can be
// read. known are the run's other conditions.
func (s *Handlers) oldFiles(r *http.Request, v fsm.View, e *fsm.Experiment, known api.Conditions) api.Conditions {
	a := v.Attempt(e.Token)
	isHeard := e.Status == fsm.Running && !known.Has(api.ConditionUnreachable)
	isWhole := a != nil && a.Class == fsm.ClassCompleted && a.DiskFinal
	if a == nil || isHeard || isWhole || a.StartedAt.IsZero() || a.FilesDeleted {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), time.Second)
	defer cancel()
	caller := handler.CallerOf(r)
	files := s.Gate.ForUser(caller.User, handler.IsAdmin(s.Cluster.State().View(), caller))
	for rank := range a.Parts() {
		if page, err := files.List(ctx, runs.OfRank(a, rank), "", 1); err == nil && page.Outdated {
			return runaccess.Outdated(v, runs.OfRank(a, rank), page)
		}
	}
	return nil
}
