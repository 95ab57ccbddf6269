package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/lib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// privateDisks is a lab whose machines share no disk. Each node has its own mount and PID
// namespaces, in which it sees only its own data directory, and not the submitter's projects.
// Killing a node ends all processes of its machine.
type privateDisks struct {
	*lab
	projects string // visible only to the test and its client commands
}

// newPrivateDisks starts three machines. If samePath is set, all use the same path for their data
// directories, as they do in most labs.
func newPrivateDisks(t *testing.T, samePath bool, env []string, args ...string) privateDisks {
	t.Helper()
	needs.Root(t)
	unshare := needs.Program(t, "unshare", "util-linux")
	root := t.TempDir()
	hidden, disk := filepath.Join(root, "hidden"), filepath.Join(root, "disk")
	l := &lab{t: t, dir: filepath.Join(root, "lab"), witness: filepath.Join(root, "witness"), env: env}
	p := privateDisks{lab: l, projects: filepath.Join(hidden, "projects")}
	for _, dir := range []string{l.dir, l.witness, p.projects, disk} {
		l.must(os.MkdirAll(dir, 0o755))
	}
	t.Cleanup(l.end)
	// The shell stays as PID 1 to reap orphans.
	const enter = `real=$1 disk=$2 data=$3 hidden=$4; shift 4
		mount -t tmpfs disk "$disk" && mkdir -p "$data" && mount --bind "$real" "$data" &&
		mount -t tmpfs hidden "$hidden" && "$@"; exit`
	for i := 1; i <= 3; i++ {
		name := "m" + strconv.Itoa(i)
		data := filepath.Join(disk, name, "cvlab")
		if samePath {
			data = filepath.Join(disk, "cvlab")
		}
		m := l.machine(name, append([]string{"--data", data}, args...)...)
		m.dir = filepath.Join(hidden, name)
		m.wrapper = []string{unshare, "--mount", "--pid", "--mount-proc", "--kill-child", "sh", "-c", enter, "sh", m.dir, disk, data, hidden}
		if i == 1 {
			m.start("up")
			m.waitLed()
		} else {
			m.join(l.machines[0], l.joinToken(1, time.Hour))
		}
	}
	l.waitVoters(3)
	return p
}

// wipe kills a machine with everything that runs on it, and erases its disk.
func (p privateDisks) wipe(m *machine) {
	p.t.Helper()
	m.kill()
	// The kernel ends the other processes of the namespace asynchronously.
	p.eventually(30*time.Second, m.name+"'s disk to be erased", func() bool { return os.RemoveAll(m.dir) == nil })
}

// The script finds its best file by the absolute path that it recorded on another machine.
func TestAScriptResumesWithoutASharedDisk(t *testing.T) {
	t.Parallel()
	l := newPrivateDisks(t, false, nil, "--cpu-slots", "1")
	first, second, third := l.machines[0], l.machines[1], l.machines[2]
	first.must("drain", second.name)
	first.must("drain", third.name)
	id := l.submit(first, api.AddRequest{Device: "cpu", Command: []string{"sh", "-c", `
		[ -e out/last ] || { mkdir out; echo "weights of $CVLAB_NODE" >out/best; realpath out/best >out/last; }
		echo "$CVLAB_NODE" >>"$0/$CVLAB_EXPERIMENT"
		until [ -e "$0/go" ]; do sleep 0.1; done
		cat "$(cat out/last)"; [ "$(realpath out/best)" = "$(cat out/last)" ]`, l.witness}})
	l.eventually(time.Minute, "the first attempt", func() bool { return len(l.witnessed(id)) == 1 })
	first.must("resume", second.name)
	first.must("drain", first.name, "--now", "--yes")
	l.eventually(time.Minute, "the second attempt", func() bool { return len(l.witnessed(id)) == 2 })
	l.wipe(first)
	l.letGo()
	l.waitStatus(second, id, fsm.Completed)
	if out := second.must("logs", word(id)); !strings.Contains(out, "weights of m1") || l.witnessed(id)[1] != second.name {
		t.Errorf("attempts ran on %v, and the last printed %q", l.witnessed(id), out)
	}
}
