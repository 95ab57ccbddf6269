package localdata

import (
	"os"
	"path/filepath"
	"testing"
)

func TestSharedIn(t *testing.T) {
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink("/my nas/ana", link); err != nil {
		t.Fatal(err)
	}
	const table = "/dev/sda / ext4 rw 0 0\nnas:/ /my\\040nas nfs4 rw 0 0\n"
	for name, want := range map[string]bool{"/my nas/new": true, link + "/exp": true, "/my nasty": false, filepath.Dir(link): false} {
		if got := sharedIn(table, name); got != want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
