// Package live adds to the replicated state the information that changes without a commit: machine
// and cluster health, the reasons why experiments are pending, and their progress.
package live

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Machines reports machine health and the scheduler's reasons.
type Machines interface {
	Devices(ctx context.Context) ([]api.Device, time.Duration)
	Reasons(ctx context.Context, ids []uint64) map[uint64]message.Message
	Transfers(ctx context.Context, ids []uint64) map[uint64]api.Transfer
	Outlook(ctx context.Context) present.Outlook
}

// Status combines the state with live information. It is safe for concurrent use.
type Status struct {
	*handler.Base
	machines Machines
	charts   curves.Charts
	devices  Feed[[]api.Device]
}

// New returns a Status that reads health from machines and progress from charts.
func New(base *handler.Base, machines Machines, charts curves.Charts) *Status {
	s := &Status{Base: base, machines: machines, charts: charts}
	s.devices.Fetch = func(ctx context.Context) []api.Device {
		devices, _ := s.Devices(ctx)
		return devices
	}
	return s
}

// FeedInterval is how often a Feed fetches its value at most.
const FeedInterval = time.Second

// Feed caches the result of look for a second, shared by all callers such as the event streams.
type Feed[T any] struct {
	Fetch func(context.Context) T
	mu    sync.Mutex
	at    time.Time
	seen  T
}

// Get returns the cached value, and fetches a new one first if it has expired.
func (f *Feed[T]) Get(ctx context.Context) T {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now := time.Now(); now.Sub(f.at) >= FeedInterval*9/10 {
		seen := f.Fetch(ctx)
		if ctx.Err() != nil {
			return seen // possibly incomplete, so do not cache it
		}
		f.seen = seen
		f.at = now
	}
	return f.seen
}

// ClusterStatus returns this node's view of the cluster, with a one-word health summary.
func (s *Status) ClusterStatus(ctx context.Context) api.ClusterStatus {
	x := s.Cluster.Status(ctx)
	x.Nodes = api.NonNil(x.Nodes)
	x.Versions = []string{}
	for _, n := range x.Nodes {
		if n.State == alive && n.Version != "" {
			x.Versions = append(x.Versions, n.Version)
		}
	}
	slices.Sort(x.Versions)
	x.Versions = slices.Compact(x.Versions)
	x.Health = healthOf(x)
	switch now, _ := s.Cluster.Freshness(); now {
	case cluster.Stale:
		x.AsOf = api.TimeOrNull(s.Cluster.Now().Add(-s.Cluster.Age()).Truncate(time.Second))
		x.WaitsFor = x.Codes.Say("waits_for", s.Cluster.WaitsFor())
	case cluster.Empty:
		x.WaitsFor = x.Codes.Say("waits_for", s.Cluster.WaitsFor())
		x.Note = x.Codes.Say("note", message.New("start.empty", "machines", s.Cluster.WaitsFor()))
	}
	return x
}

// alive is the state of a reachable node.
const alive = "alive"

// CountVoters counts all voters and the reachable ones, including this node if it is a voter. It
// also reports whether any other voter is reachable.
func CountVoters(s api.ClusterStatus) (voters, heard int, others bool) {
	for _, n := range s.Nodes {
		if n.Role == "learner" {
			continue
		}
		voters++
		if n.State == alive && !n.Stuck {
			heard++
			others = others || n.ID != s.Answered.ID
		}
	}
	return voters, heard, others
}

func healthOf(s api.ClusterStatus) string {
	voters, heard, others := CountVoters(s)
	switch {
	case s.Leader != nil && s.Trouble == "":
		return api.Healthy
	case heard > voters/2 && s.Leader != nil:
		return api.Stuck
	case heard > voters/2:
		return api.Electing
	case !others:
		return api.CutOff
	}
	return api.NoQuorum
}
