//go:build full

package executor

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// someone returns an account that does not exist on this machine.
func someone() *account.Account {
	return &account.Account{UID: 2_100_000_001, GID: 2_100_000_002, Groups: []uint32{2_100_000_003}, Umask: 0o027}
}

// homeOf creates a directory that only its owner can access, below directories that all users can
// traverse.
func homeOf(t *testing.T, a *account.Account) string {
	t.Helper()
	home, err := os.MkdirTemp("", "home")
	if err == nil {
		err = os.Chown(home, int(a.UID), int(a.GID))
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(home) })
	return home
}

func TestJobsHaveTheRightsOfTheirAccount(t *testing.T) {
	needs.Root(t)
	a := someone()
	b := newBench(t)
	j := b.job("1-1", "sh", "-c", `
		id -u; id -g; id -G; umask
		grep -E '^(Cap|NoNewPrivs)' /proc/self/status
		touch made
		echo again >>/dev/stderr
		kill -0 $PPID && echo "signals its supervisor"
		cat /proc/$PPID/environ && echo "reads its supervisor"
		ls "$ATTEMPT" && echo "lists its records"
		cat "$ATTEMPT/attempt.json" && echo "reads its record"
		true`)
	j.Account = a
	j.Dir = homeOf(t, a)
	j.Env = append(j.Env, "ATTEMPT="+b.dir(j.Token))
	b.start(j)
	if e := b.wait(j.Token); e.Reason != supervisor.ReasonExited || e.Code != 0 {
		t.Errorf("it ended with %+v", e)
	}
	log := b.log(j.Token)
	want := "2100000001\n2100000002\n2100000002 2100000003\n0027\n"
	for _, set := range []string{"Inh", "Prm", "Eff", "Bnd", "Amb"} {
		want += "Cap" + set + ":\t0000000000000000\n"
	}
	if want += "NoNewPrivs:\t1\nagain\n"; !strings.HasPrefix(log, want) {
		t.Errorf("got\n%s\nwant first\n%s", log, want)
	}
	for _, bad := range []string{"signals its", "lists its", "reads its"} {
		if strings.Contains(log, bad) {
			t.Errorf("a job %s…:\n%s", bad, log)
		}
	}
	info, err := os.Stat(filepath.Join(j.Dir, "made"))
	if err != nil {
		t.Fatal(err)
	}
	if made := info.Sys().(*syscall.Stat_t); made.Uid != a.UID || made.Gid != a.GID || info.Mode().Perm() != 0o640 {
		t.Errorf("its file has %d:%d and mode %s", made.Uid, made.Gid, info.Mode())
	}
}

