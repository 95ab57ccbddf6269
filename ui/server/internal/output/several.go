package output

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
)

// FirstCurves lists the series of up to 100 experiments, with points only for the series key. That
// is enough for a page's first chart. The caller must have checked that the experiments are
// readable.
func (s *Metrics) FirstCurves(ctx context.Context, presenter *present.Presenter, experiments []*fsm.Experiment, key string, q curves.MetricsRequest) []api.Metrics {
	q.Keys = []string{key}
	return s.curvesOfAll(ctx, presenter, experiments[:min(len(experiments), maxCompared)], q, s.listAndDraw)
}

// curvesOfAll reads the curves of several experiments concurrently. An unreachable machine affects
// only its own experiments.
func (s *Metrics) curvesOfAll(ctx context.Context, presenter *present.Presenter, experiments []*fsm.Experiment, q curves.MetricsRequest,
	read func(context.Context, *api.Metrics, curves.MetricsRequest) error,
) []api.Metrics {
	out := make([]api.Metrics, len(experiments))
	var g sync.WaitGroup
	slots := make(chan struct{}, comparedAtOnce)
	for i := range out {
		m := &out[i]
		*m = api.Metrics{Experiment: experiments[i].ID, Series: []api.MetricSeries{}}
		a := presenter.View.Attempt(experiments[i].Token)
		if a == nil {
			continue
		}
		m.Attempt = a.Number
		node := presenter.NodeName(a.Node)
		one := q
		one.Attempt = a
		one.Training = cmp.Or(experiments[i].TrainingNumber, q.Training)
		g.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			if err := read(ctx, m, one); errors.Is(err, runs.ErrLost) {
				m.Error = m.Codes.Say("error", message.Within(err))
			} else if err != nil {
				m.Error = m.Codes.Say("error", message.New("api.run_metrics_unavailable", "node", node))
				s.Log.DebugContext(ctx, "cannot read metrics for a comparison", "experiment", m.Experiment, "error", err)
			}
		})
	}
	g.Wait()
	return out
}

func (s *Metrics) draw(ctx context.Context, m *api.Metrics, q curves.MetricsRequest) error {
	got, err := s.curves(ctx, m, q, true)
	if err == nil {
		m.Series = api.NonNil(got.Series)
		m.Notes = got.Notes
	}
	return err
}

func (s *Metrics) listAndDraw(ctx context.Context, m *api.Metrics, q curves.MetricsRequest) error {
	if err := s.draw(ctx, m, curves.MetricsRequest{Attempt: q.Attempt, Training: q.Training, From: math.Inf(-1), To: math.Inf(1)}); err != nil {
		return err
	}
	q.Keys = []string{curves.Resolve(q.Keys[0], m.Series)}
	at := slices.Index(curves.Keys(m.Series), q.Keys[0])
	if at < 0 {
		return nil
	}
	drawn, err := s.curves(ctx, m, q, true)
	if err == nil && len(drawn.Series) == 1 {
		m.Series[at] = drawn.Series[0]
	}
	return err
}
