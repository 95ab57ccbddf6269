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
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/health"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/node/internal/stall"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/metrics"
)

// progressNow derives an attempt's progress from its output, or else from its metrics.
func (c *Charts) progressNow(ctx context.Context, v fsm.View, a *fsm.Attempt, o *opened) metrics.Progress {
	epochs := 0
	if e := v.Experiment(a.Experiment); e != nil {
		epochs = v.Spec(e).Epochs
	}
	if p, ok := o.said.progress(ctx, o.files, epochs); ok {
		return p
	}
	series := o.run.Series()
	if p, ok := loggedEpoch(series, o.said.planned(), epochs); ok {
		return p
	}
	return reached(series, epochs)
}

// said scans the output of an attempt for progress information.
type said struct {
	mu      sync.Mutex
	tracker metrics.Tracker
	offset  int64
}

// progress reads the new output, or only its tail if there is a lot of it.
func (s *said) progress(ctx context.Context, files metrics.Files, epochs int) (metrics.Progress, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, err := files.Open(ctx, runs.Output)
	if err != nil {
		return s.tracker.Now()
	}
	defer f.Close()
	from := s.offset
	if from > f.Size {
		from = 0
	}
	from = max(from, f.Size-progressTail)
	text := make([]byte, f.Size-from)
	if n, err := f.ReadAt(text, from); n > 0 || err == nil {
		s.tracker.Read(text[:n], from != s.offset, epochs)
		s.offset = from + int64(n)
	}
	return s.tracker.Now()
}

// planned returns the number of epochs that the output has announced, or 0.
func (s *said) planned() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tracker.Planned()
}

// loggedEpoch derives a run's progress from the epoch that it logs beside its steps, as Lightning
// does. Programs that announce their epochs count from 0, which a resumed attempt does not reveal.
func loggedEpoch(series []metrics.Series, announced, configured int) (metrics.Progress, bool) {
	i := slices.IndexFunc(series, func(s metrics.Series) bool { return s.Key == "epoch" })
	if i < 0 || !(series[i].All.Max >= 0 && series[i].All.Max < math.MaxInt32) {
		return metrics.Progress{}, false
	}
	done := series[i].All.Max
	p := metrics.Progress{Epoch: int(math.Ceil(done)), Epochs: cmp.Or(announced, configured)}
	if done == math.Trunc(done) && (announced > 0 || series[i].All.Min == 0) {
		p.Epoch++
	}
	if p.Epochs > 0 && done <= float64(p.Epochs) {
		p.Epoch, p.Fraction = min(p.Epoch, p.Epochs), done/float64(p.Epochs)
	} else {
		p.Epochs = 0
	}
	return p, true
}

// reached derives a run's progress from the last step of its metrics, treating steps as epochs.
func reached(series []metrics.Series, epochs int) metrics.Progress {
	last := 0.0
	for _, s := range series {
		if s.File != curves.SystemFile {
			last = max(last, s.All.To)
		}
	}
	if last < 1 || last > float64(epochs) {
		return metrics.Progress{}
	}
	return metrics.Progress{Epoch: int(last), Epochs: epochs, Fraction: last / float64(epochs)}
}

// Here returns the progress of the experiments that run on this machine.
func (c *Charts) Here() map[uint64]metrics.Progress {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.far
}

// Progress implements server.Charts. It returns the progress that the machines last reported.
func (c *Charts) Progress(ctx context.Context, ids []uint64) map[uint64]api.Progress {
	if len(ids) == 0 {
		return nil
	}
	all := map[uint64]api.Progress{}
	if !c.Peers.AskLeader(ctx, c.Member, "/progress", nil, &all) {
		all = health.HeardProgress(c.Member.Health())
	}
	for id, p := range c.Here() {
		all[id] = health.ShowProgress(p)
	}
	// Changes of these statuses are gossiped at once, so the leader is not needed.
	return stall.Annotate(c.Member.State().View(), ids, all, health.HeardStalls(c.Member.Health()), time.Now())
}

func (c *Charts) serveProgress(w http.ResponseWriter, _ *http.Request) {
	peer.Respond(w, health.HeardProgress(c.Member.Health()))
}