// Each escape is first shown to work for a job that runs as root, so a failure is due to the
// account and not to a mistake in the script.
func TestJobsCannotGainRightsOrLeave(t *testing.T) {
	needs.Root(t)
	needs.Program(t, "nsenter", "util-linux")
	a := someone()
	b := newBench(t)
	home := homeOf(t, a)
	id, err := os.ReadFile(needs.Program(t, "id", "coreutils"))
	setuid := filepath.Join(home, "id")
	if err = errors.Join(err, os.WriteFile(setuid, id, 0o755), os.Chmod(setuid, 0o755|os.ModeSetuid)); err != nil {
		t.Fatal(err)
	}
	// The script modifies nothing. Opening a process's memory requires the same permission as
	// tracing it.
	const script = `exec 2>/dev/null
		until [ -e "$0" ]; do sleep 0.01; done
		[ "$(./id -u)" = 0 ] && echo setuid
		true <>/proc/$PPID/mem && echo trace
		kill -0 $PPID && echo signal-supervisor
		kill -0 $1 && echo signal-daemon
		nsenter --target $PPID --mount true && echo nsenter
		if [ -L "$0" ]; then
			[ -w "$0/cgroup.procs" ] && echo change-cgroup
			[ -w "$0/../cgroup.procs" ] && echo leave-cgroup
		fi
		echo end`
	// Setuid has no effect on a file system mounted nosuid, or under oldkernel's filter.
	allowed := ""
	direct := exec.Command(setuid, "-u")
	direct.SysProcAttr = &syscall.SysProcAttr{Credential: a.Credential()}
	if out, err := direct.Output(); err != nil {
		t.Fatal(err)
	} else if string(out) == "0\n" {
		allowed = "setuid "
	}
	gains := *a
	gains.MayGain = true
	for i, c := range []struct {
		name           string
		as             *account.Account
		want, inCgroup string
	}{
		{"root", nil, "setuid trace signal-supervisor signal-daemon nsenter ", "change-cgroup leave-cgroup "},
		{"a person who may use setuid programs", &gains, allowed, ""},
		{"a person", a, "", ""},
	} {
		told := filepath.Join(home, fmt.Sprint("cgroup", i))
		j := b.job(fmt.Sprint("1-", i+1), "sh", "-c", script, told, fmt.Sprint(os.Getpid()))
		j.Account = c.as
		j.Dir = home
		b.start(j)
		if group := b.life(j.Token).Cgroup; group != "" {
			c.want += c.inCgroup
			err = os.Symlink(group, told)
		} else {
			err = os.WriteFile(told, nil, 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
		b.wait(j.Token)
		if got := strings.Join(strings.Fields(b.log(j.Token)), " "); got != c.want+"end" {
			t.Errorf("the job of %s can: %q, want %q", c.name, got, c.want+"end")
		}
	}
}

// A supervisor without the capabilities that bypass file permissions simulates root on a file
// server that does not trust it.
func TestProgramInAHomeThatIsClosedToRoot(t *testing.T) {
	needs.Root(t)
	setpriv := needs.Program(t, "setpriv", "util-linux")
	a := someone()
	home := homeOf(t, a)
	tool := filepath.Join(home, "bin", "tool")
	if err := a.Do(func() {
		if err := os.Mkdir(filepath.Dir(tool), 0o700); err != nil {
			t.Error(err)
		}
		if err := os.WriteFile(tool, []byte("#!/bin/sh\npwd\n"), 0o700); err != nil {
			t.Error(err)
		}
	}); err != nil {
		t.Fatal(err)
	}
	o := testOptions(t, filepath.Join(t.TempDir(), "attempts"))
	o.Supervisor = append([]string{setpriv, "--bounding-set", "-dac_override,-dac_read_search"}, o.Supervisor...)
	b := openBench(t, o)
	for i, argv := range [][]string{{"tool"}, {"bin/tool"}, {tool}} {
		j := b.job(fmt.Sprintf("1-%d", i+1), argv...)
		j.Account = a
		j.Dir = home
		j.Env = []string{"PATH=" + filepath.Dir(tool) + ":/usr/bin:/bin"}
		b.start(j)
		if e := b.wait(j.Token); e.Code != 0 || b.log(j.Token) != home+"\n" {
			t.Errorf("%s: %+v, %q", argv[0], e, b.log(j.Token))
		}
	}
	root := b.job("1-4", "tool") // control: as root, the same job must fail
	root.Dir = home
	root.Env = []string{"PATH=" + filepath.Dir(tool)}
	b.start(root)
	if e := b.wait(root.Token); e.Reason != supervisor.ReasonStartFailed {
		t.Errorf("root reads the home, the test is no test: %+v", e)
	}
}

// All processes of a job are found, frozen and killed, whatever its account.
func TestStoppingAnotherAccountsProcesses(t *testing.T) {
	needs.Root(t)
	a := someone()
	b := newBench(t)
	program := filepath.Join(homeOf(t, a), "program")
	// Others cannot access the test's own directory.
	if err := unix.Link(os.Args[0], program); err != nil {
		text, err := os.ReadFile(os.Args[0])
		if err == nil {
			err = os.WriteFile(program, text, 0o755)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	j := b.job("1-1", program, "play", "stubborn", "4")
	j.Account = a
	j.Dir = "/"
	j.Grace = 1
	b.start(j)
	b.untilLog(j.Token, "ready")
	if err := b.Freeze(t.Context(), j.Token, "for the test"); err != nil {
		t.Fatal(err)
	}
	until(t, "all to stand still", func() bool {
		s, err := b.Standing(t.Context(), j.Token)
		return err == nil && s.Frozen
	})
	if err := b.Stop(t.Context(), j.Token, "for the test"); err != nil {
		t.Fatal(err)
	}
	if e := b.wait(j.Token); e.Reason != supervisor.ReasonStopped {
		t.Errorf("it ended with %+v", e)
	}
	if left := b.living(); len(left) > 0 {
		t.Errorf("processes %v go on", left)
	}
}

func TestNobodyRunsAsRoot(t *testing.T) {
	b := newBench(t)
	for _, a := range []*account.Account{{}, {UID: 1000}, {GID: 1000}} {
		j := b.job("1-1", "true")
		j.Account = a
		if err := b.Prepare(t.Context(), j); err == nil {
			t.Errorf("a record for user %d, group %d was written", a.UID, a.GID)
		}
	}
}
