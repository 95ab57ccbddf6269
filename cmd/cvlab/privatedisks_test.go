//go:build full

package main

import (
	"context"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// privateDisks is a lab whose machines share no disk. Each node has its own mount and PID
// namespaces, in which it sees only its own data directory, and not the submitter's projects.
// Killing a node ends all processes of its machine.
type privateDisks struct {
	*lab
	projects string // visible only to the test and its client commands
	// local is a directory whose content differs between the machines, like a home directory on a
	// local disk. The test reaches it through localOf.
	local  string
	hidden string
	// ordinary is the user ID of the nodes, or 0 for root.
	ordinary int
}

// diskOptions describes the machines of a privateDisks.
type diskOptions struct {
	// samePath puts all data directories at one path, as in most labs.
	samePath bool
	// ordinary runs the nodes as an unprivileged user, who owns the local directories.
	ordinary bool
	// noMounts denies root nodes the capability to mount, as a container does.
	noMounts bool
	// closed puts the data directories below one that only root can enter.
	closed bool
	env    []string
	args   []string
	// argsOf holds further arguments by machine name.
	argsOf map[string][]string
}

// ordinaryID is the user and group ID of unprivileged nodes. It needs no account.
const ordinaryID = 30100

// newPrivateDisks starts three machines whose nodes run as root.
func newPrivateDisks(t *testing.T, samePath bool, env []string, args ...string) privateDisks {
	t.Helper()
	return newPrivateDisksWith(t, diskOptions{samePath: samePath, env: env, args: args})
}

// newPrivateDisksWith starts three machines. Runs have their users' own IDs only if m1, which
// founds the cluster, has "--accounts person" in o.argsOf.
func newPrivateDisksWith(t testing.TB, o diskOptions) privateDisks {
	t.Helper()
	needs.Root(t)
	unshare := needs.Program(t, "unshare", "util-linux")
	root := t.TempDir()
	hidden, disk := filepath.Join(root, "hidden"), filepath.Join(root, "disk")
	l := &lab{t: t, dir: filepath.Join(root, "lab"), witness: filepath.Join(root, "witness"), env: o.env}
	p := privateDisks{lab: l, projects: filepath.Join(hidden, "projects"), local: filepath.Join(root, "local"), hidden: hidden}
	for _, dir := range []string{l.dir, l.witness, p.projects, p.local, disk} {
		l.must(os.MkdirAll(dir, 0o755))
	}
	// Other accounts need the binary, the test's directory and the witness.
	l.must(os.Chmod(filepath.Dir(testProgram.path), 0o755))
	l.must(os.Chmod(filepath.Dir(root), 0o755))
	l.must(os.Chmod(l.witness, 0o777))
	if o.ordinary {
		p.ordinary = ordinaryID
		l.env = append(slices.Clone(l.env), "HOME="+p.local, "PATH=/usr/local/bin:/usr/bin:/bin")
	}
	t.Cleanup(l.end)
	// The shell stays as PID 1 to reap orphans.
	enter := `real=$1 disk=$2 data=$3 hidden=$4 local=$5; shift 5
		mount -t tmpfs -o mode=755 disk "$disk" && mkdir -p "$data" && mount --bind "$real" "$data" &&
		mount --bind "$real.local" "$local" && mount -t tmpfs hidden "$hidden" && cd / && "$@"; exit`
	if o.closed {
		enter = strings.Replace(enter, "mode=755", "mode=700", 1)
	}
	for i := 1; i <= 3; i++ {
		name := "m" + strconv.Itoa(i)
		data := filepath.Join(disk, name, "cvlab")
		if o.samePath {
			data = filepath.Join(disk, "cvlab")
		}
		m := l.machine(name, slices.Concat([]string{"--data", data}, o.args, o.argsOf[name])...)
		m.Dir = filepath.Join(hidden, name)
		m.wrapper = slices.Concat([]string{unshare, "--mount", "--pid", "--mount-proc", "--kill-child", "sh", "-c", enter, "sh", m.Dir, disk, data, hidden, p.local}, p.asNodeUser())
		if o.noMounts {
			m.wrapper = append(m.wrapper, needs.Program(t, "setpriv", "util-linux"), "--bounding-set=-sys_admin", "--inh-caps=-sys_admin")
		}
		l.must(os.Mkdir(m.Dir, 0o700))
		l.must(os.Mkdir(p.localOf(m), 0o755))
		p.own(m.Dir)
		p.own(p.localOf(m))
		if i == 1 {
			m.start("up")
		} else {
			file := filepath.Join(l.dir, name+".token")
			l.must(os.WriteFile(file, []byte(l.joinToken(1, time.Hour)), 0o600))
			p.own(file)
			m.start("join", l.machines[0].Mesh, "--token-file", file)
		}
		m.waitLed()
	}
	l.waitVoters(3)
	return p
}

// localOf returns the directory that m sees at p.local.
func (p privateDisks) localOf(m *machine) string { return m.Dir + ".local" }

// own transfers path and everything below it to the nodes' user.
func (p privateDisks) own(path string) {
	p.t.Helper()
	p.must(filepath.WalkDir(path, func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Lchown(name, p.ordinary, p.ordinary)
	}))
}

