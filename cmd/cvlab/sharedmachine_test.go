//go:build full

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// labAddress represents a server on the lab's network. It is on the loopback interface of an
// isolated test.
const labAddress = "192.0.2.1"

// isolated reruns the calling test in its own mount and network namespaces, and reports whether
// this is that rerun. Its accounts and mounts are invisible to other processes, and it can reach
// only its own servers.
func isolated(t *testing.T) bool {
	t.Helper()
	if os.Getenv(isolatedVariable) != "" {
		return true
	}
	needs.Root(t)
	needs.Program(t, "ip", "iproute2")
	t.Parallel()
	if err := os.Chmod(filepath.Dir(testProgram.path), 0o755); err != nil {
		t.Fatal(err)
	}
	const network = `ip link set lo up && ip address add "$0" dev lo && exec "$@"`
	c := exec.CommandContext(t.Context(), "sh", "-c", network, labAddress, os.Args[0], "-test.run", "^"+t.Name()+"$", "-test.v", "-test.timeout", "10m")
	c.Env = append(os.Environ(), isolatedVariable+"="+testProgram.path)
	c.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET}
	out, err := c.CombinedOutput()
	switch {
	case err != nil:
		t.Errorf("%v:\n%s", err, out)
	case !strings.Contains(string(out), "--- PASS: "+t.Name()):
		needs.Missing(t, "%s", out)
	}
	return false
}

// sharedMachine is a machine with several user accounts in an isolated test.
type sharedMachine struct {
	*machine
	homes  string
	people map[string]*person
}

// newSharedMachine creates the accounts, each with a private home directory. It does not start a
// node.
func newSharedMachine(t *testing.T, names ...string) *sharedMachine {
	t.Helper()
	l := &lab{t: t, dir: t.TempDir()}
	l.must(os.Chmod(filepath.Dir(l.dir), 0o755))
	l.witness = filepath.Join(l.dir, "witness")
	l.must(os.Mkdir(l.witness, 0o755))
	s := &sharedMachine{machine: l.machine("m1"), homes: filepath.Join(l.dir, "home"), people: map[string]*person{}}
	l.must(os.Mkdir(s.homes, 0o755))
	passwd := "root:x:0:0::" + t.TempDir() + ":/bin/sh\n"
	group := "root:x:0:\n"
	for i, name := range names {
		id := 30001 + i
		home := filepath.Join(s.homes, name)
		passwd += fmt.Sprintf("%s:x:%d:%[2]d::%s:/bin/sh\n", name, id, home)
		group += fmt.Sprintf("%s:x:%d:\n", name, id)
		l.must(os.Mkdir(home, 0o700))
		l.must(os.Chown(home, id, id))
		s.people[name] = &person{t: t, home: home, env: []string{"HOME=" + home}, as: &syscall.Credential{Uid: uint32(id), Gid: uint32(id)}}
	}
	for name, text := range map[string]string{"passwd": passwd, "group": group} {
		file := filepath.Join(l.dir, name)
		l.must(os.WriteFile(file, []byte(text), 0o644))
		l.must(unix.Mount(file, "/etc/"+name, "", unix.MS_BIND, ""))
	}
	return s
}

// up starts the node as the given user, or as root if as is nil, and issues every user a member
// token.
func (s *sharedMachine) up(as *person) {
	l := s.lab
	l.t.Helper()
	s.wrapper, s.Env = []string{"env", "-C", l.dir}, []string{"PATH=/usr/bin:/bin"}
	l.must(os.Mkdir(s.Dir, 0o700))
	if as != nil {
		id := int(as.as.Uid)
		l.must(os.Chown(s.Dir, id, id))
		s.wrapper = append(s.wrapper, needs.Program(l.t, "setpriv", "util-linux"), "--reuid", fmt.Sprint(id), "--regid", fmt.Sprint(id), "--init-groups")
		s.Env = append(s.Env, as.env...)
	}
	s.start("up", "--accounts", "person", "--sim-gpus", "5", "--cpu-slots", "4")
	l.t.Cleanup(l.end)
	s.waitLed()
	if as != nil {
		s.must("cluster", "accounts", "--allow-shared")
	}
	for name, u := range s.people {
		if u != as {
			u.env = append(u.env, "CVLAB_SERVER_URL=http://"+s.HTTP, "CVLAB_TOKEN="+l.tokenOf(name))
		}
	}
}

// must runs a command that must succeed.
func (u *person) must(args ...string) string {
	u.t.Helper()
	out, errs, code := u.cvlab(args...)
	if code != 0 {
		u.t.Fatalf("cvlab %v: exit code %d\n%s%s", args, code, out, errs)
	}
	return out
}

// squashRoot moves the home directories to a file system that denies root access to them, like NFS
// with root_squash.
func (s *sharedMachine) squashRoot() {
	l := s.lab
	l.t.Helper()
	behind := s.homes + ".server"
	l.must(os.Rename(s.homes, behind))
	l.must(os.Mkdir(s.homes, 0o755))
	root, err := fs.NewLoopbackRoot(behind)
	l.must(err)
	top := &squashed{root.(*fs.LoopbackNode)}
	top.RootData.RootNode = top
	// Without timeouts the kernel caches no names, so each path is looked up with the caller's
	// credentials.
	server, err := fs.Mount(s.homes, top, &fs.Options{
		DirectMountStrict: true, AllowOther: true, Options: []string{"default_permissions"},
	})
	if err != nil {
		needs.Missing(l.t, "no FUSE file system can be mounted here: %v", err)
	}
	l.t.Cleanup(func() { l.must(server.Unmount()) })
}

// squashed is a file or directory of the root-squashing file system.
type squashed struct{ *fs.LoopbackNode }

// WrapChild implements fs.NodeWrapChilder.
func (*squashed) WrapChild(_ context.Context, child fs.InodeEmbedder) fs.InodeEmbedder {
	return &squashed{child.(*fs.LoopbackNode)}
}

// Lookup implements fs.NodeLookuper.
func (n *squashed) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if caller, _ := fuse.FromContext(ctx); caller.Uid == 0 && !n.IsRoot() {
		return nil, syscall.EACCES
	}
	return n.LoopbackNode.Lookup(ctx, name, out)
}
