package server

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// perEvent is how many experiments one event carries at most, so that no event grows with the size of a sweep.
const perEvent = 200

// eventGap is the shortest time between two looks at the state: a burst of commits becomes one event.
const eventGap = 50 * time.Millisecond

// watcher is one reader of events.
type watcher struct {
	s       *Server
	r       *http.Request
	out     *handler.Stream
	wants   interests
	sent    uint64              // log index up to which the reader is informed
	devices map[string][32]byte // what it was told last, by node
	cluster [32]byte
	lines   []string            // of the queue; nil before the first
	told    map[uint64][32]byte // what it was told last of those that run and wait
}

// events tells changes until the reader goes. What a reader has seen is a log index, which is the same on every node, so
// it can go on anywhere.
func (s *Server) events(w http.ResponseWriter, r *http.Request) error {
	x := &watcher{s: s, r: r, devices: map[string][32]byte{}}
	state := s.Cluster.State()
	var err error
	if x.wants, err = interestsOf(r.URL.Query(), handler.CallerOf(r).User); err != nil {
		return err
	}
	x.sent = state.View().Index()
	resumed := false
	if text := r.Header.Get("Last-Event-ID"); text != "" {
		last, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return handler.BadEventID()
		}
		if resumed = s.inThisLog(r.Context(), last); resumed {
			x.sent = last
		} else {
			x.sent = state.View().Index()
		}
	}
	if x.out, err = handler.OpenStream(w); err != nil {
		return nil
	}
	hello := s.hello(r.Context())
	hello.Index, hello.Resumed = x.sent, resumed
	if x.out.Send(strconv.FormatUint(x.sent, 10), api.TopicHello, hello) != nil {
		return nil
	}
	if err := x.run(r.Context(), state); err != nil {
		s.Log.DebugContext(r.Context(), "event stream ended", "error", err)
	}
	return nil
}

func (x *watcher) run(ctx context.Context, state *fsm.State) error {
	tick := time.NewTicker(feedEvery)
	defer tick.Stop()
	if err := x.machines(ctx); err != nil {
		return err
	}
	// First the order of the queue: what the rest says of places may be a moment old.
	if err := x.queue(x.s.View(x.r)); err != nil {
		return err
	}
	if err := x.living(ctx); err != nil {
		return err
	}
	for {
		changed := state.Changed() // taken before the view, or a change between the two is missed
		if err := x.experiments(ctx, x.s.View(x.r)); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-changed:
			if err := backoff.Sleep(ctx, eventGap); err != nil {
				return err
			}
		case <-tick.C:
			if !x.s.StillSignedIn(x.r) {
				return x.out.Comment(handler.ErrSignedOut.Error())
			}
			if err := x.machines(ctx); err != nil {
				return err
			}
			if err := x.living(ctx); err != nil {
				return err
			}
			if err := x.out.KeepAlive(); err != nil {
				return err
			}
		}
	}
}

// experiments tells what changed since the index the reader has: first what has ended, then how everything is now. One entry may change thousands;
// the reader's index moves only with the last event of the view, since to resume in the middle of an entry would lose the rest.
func (x *watcher) experiments(ctx context.Context, view fsm.View) error {
	if err := x.queue(view); err != nil { // who hears of a new experiment knows its place already
		return err
	}
	presenter := present.New(view)
	newest := x.sent
	var changed []*fsm.Experiment
	var ends []api.EndedEvent
	for e := range view.Modified(x.sent) {
		newest = e.ModifyIndex
		if !x.wants.about(e.Project, e.User) {
			continue
		}
		if x.wants.topics[api.TopicEnded] {
			ends = append(ends, presenter.Ends(e, x.sent)...)
		}
		if x.wants.topics[api.TopicExperiment] {
			changed = append(changed, e)
		}
	}
	slices.SortStableFunc(ends, func(a, b api.EndedEvent) int { return cmp.Compare(a.Index, b.Index) })
	id := func(last bool) string {
		if !last {
			return ""
		}
		return strconv.FormatUint(newest, 10)
	}
	for i, end := range ends {
		if err := x.out.Send(id(i == len(ends)-1 && len(changed) == 0), api.TopicEnded, end); err != nil {
			return err
		}
	}
	for len(changed) > 0 {
		n := min(len(changed), perEvent)
		some := make([]api.Experiment, 0, n)
		for _, e := range changed[:n] {
			some = append(some, presenter.Experiment(e))
		}
		changed = changed[n:]
		x.s.output.FillIn(ctx, view, some)
		x.s.still(ctx, view, some)
		if err := x.out.Send(id(len(changed) == 0), api.TopicExperiment, api.ExperimentsEvent{Experiments: some}); err != nil {
			return err
		}
	}
	x.sent = newest
	return nil
}

// queue tells the order of the queue, if it is another one than before.
func (x *watcher) queue(view fsm.View) error {
	if !x.wants.topics[api.TopicQueue] {
		return nil
	}
	lines := present.Lines(view)
	if x.lines != nil && slices.Equal(lines, x.lines) {
		return nil
	}
	if err := x.out.Send("", api.TopicQueue, api.QueueEvent{Lines: lines}); err != nil {
		return err
	}
	x.lines = lines
	return nil
}

