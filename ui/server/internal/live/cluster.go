package live

import (
	"context"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// ClusterStatus returns this node's view of the cluster, with a one-word health summary.
func (s *Status) ClusterStatus(ctx context.Context) api.ClusterStatus {
	x := s.Cluster.Status(ctx)
	x.Nodes, x.Versions = api.NonNil(x.Nodes), []string{}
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
