//go:build full

package inputs

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
	requires "github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/node/internal/runfiles"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// runOf is a run in which every file has the content "run".
type runOf struct{ runaccess.Source }

type text struct{ *strings.Reader }

func (text) Close() error { return nil }

func (runOf) Open(context.Context, runs.Ref, string) (*runs.Reader, error) {
	return &runs.Reader{Content: text{strings.NewReader("run")}}, nil
}

// deliverTo puts files into dir, and calls meanwhile once they are staged.
func deliverTo(t *testing.T, dir string, meanwhile func() error, names ...string) (*delivery, error) {
	var files []runfiles.WrittenFile
	for _, name := range names {
		files = append(files, runfiles.WrittenFile{Name: name, File: runs.File{Size: 3, Modified: time.Unix(16e8, 0)}})
	}
	d := &delivery{source: runOf{}, dir: dir, intact: map[string]bool{dir + "/old": true}}
	return d, d.put(t.Context(), d.unitsOf(files), meanwhile)
}

func writeOwn(dir, name string) error {
	name = filepath.Join(dir, name)
	return errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name+".new", []byte("own"), 0o644), os.Rename(name+".new", name))
}

func contentOf(t *testing.T, dir string) (found []string) {
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			content, _ := os.ReadFile(filepath.Join(dir, name))
			found = append(found, name+"="+string(content))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestADeliveryKeepsWhatAppearsMeanwhile(t *testing.T) {
	for own, want := range map[string][]string{
		"old":     {"file=run", "new/a=run", "new/b=run", "old=own"},
		"file":    {"file=own", "new/a=run", "new/b=run", "old=run"},
		"new/b":   {"file=run", "new/b=own", "old=run"},
		"new/own": {"file=run", "new/a=run", "new/b=run", "new/own=own", "old=run"},
	} {
		dir := t.TempDir()
		err := writeOwn(dir, "old")
		d, putErr := deliverTo(t, dir, func() error { return writeOwn(dir, own) }, "file", "new/a", "new/b", "old")
		if diff := cmp.Diff(want, contentOf(t, dir)); diff != "" || err != nil || putErr != nil || (d.left == "") != (own == "new/own") {
			t.Errorf("with %s: left %q: %v\n%s", own, d.left, errors.Join(err, putErr), diff)
		}
	}
	dir := t.TempDir()
	if _, err := deliverTo(t, dir, func() error { return errDeclined }, "new/a"); err == nil || len(contentOf(t, dir)) > 0 {
		t.Errorf("a declined delivery has left %q: %v", contentOf(t, dir), err)
	}
}

func TestPowerLossAfterADelivery(t *testing.T) {
	requires.Root(t)
	mount := func(image string) string {
		dir := t.TempDir()
		if out, err := exec.Command("mount", "-o", "loop", image, dir).CombinedOutput(); err != nil {
			requires.Missing(t, "cannot mount a loop device: %v: %s", err, out)
		}
		t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
		return dir
	}
	image := t.TempDir() + "/image"
	err := errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, 8<<20), exec.Command(requires.Program(t, "mkfs.ext4", "e2fsprogs"), "-q", image).Run())
	_, putErr := deliverTo(t, mount(image), func() error { return nil }, "cache/a")
	survived, readErr := os.ReadFile(image)
	if err := errors.Join(err, putErr, readErr, os.WriteFile(image+"2", survived, 0o600)); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"cache/a=run"}, contentOf(t, mount(image+"2"))); diff != "" {
		t.Error(diff)
	}
}