// machines tells nodes whose health changed, and the cluster when its leader or members did.
func (x *watcher) machines(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, handler.Timeout)
	defer cancel()
	if x.wants.topics[api.TopicDevice] {
		if err := x.health(ctx); err != nil {
			return err
		}
	}
	if !x.wants.topics[api.TopicCluster] {
		return nil
	}
	status := x.s.status(ctx)
	changed, err := differs(clusterShape(status), x.cluster)
	if err != nil || changed == nil {
		return err
	}
	x.cluster = *changed
	return x.out.Send("", api.TopicCluster, status)
}

// health tells how machines are of which something has changed.
func (x *watcher) health(ctx context.Context) error {
	for _, d := range x.s.devices.get(ctx) {
		d = redactDevice(x.s.View(x.r), d)
		plain := d
		plain.LastHeard = nil // it grows by itself
		changed, err := differs(plain, x.devices[d.ID])
		if err != nil {
			return err
		}
		if changed == nil {
			continue
		}
		x.devices[d.ID] = *changed
		if err := x.out.Send("", api.TopicDevice, d); err != nil {
			return err
		}
	}
	return nil
}

// clusterShape is what must change for a cluster event: not the indexes and times, which always do.
func clusterShape(s api.ClusterStatus) []string {
	shape := []string{fmt.Sprint(s.Term, s.Voters, s.Tolerates), s.Health, s.Trouble, s.NoRoom, fmt.Sprint(s.Problems, s.Advice)}
	if s.Leader != nil {
		shape = append(shape, s.Leader.ID)
	}
	for _, n := range s.Nodes {
		shape = append(shape, fmt.Sprint(n.ID, " ", n.Name, " ", n.Role, " ", n.State, " ", n.Draining, " ", n.Version, " ", n.HTTP, " ", n.Replica, " ", n.ReplicaMatched))
	}
	return shape
}

// differs gives the new digest of a value when it is not the old one.
func differs(v any, old [32]byte) (*[32]byte, error) {
	data, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("encode for comparison: %w", err)
	}
	sum := sha256.Sum256(data)
	if sum == old {
		return nil, nil
	}
	return &sum, nil
}

// followed is how many waiting experiments, in the order of the planner, a stream tells new reasons of by itself. A list that is
// asked for has them all.
const followed = 200

// living is what changes without a commit: why those wait that wait, and how far those are that run.
func (s *Server) living(ctx context.Context) []api.Experiment {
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
	s.output.FillIn(ctx, view, shown)
	s.still(ctx, view, shown)
	return shown
}

// living tells the reader what is new about experiments that no commit has changed. It has no place in the log, so a reader who
// comes back is told all of it again.
func (x *watcher) living(ctx context.Context) error {
	if !x.wants.topics[api.TopicExperiment] {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, handler.Timeout)
	defer cancel()
	shown := x.s.alive.get(ctx)
	told := make(map[uint64][32]byte, len(shown))
	var some []api.Experiment
	presenter := present.New(x.s.View(x.r))
	for _, e := range shown { // made once for all readers, with nothing hidden
		if v := presenter.View; v.Hides(e.ID) {
			hidden := []api.Experiment{presenter.Experiment(v.Experiment(e.ID))}
			x.s.still(ctx, v, hidden)
			e = hidden[0]
		} else {
			redactText(v, &e.Codes, "reason", &e.Reason)
		}
		if e.Index > x.sent || !x.wants.about(e.Project, e.User) {
			continue // the first: its own event comes before
		}
		old := x.told[e.ID]
		if changed, err := differs(withoutUsage(e), old); err != nil {
			return err
		} else if changed != nil {
			old = *changed
			some = append(some, e)
		}
		told[e.ID] = old
	}
	x.told = told
	for len(some) > 0 {
		n := min(len(some), perEvent)
		if err := x.out.Send("", api.TopicExperiment, api.ExperimentsEvent{Experiments: some[:n]}); err != nil {
			return err
		}
		some = some[n:]
	}
	return nil
}

// withoutUsage leaves out what grows by itself.
func withoutUsage(e api.Experiment) api.Experiment {
	e.GPUSeconds, e.IdleGPUSeconds, e.WaitedSeconds = 0, nil, 0
	return e
}

const feedEvery = time.Second

// feed lets all who ask, such as the event streams, share one look a second.
type feed[T any] struct {
	look func(context.Context) T
	mu   sync.Mutex
	at   time.Time
	seen T
}

func (f *feed[T]) get(ctx context.Context) T {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now := time.Now(); now.Sub(f.at) >= feedEvery*9/10 {
		seen := f.look(ctx)
		if ctx.Err() != nil {
			return seen // it may be incomplete, so other readers must not get it
		}
		f.seen, f.at = seen, now
	}
	return f.seen
}
