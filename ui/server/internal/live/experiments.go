package live

import (
	"context"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

// FillIn adds what is not in the replicated state: wait reasons, progress, expected times and live
// conditions.
func (s *Status) FillIn(ctx context.Context, v fsm.View, shown []api.Experiment) {
	s.FillReasons(ctx, v, shown)
	s.FillRunning(ctx, v, shown)
	s.FillTimes(ctx, v, shown)
}

// FillReasons adds wait reasons and transfers to the pending experiments.
func (s *Status) FillReasons(ctx context.Context, v fsm.View, shown []api.Experiment) {
	var ids []uint64
	for _, x := range shown {
		if x.Status == fsm.Pending && !x.Hidden {
			ids = append(ids, x.ID)
		}
	}
	if len(ids) == 0 {
		return
	}
	why := s.machines.Reasons(ctx, ids)
	english := message.English.ForMany()
	var copying []uint64
	for i := range shown {
		x := &shown[i]
		if x.Status != fsm.Pending || x.Hidden {
			continue
		}
		reason, planned := why[x.ID]
		if !planned {
			reason = present.NotPlanned()
		}
		reason = v.Redact(reason)
		x.Codes.Set("reason", reason)
		x.Reason = english.Text(reason)
		if present.IsCopying(reason) {
			copying = append(copying, x.ID)
		}
	}
	if len(copying) == 0 {
		return
	}
	transfers := s.machines.Transfers(ctx, copying)
	for i := range shown {
		if t, ok := transfers[shown[i].ID]; ok {
			shown[i].Transfer = &t
		}
	}
}

// progress returns the progress of the running experiments in list that are not hidden.
func (s *Status) progress(ctx context.Context, list []api.Experiment) map[uint64]api.Progress {
	var ids []uint64
	for _, e := range list {
		if e.Status == fsm.Running && !e.Hidden {
			ids = append(ids, e.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return s.charts.Progress(ctx, ids)
}

// Progress returns the progress of running experiments, by ID.
func (s *Status) Progress(ctx context.Context, ids ...uint64) map[uint64]api.Progress {
	return s.charts.Progress(ctx, ids)
}

// followed is the number of pending experiments, in planner order, for which a stream pushes new
// wait reasons. A list request returns the reasons for all.
const followed = 200

// Active returns wait reasons and progress, which change without a commit.
func (s *Status) Active(ctx context.Context) []api.Experiment {
	view := s.Cluster.State().View()
	presenter := present.New(view)
	var shown []api.Experiment
	for e := range view.ByStatus(fsm.Running) {
		shown = append(shown, presenter.Experiment(e))
	}
	queue := view.Queue()
	for _, e := range queue[:min(len(queue), followed)] {
		shown = append(shown, presenter.Experiment(e.Experiment))
	}
	s.FillIn(ctx, view, shown)
	return shown
}
