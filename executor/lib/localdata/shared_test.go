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

func TestServerOf(t *testing.T) {
	table := []proc.Mount{
		{Point: "/", Type: "ext4"}, {Point: "/nas", Type: "nfs4"}, {Point: "/nas/old", Type: "cifs"},
		{Point: "/net", Type: "autofs", Options: "rw,indirect"},
	}
	for name, want := range map[string]string{"/nas/a": "/nas", "/nas/old/a": "/nas/old", "/net/ana/a": "/net/ana", "/nasty": ""} {
		if got := ServerOf(table, name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
