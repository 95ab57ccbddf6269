//go:build full

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/ui/api"
)

// shareNode is a file of a disk like an SMB share: it ignores case, and refuses long names, colons
// and symbolic links.
type shareNode struct{ *fs.LoopbackNode }

func (*shareNode) WrapChild(_ context.Context, child fs.InodeEmbedder) fs.InodeEmbedder {
	if loopback, ok := child.(*fs.LoopbackNode); ok {
		return &shareNode{loopback}
	}
	return child
}

// spelling returns the name of the existing entry that a name stands for, or else the name.
func (n *shareNode) spelling(name string) string {
	entries, _ := os.ReadDir(filepath.Join(n.RootData.Path, n.Path(nil)))
	for _, e := range entries {
		if strings.EqualFold(e.Name(), name) {
			return e.Name()
		}
	}
	return name
}

func (n *shareNode) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if len(name) > 143 {
		return nil, syscall.ENAMETOOLONG
	}
	node, errno := n.LoopbackNode.Lookup(ctx, n.spelling(name), out)
	if errno == 0 && n.spelling(name) != name { // a loopback node has only one name
		node = n.NewInode(ctx, &fs.Inode{}, fs.StableAttr{Mode: node.Mode()})
	}
	return node, errno
}

func (n *shareNode) Rename(ctx context.Context, from string, parent fs.InodeEmbedder, to string, flags uint32) syscall.Errno {
	if strings.Contains(to, ":") {
		return syscall.EINVAL
	}
	return n.LoopbackNode.Rename(ctx, from, parent, n.spelling(to), flags)
}

func (*shareNode) Symlink(context.Context, string, string, *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return nil, syscall.EPERM
}

func mountShare(t *testing.T) string {
	t.Helper()
	needs.Root(t)
	dir := t.TempDir()
	root := &shareNode{&fs.LoopbackNode{RootData: &fs.LoopbackRoot{Path: t.TempDir()}}}
	_, err := fs.Mount(dir, root, &fs.Options{DirectMountStrict: true})
	if err != nil {
		needs.Missing(t, "FUSE: %v", err)
	}
	// A plain unmount fails if the mount is busy for a moment. The server ends with its last user.
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	return dir
}

const shapedJob = `cd "$CVLAB_RUN_DIR"; mkdir step-5; echo weights >step-5/model.pt
ln -s step-5 latest; ln -s "$PWD/step-5/model.pt" best.pt; ln -s gone dangling; ln -s /mnt/data outside
echo true >tool; chmod 750 tool; echo upper >A.txt; echo lower >a.txt; touch 12:00.txt "$(printf %0200d 7)"`

func TestExportKeepsLinksModesAndOrder(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	share := mountShare(t)
	l := newLab(t, 1, "--cpu-slots", "4")
	m := l.machines[0]
	m.added(t, "--gpus", "0", "--", "sh", "-c", shapedJob)
	m.added(t, say("--gpus 0 --set n=[2,3,4,5,6] -- echo run-{n}")...)
	m.must("wait", "1-6")
	for range 2 { // the second export repairs the first
		m.expect(t, exitFailed, say("project export --all -o %s", share), "Run 1 is incomplete")
		for _, line := range []string{`unstorable: "files/a.txt"`, `unstorable: "files/12:00.txt"`, `unstorable: "files/000`, `link: "files/latest"`} {
			wantExported(t, share, "1", map[string]string{api.ExportProblems: line, "files/A.txt": "upper", "files/best.pt": "weights"})
		}
		l.must(os.Remove(exportedFile(t, share, "1", api.ExportCommand)))
	}

	o := newLab(t, 1).machines[0]
	again := t.TempDir()
	o.expect(t, 0, say("project import %s", share), "6 imported, 0 already imported, 0 skipped")
	for id := 2; id <= 6; id++ {
		o.expect(t, 0, say("logs %d", id), fmt.Sprint("run-", id))
	}
	o.must("project", "export", "--all", "-o", again)
	for dir, mode := range map[string]os.FileMode{filepath.Join(o.Dir, "runs/1/1"): 0o750, exportedFile(t, again, "1", "files"): 0o700} {
		for name, want := range map[string]string{"latest": "step-5", "best.pt": "step-5/model.pt", "dangling": "gone", "outside": "/mnt/data"} {
			if got, err := os.Readlink(filepath.Join(dir, name)); got != want {
				t.Errorf("%s in %s leads to %q, %v; want %q", name, dir, got, err, want)
			}
		}
		if info, err := os.Stat(filepath.Join(dir, "tool")); err != nil || info.Mode() != mode {
			t.Errorf("tool in %s is %v, %v; want the mode %v", dir, info, err, mode)
		}
	}
}
