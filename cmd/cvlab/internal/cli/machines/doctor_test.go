package machines

import (
	"strings"
	"testing"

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
	for gossip, want := range map[string]bool{"i/o timeout": true, "no route to host": true, "connection refused": false, "": false} {
		fix := unreached("gpu1", api.ReachTo{Name: "gpu2", MeshPort: "10.0.0.2:8001", GossipPort: "10.0.0.2:8002",
			Mesh: "i/o timeout", Gossip: gossip, UDP: "no packet came back: timeout"})[0].Fix
		if strings.HasPrefix(fix, "Check that gpu2 is powered on") != want || !strings.Contains(fix, "8001/tcp") {
			t.Errorf("with the gossip error %q, the fix is %q", gossip, fix)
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