// asNodeUser returns the prefix of a command that runs as the nodes' user.
func (p privateDisks) asNodeUser() []string {
	if p.ordinary == 0 {
		return nil
	}
	id := strconv.Itoa(p.ordinary)
	return []string{needs.Program(p.t, "setpriv", "util-linux"), "--reuid", id, "--regid", id, "--clear-groups"}
}

// shellOn runs a script on a running machine, as the nodes' user and in p.local. In it, cvlab is
// the client of that machine's node; set CVLAB_TOKEN in env to be another user.
func (p privateDisks) shellOn(m *machine, script string, env ...string) (output string, err error) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), 5*time.Minute)
	defer cancel()
	ns := "/proc/" + strconv.Itoa(m.Daemon().Process.Pid) + "/ns/"
	args := slices.Concat([]string{"--mount=" + ns + "mnt", "--pid=" + ns + "pid_for_children"}, p.asNodeUser(), []string{"sh", "-ec", `cd "$HOME"; ` + script})
	cmd := exec.CommandContext(ctx, needs.Program(p.t, "nsenter", "util-linux"), args...)
	cmd.Env = slices.Concat(processes.Environment(), []string{
		"HOME=" + p.local, "CVLAB_DATA_DIR=" + m.args[1], "PATH=" + filepath.Dir(testProgram.path) + ":/usr/local/bin:/usr/bin:/bin",
	}, env)
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// mustOn is shellOn for a script that has to succeed.
func (p privateDisks) mustOn(m *machine, script string, env ...string) string {
	p.t.Helper()
	out, err := p.shellOn(m, script, env...)
	if err != nil {
		p.t.Fatalf("%s on %s: %v\n%s", script, m.Name, err, out)
	}
	return out
}

// wipe kills a machine with everything that runs on it, and erases its disks.
func (p privateDisks) wipe(m *machine) {
	p.t.Helper()
	m.kill()
	// The kernel ends the other processes of the namespace asynchronously.
	p.eventually(30*time.Second, m.Name+"'s disk to be erased", func() bool { return os.RemoveAll(m.Dir) == nil && os.RemoveAll(p.localOf(m)) == nil })
}

// The script finds its best file by the absolute path that it recorded on another machine.
func TestAScriptResumesWithoutASharedDisk(t *testing.T) {
	t.Parallel()
	l := newPrivateDisks(t, false, nil, "--cpu-slots", "1")
	first := l.machines[0]
	second := l.machines[1]
	third := l.machines[2]
	first.must("machine", "drain", second.Name)
	first.must("machine", "drain", third.Name)
	id := l.submit(first, api.AddRequest{Device: "cpu", Command: []string{"sh", "-c", `
		[ -e out/last ] || { mkdir out; echo "weights of $CVLAB_NODE" >out/best; realpath out/best >out/last; }
		echo "$CVLAB_NODE" >>"$0/$CVLAB_EXPERIMENT"
		until [ -e "$0/go" ]; do sleep 0.1; done
		cat "$(cat out/last)"; [ "$(realpath out/best)" = "$(cat out/last)" ]`, l.witness}})
	l.eventually(time.Minute, "the first attempt", func() bool { return len(l.witnessed(id)) == 1 })
	first.must("machine", "resume", second.Name)
	first.must("machine", "drain", first.Name, "--now", "--yes")
	l.eventually(time.Minute, "the second attempt", func() bool { return len(l.witnessed(id)) == 2 })
	l.wipe(first)
	l.letGo()
	l.waitStatus(second, id, fsm.Completed)
	if out := second.must("logs", word(id)); !strings.Contains(out, "weights of m1") || l.witnessed(id)[1] != second.Name {
		t.Errorf("attempts ran on %v, and the last printed %q", l.witnessed(id), out)
	}
}
