//go:build full

package environment

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/node/internal/envtree"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

func TestWhereASnapshotIsMounted(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err := errors.Join(err, os.MkdirAll(dir+"/conda/envs/other/conda-meta", 0o755), os.MkdirAll(dir+"/leftover/envs/other", 0o755),
		os.Symlink("disk/home", dir+"/home"), os.Symlink("/etc", dir+"/system"), os.MkdirAll(dir+"/data/runs", 0o755)); err != nil {
		t.Fatal(err)
	}
	h := hookIn(dir + "/data/runs")
	for _, c := range []struct {
		prefix envtree.Prefix
		want   []mountTarget // nil if it is refused
	}{
		{envtree.Prefix{Dir: dir + "/disk/home/v", Aliases: []string{dir + "/home/v", dir + "/v"}}, []mountTarget{{dir: dir + "/disk/home/v"}, {dir: dir + "/v"}}},
		{envtree.Prefix{Dir: dir + "/conda"}, []mountTarget{{dir + "/conda", true}}},
		{envtree.Prefix{Dir: dir + "/leftover"}, []mountTarget{{dir: dir + "/leftover"}}},
		{envtree.Prefix{Dir: dir + "/system/new"}, nil},
		{envtree.Prefix{Dir: dir + "/data"}, nil},
	} {
		if got, err := h.targetsOf(hook.Request{}, c.prefix); !slices.Equal(got, c.want) || (err != nil) != (c.want == nil) {
			t.Errorf("%s: got %v, %v; want %v", c.prefix.Dir, got, err, c.want)
		}
	}
}

func TestRelocatedFilesAreRemovedWithTheirCopy(t *testing.T) {
	dir := t.TempDir()
	h := hookIn(dir + "/runs")
	kept := "a-" + h.bootTag()
	for name, source := range map[string]string{kept: dir, "b-" + h.bootTag() + "-base": dir + "/evicted", "c-earlier-boot": dir} {
		home := h.moved.Home(name)
		if err := errors.Join(os.MkdirAll(home+"/r", 0o755), os.Symlink(source, home+sourceSuffix)); err != nil {
			t.Fatal(err)
		}
	}
	if err := h.pruneSnapshots(); err != nil {
		t.Fatal(err)
	}
	left, err := filepath.Glob(h.moved.Dir + "/*")
	if want := []string{h.moved.Home(kept), h.moved.Home(kept) + sourceSuffix}; err != nil || !slices.Equal(left, want) {
		t.Errorf("left %q, %v; want %q", left, err, want)
	}
}
