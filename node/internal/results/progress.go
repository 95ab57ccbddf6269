package results

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/health"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/node/internal/stall"
	"github.com/deveronica/cvlab/ui/api"
)

// progressNow derives an attempt's progress from its output, or else from its metrics. Until an
// attempt that continues another reports any, it has the other's, unless the other was lost with
// its machine and so could not save how far it got.
func (c *Charts) progressNow(ctx context.Context, v fsm.View, a *fsm.Attempt, o *opened) printed.Progress {
	p, _ := c.progressOf(ctx, v, a, o)
	return p
}

// progressOf is like progressNow, and also reports whether the progress is the attempt's own.
func (c *Charts) progressOf(ctx context.Context, v fsm.View, a *fsm.Attempt, o *opened) (p printed.Progress, own bool) {
	total := o.observation.totalsOf(v, a)
	past := c.pastOf(ctx, v, a, o)
	epochs := total.epochs
	observed, known := o.observation.progress()
	if known {
		epochs = observed.Epochs
	}
	run := o.current()
	p, own = o.said.progress(ctx, run, epochs)
	h, _ := run.History() // it has no series after an error
	switch {
	case known && (!own || p.Epoch != observed.Epoch): // the output only adds the position in the epoch
		p = observed
	case !own:
		p = fromMetrics(h.Series, o.said.planned(), epochs)
	case !known:
		p = p.After(h.EarlierEpochs)
	}
	if fraction, ok := o.observation.fraction(); ok {
		p.Fraction = fraction
		return p, true
	}
	// Steps that do not exceed the epoch may be epochs themselves.
	if p.Fraction == 0 && p.Epochs == 0 && total.steps > 0 {
		if last := lastStep(h.Series); last > float64(p.Epoch) && last <= float64(total.steps) {
			p.Fraction = last / float64(total.steps)
		}
	}
	if past != nil && !own && !known && !slices.ContainsFunc(o.run.Series(), isLogged) {
		if old := v.Predecessor(a); old != nil && (old.Class == fsm.ClassNodeLost || old.Experiment != a.Experiment) {
			return printed.Progress{}, false
		}
		if last, ok := past.last.output.Now(); ok {
			p = last
		}
		return p, false
	}
	return p, true
}

func isLogged(s metrics.Series) bool { return s.File != metrics.SystemFile }

func fromMetrics(series []metrics.Series, announced, configured int) printed.Progress {
	if p, ok := loggedEpoch(series, announced, configured); ok {
		return p
	}
	return reached(series, configured)
}

// said scans the output of an attempt for progress information.
type said struct {
	mu      sync.Mutex
	tracker printed.Tracker
	offset  int64
	// begins is where the output that it reads begins, and initial is the tracker for that place.
	begins  metrics.Section
	initial printed.Tracker
}

// progress reads the new output, and returns the progress that it shows.
func (s *said) progress(ctx context.Context, run *metrics.Run, epochs int) (printed.Progress, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if output := run.Selected().Output; output.File != s.begins.File || output.From != s.begins.From {
		s.begins = output
		s.tracker = s.initial
		s.offset = 0
	}
	_ = s.read(ctx, run.OpenOutput, epochs) // the next call tries again
	return s.tracker.Now()
}

// read reads the new output, or only its tail if there is a lot of it. It never skips the head,
// which shows where the attempt began.
func (s *said) read(ctx context.Context, open func(context.Context) (*runs.Reader, error), epochs int) error {
	f, err := open(ctx)
	if err != nil {
		return err
	}
	defer f.Close()
	piece := func(from, to int64) error {
		text := make([]byte, to-from)
		n, err := f.ReadAt(text, from)
		if n > 0 {
			s.tracker.Read(text[:n], from != s.offset, epochs)
			s.offset = from + int64(n)
		}
		if n < len(text) {
			return err
		}
		return nil
	}
	tail := max(0, f.Size-progressTail)
	if s.offset < min(tail, progressHead) {
		if err := piece(s.offset, min(tail, progressHead)); err != nil {
			return err
		}
	}
	if s.offset > f.Size {
		return piece(tail, f.Size)
	}
	return piece(max(s.offset, tail), f.Size)
}

// restart makes the next read start at the beginning, with another tracker.
func (s *said) restart(tracker printed.Tracker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tracker = tracker
	s.initial = tracker
	s.offset = 0
}

func (s *said) bars() history.Scale {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tracker.Bars()
}

// planned returns the number of epochs that the output has announced, or 0.
func (s *said) planned() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tracker.Planned()
}

// loggedEpoch derives a run's progress from the epoch that it logs beside its steps, as Lightning
// does. Programs that announce their epochs count from 0, which a resumed attempt does not reveal.
func loggedEpoch(series []metrics.Series, announced, configured int) (printed.Progress, bool) {
	i := slices.IndexFunc(series, func(s metrics.Series) bool { return s.Key == "epoch" })
	if i < 0 || !(series[i].All.Max >= 0 && series[i].All.Max < math.MaxInt32) {
		return printed.Progress{}, false
	}
	done := series[i].All.Max
	p := printed.Progress{Epoch: int(math.Ceil(done)), Epochs: cmp.Or(announced, configured)}
	if done == math.Trunc(done) && (announced > 0 || series[i].All.Min == 0) {
		p.Epoch++
	}
	if p.Epochs > 0 && done <= float64(p.Epochs) {
		p.Epoch = min(p.Epoch, p.Epochs)
		p.Fraction = done / float64(p.Epochs)
	} else {
		p.Epochs = 0
	}
	return p, true
}

// reached derives a run's progress from the last step of its metrics, treating steps as epochs.
func reached(series []metrics.Series, epochs int) printed.Progress {
	last := lastStep(series)
	if last < 1 || last > float64(epochs) {
		return printed.Progress{}
	}
	return printed.Progress{Epoch: int(last), Epochs: epochs, Fraction: last / float64(epochs)}
}

// Here returns the progress of the experiments that run on this machine.
func (c *Charts) Here() map[uint64]printed.Progress {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reached
}

// Progress implements server.Charts. It returns the progress that the machines last reported.
func (c *Charts) Progress(ctx context.Context, ids []uint64) map[uint64]api.Progress {
	if len(ids) == 0 {
		return nil
	}
	v := c.Member.State().View()
	all := map[uint64]stall.Measured{}
	if !c.Peers.AskLeader(ctx, c.Member, "/progress", nil, &all) {
		all = health.HeardProgress(v, c.Member.Health())
	}
	for id, p := range c.Here() {
		if health.RunsOn(v, id, c.Self) {
			all[id] = health.ShowProgress(p)
		}
	}
	// Changes of these statuses are gossiped at once, so the leader is not needed.
	return stall.Annotate(v, ids, all, health.HeardStalls(c.Member.Health()), time.Now())
}

func (c *Charts) serveProgress(w http.ResponseWriter, _ *http.Request) {
	peer.Respond(w, health.HeardProgress(c.Member.State().View(), c.Member.Health()))
}
