package machines

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api/client"
)

func TestPowerLossAfterABackup(t *testing.T) {
	t.Parallel()
	disk := powerloss.New(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if err := fsm.New().View().Write(w); err != nil {
			t.Error(err)
		}
	}))
	defer server.Close()
	c, err := client.New(client.Options{URL: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := saveBackup(t.Context(), &term.IO{}, c, filepath.Join(disk.Dir, "lab.backup")); err != nil {
		t.Fatal(err)
	}
	disk.WantDurable("lab.backup")
}

func TestMain(m *testing.M) {
	if !powerloss.Serve() {
		os.Exit(m.Run())
	}
}
