// Package events serves GET /api/events, the stream of server-sent events.
package events

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/live"
)

// Handler serves event streams.
type Handler struct {
	*handler.Base
	live              *live.Status
	nodeName, version string
	active            live.Feed[[]api.Experiment] // shared by all streams
}

// New returns a Handler that announces nodeName and version at the start of each stream.
func New(base *handler.Base, status *live.Status, nodeName, version string) *Handler {
	s := &Handler{Base: base, live: status, nodeName: nodeName, version: version}
	s.active.Fetch = status.Active
	return s
}

// PerEvent is the maximum number of experiments in one event, so that events do not grow with the
// size of a sweep.
const PerEvent = 200

// eventGap is the minimum interval between two checks of the state, so that a burst of commits
// becomes one event.
const eventGap = 50 * time.Millisecond

// watcher is one client of the event stream.
type watcher struct {
	s       *Handler
	r       *http.Request
	out     *handler.Stream
	wants   interests
	sent    uint64              // last log index sent to the client
	devices map[string][32]byte // digest of the last event sent, by node
	cluster [32]byte
	lines   []string            // queue order; nil before the first event
	told    map[uint64][32]byte // last digests of running and pending experiments
}

// Stream streams changes until the client disconnects. The client's position is a log index, which
// is the same on every node, so it can resume on any node.
func (s *Handler) Stream(w http.ResponseWriter, r *http.Request) error {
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
		resumed = s.InThisLog(r.Context(), last)
		if resumed {
			x.sent = last
		} else {
			x.sent = state.View().Index()
		}
	}
	if x.out, err = handler.OpenStream(w); err != nil {
		return nil
	}
	hello := s.hello(r.Context())
	hello.Index = x.sent
	hello.Resumed = resumed
	if x.out.Send(strconv.FormatUint(x.sent, 10), api.TopicHello, hello) != nil {
		return nil
	}
	if err := x.run(r.Context(), state); err != nil {
		s.Log.DebugContext(r.Context(), "event stream ended", "error", err)
	}
	return nil
}

func (x *watcher) run(ctx context.Context, state *fsm.State) error {
	tick := time.NewTicker(live.FeedInterval)
	defer tick.Stop()
	if err := x.machines(ctx); err != nil {
		return err
	}
	// Send the queue order first, because the positions in other events may be slightly stale.
	if err := x.queue(x.s.View(x.r)); err != nil {
		return err
	}
	if err := x.sendLive(ctx); err != nil {
		return err
	}
	for {
		changed := state.Changed() // before the view, so that no change is missed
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
			if err := x.sendLive(ctx); err != nil {
				return err
			}
			if err := x.out.KeepAlive(); err != nil {
				return err
			}
		}
	}
}

// experiments sends the changes since the client's index: first the finished attempts, then the
// current state. One entry may change thousands of experiments. The client's index advances only
// with the last event of the view, since resuming in the middle of an entry would lose the rest.
func (x *watcher) experiments(ctx context.Context, view fsm.View) error {
	if err := x.queue(view); err != nil { // send positions before new experiments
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
		n := min(len(changed), PerEvent)
		some := make([]api.Experiment, 0, n)
		for _, e := range changed[:n] {
			some = append(some, presenter.Experiment(e))
		}
		changed = changed[n:]
		x.s.live.FillIn(ctx, view, some)
		if err := x.out.Send(id(len(changed) == 0), api.TopicExperiment, api.ExperimentsEvent{Experiments: some}); err != nil {
			return err
		}
	}
	x.sent = newest
	return nil
}

// queue sends the queue order if it has changed.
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

// machines sends the nodes whose health changed, and the cluster status if its leader or members
// changed.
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
	status := x.s.live.ClusterStatus(ctx)
	changed, err := differs(clusterShape(status), x.cluster)
	if err != nil || changed == nil {
		return err
	}
	x.cluster = *changed
	return x.out.Send("", api.TopicCluster, status)
}

// health sends the status of each machine that has changed.
func (x *watcher) health(ctx context.Context) error {
	for _, d := range x.s.live.RecentDevices(ctx) {
		d = present.RedactDevice(x.s.View(x.r), d)
		plain := d
		plain.LastHeard = nil // changes constantly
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

// clusterShape returns the fields whose change triggers a cluster event. It omits indexes and
// times, which always change.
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

// differs returns the digest of v if it differs from old, and nil otherwise.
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

// sendLive sends the changes to experiments that happen without a commit. They have no log index,
// so a client that reconnects receives all of them again.
func (x *watcher) sendLive(ctx context.Context) error {
	if !x.wants.topics[api.TopicExperiment] {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, handler.Timeout)
	defer cancel()
	shown := x.s.active.Get(ctx)
	told := make(map[uint64][32]byte, len(shown))
	var some []api.Experiment
	presenter := present.New(x.s.View(x.r))
	for _, e := range shown { // shared by all clients, so not yet redacted
		if v := presenter.View; v.Hides(e.ID) {
			hidden := []api.Experiment{presenter.Experiment(v.Experiment(e.ID))}
			x.s.live.FillRunning(ctx, v, hidden)
			e = hidden[0]
		} else {
			present.RedactText(v, &e.Codes, "reason", &e.Reason)
		}
		if e.Index > x.sent || !x.wants.about(e.Project, e.User) {
			continue // if newer than sent, its own event comes first
		}
		old := x.told[e.ID]
		if changed, err := differs(live.Steady(e), old); err != nil {
			return err
		} else if changed != nil {
			old = *changed
			some = append(some, e)
		}
		told[e.ID] = old
	}
	x.told = told
	for len(some) > 0 {
		n := min(len(some), PerEvent)
		if err := x.out.Send("", api.TopicExperiment, api.ExperimentsEvent{Experiments: some[:n]}); err != nil {
			return err
		}
		some = some[n:]
	}
	return nil
}

// hello tells the web UI which node it is connected to, and which other nodes it can fail over to.
func (s *Handler) hello(ctx context.Context) api.Hello {
	x := s.live.ClusterStatus(ctx)
	h := api.Hello{Node: s.nodeName, Version: s.version, Term: x.Term, Health: x.Health, Peers: []api.Peer{}, Now: time.Now().UTC()}
	h.Voters, h.Answering, _ = live.CountVoters(x)
	if x.Leader != nil {
		h.Leader = &x.Leader.Name
	}
	for _, n := range x.Nodes {
		if n.ID != x.Answered.ID && !n.NoUI && n.HTTP != "" {
			// Redirected to TLS where required.
			h.Peers = append(h.Peers, api.Peer{Name: n.Name, URL: "http://" + n.HTTP})
		}
	}
	return h
}
