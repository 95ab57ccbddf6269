//go:build full

package main

import (
	"bytes"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/node/datadir"
)

// below gives the processes that name the directory in their command line, their environment or as where they work.
func below(dir string) []string {
	var found []string
	processes, _ := filepath.Glob("/proc/[0-9]*")
	for _, p := range processes {
		line, _ := os.ReadFile(p + "/cmdline")
		env, _ := os.ReadFile(p + "/environ")
		cwd, _ := os.Readlink(p + "/cwd")
		if bytes.Contains(line, []byte(dir)) || bytes.Contains(env, []byte("="+dir)) || strings.HasPrefix(cwd, dir) {
			found = append(found, p+" "+strings.ReplaceAll(string(line), "\x00", " "))
		}
	}
	return found
}

// nothingLeft waits until no process of the cluster is left, and wants its directory gone.
func nothingLeft(t *testing.T, tmp string) {
	t.Helper()
	l := &lab{t: t}
	l.eventually(10*time.Second, "all processes to be gone", func() bool { return len(below(tmp+"/cvlab-dev-")) == 0 })
	if left, _ := filepath.Glob(tmp + "/cvlab-dev-*"); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func TestDevOnce(t *testing.T) {
	t.Parallel()
	tmp := t.TempDir()
	u := newPerson(t, "TMPDIR="+tmp)
	out, errs, code := u.cvlab("dev", "--once", "--machines", "1", "--gpus", "3")
	if code != 0 {
		t.Fatalf("exit code %d\n%s%s", code, out, errs)
	}
	at := strings.Index(out, "ACCURACY")
	if at < 0 || strings.Count(out[at:], "completed") != 6 || strings.Count(out[at:], "← best") != 1 || strings.Contains(out[at:], "  -  ") {
		t.Errorf("no table of six results with the best marked:\n%s", out)
	}
	nothingLeft(t, tmp)
}

// Ctrl-C in the middle leaves nothing, and is no success when --once has promised one.
func TestDevInterrupted(t *testing.T) {
	t.Parallel()
	// Who starts the tests with nohup has them ignore hang-ups, and a program would inherit that. One that is caught is not inherited.
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, syscall.SIGHUP)
	t.Cleanup(func() { signal.Stop(caught) })
	for _, c := range []struct {
		name string
		args []string
		sig  syscall.Signal
		code int
	}{
		{"ctrl-c", say("dev --machines 1 --gpus 2"), syscall.SIGINT, 0},
		{"once", say("dev --once --machines 2 --gpus 1"), syscall.SIGINT, 130},
		{"hang-up", say("dev --once --machines 1 --gpus 1"), syscall.SIGHUP, 129},
	} {
		t.Run(c.name, func(t *testing.T) {
			tmp := t.TempDir()
			cmd, cancel := newPerson(t, "TMPDIR="+tmp).command(c.args...)
			defer cancel()
			out, err := os.Create(filepath.Join(t.TempDir(), "out"))
			if err != nil {
				t.Fatal(err)
			}
			defer out.Close()
			cmd.Stdout, cmd.Stderr = out, out
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			said := func() string { text, _ := os.ReadFile(out.Name()); return string(text) }
			(&lab{t: t}).eventually(30*time.Second, "an experiment to run", func() bool { return strings.Contains(said(), " running on ") })
			(&lab{t: t}).eventually(10*time.Second, "node and experiment to be seen as processes", func() bool { return len(below(tmp+"/cvlab-dev-")) >= 2 })
			if err := cmd.Process.Signal(c.sig); err != nil {
				t.Fatal(err)
			}
			_ = cmd.Wait()
			if code := cmd.ProcessState.ExitCode(); code != c.code || strings.Contains(said(), "cvlab:") {
				t.Errorf("exit code %d, want %d; said\n%s", code, c.code, said())
			}
			nothingLeft(t, tmp)
		})
	}
}

// The demo outlives its first sweep and a killed node. Ctrl-C also stops that node's jobs, and the
// node itself after the user has restarted it.
func TestDevDemo(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	tmp := t.TempDir()
	u, l := newPerson(t, "TMPDIR="+tmp), &lab{t: t}
	log := filepath.Join(t.TempDir(), "out")
	released := filepath.Join(t.TempDir(), "cvlab-linux-amd64")
	l.must(os.Link(testProgram.path, released))
	start := func(args ...string) *processes.Process {
		cmd, cancel := u.command(args...)
		cmd.Path = released
		t.Cleanup(cancel)
		p, err := processes.Start(cmd, log)
		l.must(err)
		return p
	}
	// printed waits for a line of output and returns the submatch of pattern.
	printed := func(pattern string) (match string) {
		t.Helper()
		l.eventually(50*time.Second, pattern, func() bool {
			text, err := os.ReadFile(log)
			found := regexp.MustCompile(pattern).FindSubmatch(text)
			if found != nil {
				match = string(found[1])
			}
			return err == nil && found != nil
		})
		return match
	}
	demo := start("dev", "--machines", "1", "--gpus", "6")
	data := printed(`CVLAB_DATA_DIR=(\S+)\s`)
	printed(`([1-6]) running, [1-9]\d* pending`)
	u.env = append(u.env, "CVLAB_DATA_DIR="+data)
	queue, errs, _ := u.cvlab("queue", "--json", "--limit", "100")
	for _, account := range []string{"demo-search", "demo-seeds", "demo-multi-gpu"} {
		if !strings.Contains(queue, `"`+account+`"`) {
			t.Errorf("%s has no experiments:\n%s%s", account, queue, errs)
		}
	}
	l.eventually(50*time.Second, "the long run to train", func() bool {
		out, _, _ := u.cvlab("logs", "mlp_h64")
		return strings.Contains(strings.ToLower(out), "epoch")
	})

	killed, err := datadir.ReadRunning(data)
	l.must(err)
	l.must(syscall.Kill(killed.PID, syscall.SIGKILL))
	restarted := start(strings.Fields(printed(`node1 exited\. Restart it with:\n  \S+ (up .*? --sim-gpus 6) `))...)
	l.eventually(30*time.Second, "the node to restart", func() bool {
		running, err := datadir.ReadRunning(data)
		return err == nil && running.PID != killed.PID
	})
	l.must(demo.Process.Signal(syscall.SIGINT))
	<-demo.Ended
	if code := demo.ProcessState.ExitCode(); code != 0 {
		t.Errorf("exit code %d: %s", code, printed(`(?s)(.*)`))
	}
	nothingLeft(t, tmp)
	<-restarted.Ended
}
