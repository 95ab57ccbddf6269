package cli

import (
	"errors"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/ui/api"
)

func TestLocalNode(t *testing.T) {
	status := api.ClusterStatus{Answered: api.NodeRef{ID: "b"}, Nodes: []api.ClusterNode{
		{ID: "a", Name: "gpu1", HTTP: "192.0.2.1:8000"},
		{ID: "b", Name: "gpu2", HTTP: "192.0.2.2:8000"},
		{ID: "c", Name: "gpu3", HTTP: "[2001:db8::3]:8000"},
	}}
	for _, c := range []struct {
		name, running string
		own           []string
		want          string
	}{
		{"own data directory", "c", []string{"192.0.2.2"}, "gpu3"},
		{"node of another account", "", []string{"2001:db8::3"}, "gpu3"},
		{"data directory of another cluster", "z", []string{"192.0.2.1"}, "gpu1"},
		{"several nodes on one computer", "", []string{"192.0.2.1", "192.0.2.2", "2001:db8::3"}, "gpu2"},
		{"laptop", "", []string{"192.0.2.99"}, ""},
	} {
		got, err := localNode(status, c.running, func(host string, _ bool) bool { return slices.Contains(c.own, host) })
		if got != c.want || errors.Is(err, ErrNoLocalNode) != (c.want == "") {
			t.Errorf("%s: got %q, %v; want %q", c.name, got, err, c.want)
		}
	}
}
