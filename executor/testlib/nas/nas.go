// Package nas mounts a stand-in for an NFS server in tests.
package nas

import (
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// Server serves a directory without client-side caching of names and attributes.
type Server struct {
	fuse.RawFileSystem
	Dir string // the mount point
	// Down makes requests fail, as on a soft mount. Squash keeps root out of all subdirectories.
	Down, Squash atomic.Bool
	Opened       atomic.Int64 // counts the opening of files
}

// Mount serves the directory export at a new mount point until the test ends.
func Mount(t *testing.T, export string) *Server {
	t.Helper()
	needs.Root(t)
	dir := t.TempDir()
	root, err := fs.NewLoopbackRoot(export)
	if err == nil {
		err = syscall.Chmod(filepath.Dir(dir), 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{RawFileSystem: fs.NewNodeFS(root, &fs.Options{}), Dir: dir}
	server, err := fuse.NewServer(s, dir, &fuse.MountOptions{Name: "nfs", AllowOther: true, DirectMountStrict: true})
	if err != nil {
		needs.Missing(t, "cannot mount a FUSE file system: %v", err)
	}
	go server.Serve()
	t.Cleanup(func() {
		// Force it, because the mount namespaces of other tests may hold copies of the mount.
		if err := syscall.Unmount(dir, syscall.MNT_FORCE|syscall.MNT_DETACH); err != nil {
			t.Fatal(err)
		}
		server.Wait()
	})
	if err := server.WaitMount(); err != nil {
		t.Fatal(err)
	}
	return s
}

// Lookup implements fuse.RawFileSystem.
func (s *Server) Lookup(cancel <-chan struct{}, in *fuse.InHeader, name string, out *fuse.EntryOut) fuse.Status {
	switch {
	case s.Down.Load():
		return fuse.EIO
	case s.Squash.Load() && in.Uid == 0 && in.NodeId != fuse.FUSE_ROOT_ID:
		return fuse.EACCES
	}
	return s.RawFileSystem.Lookup(cancel, in, name, out)
}

// StatFs implements fuse.RawFileSystem.
func (s *Server) StatFs(cancel <-chan struct{}, in *fuse.InHeader, out *fuse.StatfsOut) fuse.Status {
	if s.Down.Load() {
		return fuse.EIO
	}
	return s.RawFileSystem.StatFs(cancel, in, out)
}

// Open implements fuse.RawFileSystem.
func (s *Server) Open(cancel <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	s.Opened.Add(1)
	return s.RawFileSystem.Open(cancel, in, out)
}
