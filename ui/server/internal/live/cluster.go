package live

import (
	"context"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// ClusterStatus is the cluster as this node sees it, summed up in one word.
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

// alive is the state of a node that answers.
const alive = "alive"

// CountVoters counts the voters that are heard, this node included if it votes, and whether any other is.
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
