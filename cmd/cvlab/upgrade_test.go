//go:build full

package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// unitOf simulates systemd on one machine: it restarts the node from the machine's own binary
// whenever it exits, and provides a matching fake systemctl.
type unitOf struct {
	m       *machine
	dir     string
	program string

	mu     sync.Mutex
	runs   *exec.Cmd
	starts int
}

// installed puts the machine's manually started node under a simulated systemd.
func (m *machine) installed() *unitOf {
	m.lab.t.Helper()
	m.kill()
	u := &unitOf{m: m, dir: filepath.Join(m.lab.dir, m.Name+"-service")}
	u.program = filepath.Join(u.dir, "cvlab")
	m.lab.must(os.MkdirAll(filepath.Join(u.dir, "bin"), 0o755))
	program, err := os.ReadFile(testProgram.path)
	m.lab.must(err)
	m.lab.must(os.WriteFile(u.program, program, 0o755))
	script := fmt.Sprintf("#!/bin/sh\ncase \"$*\" in\nshow*) echo MainPID=$(cat %[1]s/pid); echo KillMode=process;;\nrestart*) echo restart > %[1]s/wishes;;\n*) exit 1;;\nesac\n", u.dir)
	m.lab.must(os.WriteFile(filepath.Join(u.dir, "bin", "systemctl"), []byte(script), 0o755))
	pipe := filepath.Join(u.dir, "wishes")
	m.lab.must(syscall.Mkfifo(pipe, 0o600))
	wishes, err := os.OpenFile(pipe, os.O_RDWR, 0)
	m.lab.must(err)
	ctx, end := context.WithCancel(context.Background())
	var both sync.WaitGroup
	both.Go(func() { u.run(ctx) })
	both.Go(func() {
		for in := bufio.NewScanner(wishes); in.Scan(); {
			u.signal(syscall.SIGTERM)
		}
	})
	m.lab.t.Cleanup(func() { end(); wishes.Close(); both.Wait() })
	return u
}

func (u *unitOf) run(ctx context.Context) {
	log, err := os.OpenFile(u.m.Dir+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		u.m.lab.t.Error(err)
		return
	}
	defer log.Close()
	for ctx.Err() == nil {
		args := append([]string{"up", "--data", u.m.Dir, "--name", u.m.Name, "--http", u.m.HTTP, "--mesh", u.m.Mesh, "--gossip", u.m.Gossip}, u.m.args...)
		cmd := exec.CommandContext(ctx, u.program, args...)
		cmd.Env = append(processes.Environment(), "INVOCATION_ID=test", "PATH="+filepath.Join(u.dir, "bin")+":"+os.Getenv("PATH"), "CVLAB_TEST_UPGRADE=40s")
		cmd.Stdout, cmd.Stderr = log, log
		u.mu.Lock()
		if err = cmd.Start(); err == nil {
			u.runs = cmd
			u.starts++
			err = os.WriteFile(filepath.Join(u.dir, "pid"), []byte(fmt.Sprint(cmd.Process.Pid)), 0o644)
		}
		u.mu.Unlock()
		// A child that another test forked while the binary was being written briefly holds it
		// open.
		if err != nil && !errors.Is(err, syscall.ETXTBSY) && ctx.Err() == nil {
			u.m.lab.t.Error(err)
			return
		}
		_ = cmd.Wait()
		select {
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond): // like the unit's RestartSec
		}
	}
}

// signal sends a signal to the node, unless it has just exited.
func (u *unitOf) signal(s os.Signal) {
	u.mu.Lock()
	defer u.mu.Unlock()
	_ = u.runs.Process.Signal(s)
}

func (u *unitOf) started() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.starts
}

// programFile writes a file to pass to upgrade as a binary.
func (l *lab) programFile(name string, content []byte) string {
	l.t.Helper()
	path := filepath.Join(l.dir, name)
	l.must(os.WriteFile(path, content, 0o755))
	return path
}

