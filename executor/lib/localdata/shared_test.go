package localdata

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

func TestSharedIn(t *testing.T) {
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink("/my nas/ana", link); err != nil {
		t.Fatal(err)
	}
	table := []proc.Mount{{Point: "/", Type: "ext4"}, {Point: "/my nas", Type: "nfs4"}}
	for name, want := range map[string]bool{"/my nas/new": true, link + "/exp": true, "/my nasty": false, filepath.Dir(link): false} {
		if got := sharedIn(table, name); got != want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
