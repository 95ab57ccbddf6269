package live

import (
	"testing"

	"github.com/deveronica/cvlab/ui/api"
)

// The health summary in the header of every page is derived from the node's view of the cluster.
func TestHealthInOneWord(t *testing.T) {
	voters := func(states ...string) []api.ClusterNode {
		var list []api.ClusterNode
		for i, s := range states {
			list = append(list, api.ClusterNode{ID: string(rune('a' + i)), Role: "voter", State: s})
		}
		return append(list, api.ClusterNode{ID: "z", Role: "learner", State: "alive"})
	}
	leader := &api.NodeRef{ID: "a"}
	for _, c := range []struct {
		name string
		s    api.ClusterStatus
		want string
	}{
		{"all well", api.ClusterStatus{Leader: leader, Nodes: voters("alive", "alive", "alive")}, api.Healthy},
		{"one voter is away", api.ClusterStatus{Leader: leader, Nodes: voters("alive", "alive", "dead")}, api.Healthy},
		{"between two leaders", api.ClusterStatus{Nodes: voters("alive", "alive", "dead")}, api.Electing},
		{"one of three", api.ClusterStatus{Answered: api.NodeRef{ID: "z"}, Nodes: voters("alive", "dead", "dead")}, api.NoQuorum},
		{"alone of three", api.ClusterStatus{Answered: api.NodeRef{ID: "a"}, Nodes: voters("alive", "dead", "suspect")}, api.CutOff},
		{"a learner that hears no voter", api.ClusterStatus{Answered: api.NodeRef{ID: "z"}, Nodes: voters("dead", "dead", "dead")}, api.CutOff},
		{"a leader whose disk hangs", api.ClusterStatus{Leader: leader, Trouble: "gpu1 commits nothing", Nodes: voters("alive", "alive", "alive")}, api.Stuck},
	} {
		if got := healthOf(c.s); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}