// Three machines are upgraded while each runs a job. Invalid files change nothing, a binary that
// fails to run is rolled back, and a good one is installed everywhere, on the leader last.
func TestUpgrade(t *testing.T) {
	needs.Machine(t)
	t.Parallel()
	l := newLab(t, 3, "--cpu-slots", "1")
	next := filepath.Join(l.dir, "next")
	build := exec.Command("go", "build", noDebugInfo, "-tags", "trial", "-o", next, ".")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the next program: %v\n%s", err, out)
	}
	asked := l.machines[0]
	var jobs []uint64
	for _, m := range l.machines {
		jobs = append(jobs, l.submit(asked, api.AddRequest{Command: l.job("6000", 0), Device: m.Name}))
	}
	said := map[uint64]string{}
	for _, id := range jobs {
		l.eventually(30*time.Second, "all to run", func() bool { said[id] = strings.Join(l.witnessed(id), " "); return said[id] != "" })
	}

	// The nodes were started manually, so upgrade prints instructions.
	out := asked.must("upgrade", next)
	if n := strings.Count(out, "install -m 755 "); n != 3 {
		t.Errorf("%d of 3 machines say what to type:\n%s", n, out)
	}

	units := map[string]*unitOf{}
	for _, m := range l.machines {
		units[m.Name] = m.installed()
		m.waitLed()
	}
	l.waitWhole(asked)
	starts := func() (n int) {
		for _, u := range units {
			n += u.started()
		}
		return n
	}
	good, err := os.ReadFile(next)
	l.must(err)
	foreign := bytes.Clone(good[:1<<20])
	// e_machine in the ELF header.
	binary.LittleEndian.PutUint16(foreign[18:], map[string]uint16{"amd64": 183, "arm64": 62}[runtime.GOARCH])
	version := fmt.Sprintf(`{"version":"v9","platform":"%s/%s","oldest":%%d,"newest":%%d}`, runtime.GOOS, runtime.GOARCH)
	script := "#!/bin/sh\n[ \"$1\" = version ] && echo '" + version + "' && exit\nexit 1\n"
	for _, c := range []struct {
		name, want string
		content    []byte
	}{
		{"text", "not a cvlab binary that runs on this machine", []byte("not a program\n")},
		{"nothing", "not a cvlab binary that runs on this machine", nil},
		{"truncated", "the binary is incomplete", good[:1<<20]},
		{"foreign", "the binary is for linux/", foreign},
		{"another-program", "not a cvlab binary that runs on this machine", []byte("#!/bin/sh\necho 1.0\n")},
		{"too-new", "state versions 98 to 99", fmt.Appendf(nil, script, 98, 99)},
	} {
		if _, errs, code := asked.cvlab("upgrade", l.programFile(c.name, c.content)); code != exitFailed || !strings.Contains(errs, c.want) || !strings.Contains(errs, "no machine was upgraded") {
			t.Errorf("%s: exit code %d, said %q", c.name, code, errs)
		}
	}
	if out := asked.must("upgrade", next, "--dry-run"); strings.Count(out, "replace and restart") != 3 || strings.Count(out, "last, because it is the leader") != 1 {
		t.Errorf("the dry run says:\n%s", out)
	}
	// One machine is down. Restarting another one would lose the quorum.
	units["m3"].signal(syscall.SIGSTOP)
	l.eventually(60*time.Second, "m3 to be missed", func() bool {
		s, err := asked.client().Cluster(t.Context())
		return err == nil && s.Leader != nil && s.Tolerates == 0
	})
	if _, errs, code := asked.cvlab("upgrade", next); code != exitFailed || !strings.Contains(errs, "a voter is offline") {
		t.Errorf("with a machine away: exit code %d, said %q", code, errs)
	}
	units["m3"].signal(syscall.SIGCONT)
	l.waitWhole(asked)
	if n := starts(); n != 3 {
		t.Fatalf("nodes were started %d times, want 3: something was replaced", n)
	}

	// This binary identifies itself as cvlab, but exits immediately when run as a node.
	broken := l.programFile("broken", fmt.Appendf(nil, script, fsm.Floor, fsm.Newest))
	var errs string
	var code int
	// A probe that began while m3 was stopped may still report it as offline.
	l.eventually(5*time.Minute, "the upgrade to begin", func() bool {
		_, errs, code = asked.cvlabWithin(5*time.Minute, "upgrade", broken)
		return !strings.Contains(errs, "a voter is offline")
	})
	if code != exitFailed || !strings.Contains(errs, "rolled back to the previous binary") || !strings.Contains(errs, "Not yet upgraded") {
		t.Fatalf("a program that does not run: exit code %d, said %q", code, errs)
	}
	touched := 0
	for name, u := range units {
		if u.started() > 1 {
			touched++
		}
		if now, err := os.ReadFile(u.program); err != nil || !bytes.Equal(now, must(os.ReadFile(testProgram.path))) {
			t.Errorf("%s does not have its old program (%v)", name, err)
		}
	}
	if touched != 1 {
		t.Errorf("%d machines were started again, want only the first", touched)
	}
	l.waitWhole(asked)

	before, err := asked.client().Cluster(t.Context())
	l.must(err)
	out, errs, code = asked.cvlabWithin(5*time.Minute, "upgrade", next)
	if code != 0 {
		t.Fatalf("upgrade: exit code %d\n%s%s", code, out, errs)
	}
	order := regexp.MustCompile(`(?m)^(m\d) now runs \S*\+trial`).FindAllStringSubmatch(out, -1)
	if len(order) != 3 {
		t.Fatalf("upgraded %v, want all three:\n%s", order, out)
	}
	after, err := asked.client().Cluster(t.Context())
	l.must(err)
	if after.Term == before.Term+1 && order[2][1] != before.Leader.Name {
		t.Errorf("%s led and was not the last: %v", before.Leader.Name, order)
	}
	for _, n := range after.Nodes {
		if !strings.HasSuffix(n.Version, "+trial") {
			t.Errorf("%s is shown with version %s", n.Name, n.Version)
		}
	}
	log, err := client.Get[api.Audit](t.Context(), asked.client(), "/api/audit", nil)
	l.must(err)
	told := 0
	for _, line := range log.Entries {
		if line.What == "upgrade" && strings.Contains(line.Sentence, "+trial") {
			told++
		}
	}
	if told != 3 {
		t.Errorf("the list of who did what has %d upgrades to it, want 3", told)
	}
	before3 := starts()
	if out := asked.must("upgrade", next); strings.Contains(out, " runs ") || starts() != before3 {
		t.Errorf("the same again was not left alone:\n%s", out)
	}

	now := map[uint64]string{}
	for _, id := range jobs {
		now[id] = strings.Join(l.witnessed(id), " ")
	}
	if d := cmp.Diff(said, now); d != "" {
		t.Errorf("experiments were disturbed:\n%s", d)
	}
	l.letGo()
	for _, id := range jobs {
		if d := l.waitStatus(asked, id, fsm.Completed); len(d.Attempts) != 1 {
			t.Errorf("experiment %d has %d attempts, want 1", id, len(d.Attempts))
		}
	}
}

func must[T any](v T, _ error) T { return v }

// waitWhole waits until the cluster tolerates the failure of any one machine.
func (l *lab) waitWhole(m *machine) {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), time.Minute)
	defer cancel()
	err := until(ctx, "the cluster to be whole", func() bool {
		s, err := m.client().Cluster(ctx)
		return err == nil && s.Leader != nil && s.Tolerates == 1
	})
	if err != nil {
		out, errs, _ := m.cvlab("cluster")
		l.t.Fatalf("%v; %s says:\n%s%s", err, m.Name, out, errs)
	}
}
