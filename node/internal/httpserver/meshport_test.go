package httpserver

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

func TestThePagesTellWhereMachinesMeet(t *testing.T) {
	id, _, err := mesh.LoadOrCreateIdentity(filepath.Join(t.TempDir(), "identity.key"))
	if err != nil {
		t.Fatal(err)
	}
	m, err := mesh.Listen(mesh.Options{Addr: "127.0.0.1:0", Identity: id, Logger: fixture.Quiet(), Membership: noMembers{}})
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	pages := httptest.NewTLSServer(AdvertiseMesh(m.Addr(), http.NotFoundHandler()))
	defer pages.Close()
	if got := FindMesh(t.Context(), pages.Listener.Addr().String()); got != m.Addr().String() {
		t.Errorf("asked for the pages, it found %s, want %s", got, m.Addr())
	}
	if got := FindMesh(t.Context(), m.Addr().String()); got != m.Addr().String() {
		t.Errorf("asked for the mesh itself, it found %s", got)
	}
}

type noMembers struct{}

func (noMembers) Cluster() (string, uint64) { return "", 0 }
func (noMembers) IsMember(string) bool      { return false }
