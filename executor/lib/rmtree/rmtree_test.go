//go:build linux

package rmtree

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// build runs a script in a new directory that has the file outside/file, and returns the directory.
func build(t *testing.T, script string) string {
	t.Helper()
	cmd := exec.Command("sh", "-ec", "mkdir outside; touch outside/file; "+script)
	cmd.Dir = t.TempDir()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Cleanup(func() {
		if !fsutil.Exists(filepath.Join(cmd.Dir, "outside/file")) {
			t.Error("a file outside the tree was removed")
		}
	})
	return cmd.Dir
}

func TestRemove(t *testing.T) {
	for name, script := range map[string]string{
		"missing":   ":",
		"file":      "touch tree",
		"link":      "ln -s outside tree",
		"links":     `mkdir -p tree/a; ln -s ../../outside tree/a/relative; ln -s "$PWD/outside" tree/absolute; mkfifo tree/pipe`,
		"read-only": `mkdir -p tree/a/b; touch tree/a/b/"$(printf '\377')"; chmod 0 tree/a/b; chmod 500 tree/a tree`,
	} {
		t.Run(name, func(t *testing.T) {
			tree := filepath.Join(build(t, script), "tree")
			if err := errors.Join(Remove(tree), Remove(tree+"/below")); err != nil || fsutil.Lexists(tree) {
				t.Errorf("the tree remains: %v", err)
			}
		})
	}
}

func TestRemoveEntersNoMount(t *testing.T) {
	needs.Root(t)
	dir := build(t, "mkdir -p tree/a/point; touch tree/a/file")
	tree := filepath.Join(dir, "tree")
	if err := unix.Mount(filepath.Join(dir, "outside"), tree+"/a/point", "", unix.MS_BIND, ""); err != nil {
		needs.Missing(t, "cannot mount: %v", err)
	}
	t.Cleanup(func() { _ = unix.Unmount(tree+"/a/point", unix.MNT_DETACH) })
	if err := Remove(tree); !errors.Is(err, unix.EBUSY) || fsutil.Lexists(tree+"/a/file") {
		t.Errorf("got %v, want an error for the mount alone", err)
	}
}

func TestRemoveStops(t *testing.T) {
	tree := filepath.Join(build(t, "mkdir tree; touch tree/file"), "tree")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := RemoveContext(ctx, tree)
	if _, missing := os.Stat(tree + "/file"); !errors.Is(err, context.Canceled) || missing != nil {
		t.Errorf("got %v; the file: %v", err, missing)
	}
}
