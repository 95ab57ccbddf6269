package machines

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

// Each blocked port is reported with the command that opens it and the machine on which to run that
// command.
func TestClosedWaysAreNamed(t *testing.T) {
	found := unreached("gpu1", api.ReachTo{Name: "gpu2", MeshPort: "10.0.0.2:8001", GossipPort: "10.0.0.2:8002",
		Mesh: "dial tcp: connection refused", UDP: "no packet came back: timeout"})
	if len(found) != 2 {
		t.Fatalf("found %+v, want the mesh and UDP", found)
	}
	if f := found[0]; !strings.Contains(f.Detail, "8001/tcp") || !strings.Contains(f.Fix, "cvlab up") {
		t.Errorf("a port without a program: %+v", f)
	}
	if f := found[1]; !strings.Contains(f.Detail, "gpu2 at 10.0.0.2:8002/udp") || !strings.HasPrefix(f.Fix, "On gpu2: sudo ") || !strings.Contains(f.Fix, "8002/udp") {
		t.Errorf("a port behind a firewall: %+v", f)
	}
}

func TestSilentMachineMayBeOff(t *testing.T) {
	screen := &term.IO{Stdout: new(term.Buffer)}
	for _, c := range []struct {
		ios                 *term.IO
		state, detail, want string
	}{
		{screen, "dead", "i/o timeout", "Check that gpu2 is powered on and connected. If it is:\nfix"},
		{screen, "dead", "connection refused", "fix"},
		{screen, "alive", "i/o timeout", "fix"},
		{&term.IO{Stdout: new(strings.Builder)}, "dead", "i/o timeout", "fix"},
		{&term.IO{Stdout: screen.Stdout, JSON: true}, "dead", "i/o timeout", "fix"},
	} {
		got := suggestPower(c.ios, api.ClusterNode{Name: "gpu2", State: c.state}, local.Finding{Detail: c.detail, Fix: "fix"})
		if got.Fix != c.want {
			t.Errorf("%s, %s: the fix is %q, want %q", c.state, c.detail, got.Fix, c.want)
		}
	}
}

func TestTwinNamesAreNamed(t *testing.T) {
	s := api.ClusterStatus{Name: "lab", Health: api.Healthy, Nodes: []api.ClusterNode{{Name: "a"}, {Name: "b"}}}
	if f := judgeCluster(s, nil); !f.OK {
		t.Errorf("a healthy cluster: %+v", f)
	}
	s.Nodes = append(s.Nodes, api.ClusterNode{Name: "a"})
	if f := judgeCluster(s, nil); f.OK || !strings.Contains(f.Fix, "--name") {
		t.Errorf("two machines of one name: %+v", f)
	}
}
