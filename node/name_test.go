//go:build full

package node

import (
	"os"
	"testing"

	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

// A node keeps the name that it was given until it gets another one. Its host name is not recorded,
// so that the name follows when the host is renamed.
func TestANodeKeepsItsName(t *testing.T) {
	hostname, err := os.Hostname()
	fixture.Must(t, err)
	dir := t.TempDir()
	for _, start := range []struct{ given, want, recorded string }{
		{"gpu1", "gpu1", "gpu1"},
		{"", "gpu1", "gpu1"},
		{hostname, hostname, ""},
	} {
		n, err := New(t.Context(), Options{
			DataDir: dir, Name: start.given, Advertise: "127.0.0.1", HTTP: "127.0.0.1:0", Mesh: "127.0.0.1:0", Gossip: "127.0.0.1:0",
			SimulatedGPUs: 1, Machine: "A", Logger: fixture.Quiet(),
		})
		fixture.Must(t, err)
		if got, recorded := n.self().Name, datadir.ReadName(dir); got != start.want || recorded != start.recorded {
			t.Errorf("%+v: the name is %q, and %q is recorded", start, got, recorded)
		}
		fixture.Must(t, n.Close())
	}
}
