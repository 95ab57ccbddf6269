package machines

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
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

func TestOfflineMachineIsReportedOnce(t *testing.T) {
	blocked := func(from, to string) []memberFinding {
		return unreached(from, api.ReachTo{Name: to, MeshPort: "10.0.0.2:8001", GossipPort: "10.0.0.2:8002", Mesh: "timeout", UDP: "timeout"})
	}
	failed := func(cause string) []memberFinding {
		return []memberFinding{unanswered(api.ClusterNode{Name: "gpu2", HTTP: "10.0.0.2:8000"}, errors.New(cause))}
	}
	for _, c := range []struct {
		name, state string
		own         []memberFinding
		merged      bool
	}{
		{"powered off", "dead", failed("i/o timeout"), true},
		{"cvlab is stopped", "dead", failed("connection refused"), false},
		{"only the web port is open", "dead", blocked("gpu2", "gpu1"), false},
		{"only the web port is closed", "alive", failed("i/o timeout"), false},
	} {
		t.Run(c.name, func(t *testing.T) {
			unrelated := blocked("gpu1", "gpu20")
			found := slices.Concat(blocked("gpu1", "gpu2"), c.own, blocked("gpu3", "gpu2"), unrelated)
			got := mergeOffline(slices.Clone(found), []api.ClusterNode{{Name: "gpu2", State: c.state}})
			want := found
			if c.merged {
				if fix := got[0].Fix; !strings.Contains(fix, "gpu2 is powered on") || !strings.Contains(fix, "8000/tcp") {
					t.Errorf("the fix is %q, want the power and the port", fix)
				}
				got = got[1:]
				want = unrelated
			}
			if !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}

func TestNoOtherMachineRespondsForTheCheckedOne(t *testing.T) {
	broken := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer broken.Close()
	healthy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") }))
	defer healthy.Close()
	o := client.Options{URL: broken.URL, Fallback: []client.Address{{URL: healthy.URL}}, RetryFor: time.Second}
	found := examineMember(t.Context(), o, api.ClusterNode{Name: "gpu2", HTTP: broken.Listener.Addr().String()}, false)
	if len(found) != 1 || found[0].OK {
		t.Errorf("found %+v, want one failure", found)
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
