//go:build full

package nodetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/internal/notify"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

// stallLab is a cluster whose runs stall after 2 s, with a webhook that counts the notifications.
type stallLab struct {
	*nodetest.Lab
	t    *testing.T
	dir  string // $LAB in scripts
	hook string

	mu       sync.Mutex
	notified map[uint64]int
}

// stallPrelude defines helpers for scripts. Their loops end when the test removes $LAB.
const stallPrelude = `steps() { for i in $(seq 15); do echo "Epoch $i/100"; sleep 0.1; done; }
await() { until [ -e "$LAB/$1" ]; do [ -d "$LAB" ] || exit 1; eval "$2"; sleep 0.1; done; }
`

func newStallLab(t *testing.T, nodes int) *stallLab {
	t.Helper()
	l := &stallLab{t: t, dir: t.TempDir(), notified: map[uint64]int{}}
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var c notify.Content
		if err := json.NewDecoder(r.Body).Decode(&c); err != nil {
			t.Error(err)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, e := range c.Events {
			if e.Event == string(fsm.EventStalled) {
				l.notified[e.Experiment]++
			}
		}
	}))
	t.Cleanup(hook.Close)
	l.hook = hook.URL
	l.Lab = nodetest.Start(t, nodes, func(i int, o *node.Options) {
		o.StallAfter = 2 * time.Second
		o.CPUSlots = 8
		o.NotifyAllow = netip.Addr.IsLoopback
		o.SimulatedFile = l.write(fmt.Sprintf("gpus%d.json", i), `{"gpus": [{"index": 0, "memory_total": 8589934592}]}`)
	})
	t.Cleanup(func() {
		for e := range l.Nodes[0].View().ByStatus(fsm.Running) {
			l.Nodes[0].Propose(e.User, &fsm.Cancel{Experiments: []uint64{e.ID}})
			l.Nodes[0].WaitStatus(e.ID, fsm.Cancelled)
		}
	})
	return l
}

// write creates a file in $LAB and returns its path.
func (l *stallLab) write(name, text string) string {
	l.t.Helper()
	path := filepath.Join(l.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		l.t.Fatal(err)
	}
	return path
}

// submit runs a script, on a CPU slot unless r requests GPUs.
func (l *stallLab) submit(script string, r api.AddRequest) uint64 {
	l.t.Helper()
	r.Command, r.Notify = []string{"sh", "-c", stallPrelude + script}, []string{l.hook}
	r.Env = map[string]string{"LAB": l.dir, "MODEL": "confidential"}
	if r.GPUs == nil {
		r.Device = "cpu"
	}
	added, err := l.Nodes[0].Client().Add(l.t.Context(), r)
	if err != nil {
		l.t.Fatal(err)
	}
	return added.Experiments[0].ID
}

// python returns a script that runs a program, and prints until that has called steps(). Otherwise
// a slow import would be the run's longest pause.
func (l *stallLab) python(interpreter, name, program string) string {
	const prelude = `import os, time
def steps():
    for i in range(15): print(f"Epoch {i + 1}/100"); time.sleep(0.1)
    open(os.environ["CVLAB_RUN_DIR"] + "/started", "w").close()
`
	path := l.write(name, prelude+program)
	return fmt.Sprintf("(until [ -e started ] || ! kill -0 $$; do echo starting; sleep 0.1; done) &\nexec %s %s", interpreter, path)
}

// progress waits until the last node reports a progress that satisfies a condition.
func (l *stallLab) progress(id uint64, what string, holds func(api.Progress) bool) (p api.Progress) {
	l.t.Helper()
	until(l.t, fmt.Sprintf("experiment %d %s", id, what), func(ctx context.Context) bool {
		d, err := l.Nodes[len(l.Nodes)-1].Client().Get(ctx, id)
		if err == nil && d.Status == fsm.Failed {
			l.t.Fatalf("experiment %d failed: %s\n%s", id, d.Message, l.Nodes[0].Output(id))
		}
		if err != nil || d.Progress == nil {
			return false
		}
		p = *d.Progress
		return holds(p)
	})
	return p
}

// stalled waits until an experiment is stalled without a remaining time, and that is committed.
func (l *stallLab) stalled(id uint64) *api.Stall {
	l.t.Helper()
	p := l.progress(id, "is stalled", func(p api.Progress) bool { return p.Stall != nil })
	if p.Left != nil {
		l.t.Errorf("a stalled run has %v s left", *p.Left)
	}
	until(l.t, "the report", func(context.Context) bool { return l.attempts(id)[0].StallReported != 0 })
	return p.Stall
}

// stalledAfterSteps is like stalled, but first waits until steps has printed its last line.
func (l *stallLab) stalledAfterSteps(id uint64) *api.Stall {
	l.t.Helper()
	l.progress(id, "has done its steps", func(p api.Progress) bool { return p.Epoch == 15 })
	return l.stalled(id)
}

// recordsDir returns the directory of an attempt's records.
func (l *stallLab) recordsDir(a *fsm.Attempt) string {
	on := l.Nodes[slices.IndexFunc(l.Nodes, func(m *nodetest.Node) bool { return m.ID() == a.Node })]
	return filepath.Join(on.DataDir(), "attempts", a.Token.String())
}

// stallRecord is a part of what the watcher stores about an attempt.
type stallRecord struct {
	Detector struct{ Quiet, Longest time.Duration }
	Reported bool
}

// watched returns the record of an experiment's first attempt, which is zero until it is stored.
func (l *stallLab) watched(id uint64) (r stallRecord) {
	l.t.Helper()
	attempts := l.attempts(id)
	if len(attempts) == 0 {
		return r
	}
	data, err := os.ReadFile(filepath.Join(l.recordsDir(attempts[0]), executor.StallFile))
	if err == nil {
		err = json.Unmarshal(data, &r)
	}
	if err != nil && !os.IsNotExist(err) {
		l.t.Fatal(err)
	}
	return r
}

func (l *stallLab) notifications(id uint64) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.notified[id]
}

// wantStacks waits for stacks that contain each of the texts.
func (l *stallLab) wantStacks(id uint64, attempt int, texts ...string) (s api.Stacks) {
	l.t.Helper()
	var text string
	defer func() {
		if l.t.Failed() {
			l.t.Log(text)
		}
	}()
	until(l.t, fmt.Sprintf("stacks with %q", texts), func(ctx context.Context) bool {
		var err error
		s, err = l.Nodes[len(l.Nodes)-1].Client().Stacks(ctx, id, attempt)
		text = fmt.Sprint(s.Text(time.Now()), err)
		return !slices.ContainsFunc(texts, func(want string) bool { return !strings.Contains(text, want) })
	})
	return s
}

func (l *stallLab) attempts(id uint64) []*fsm.Attempt {
	return slices.Collect(l.Nodes[0].View().Attempts(id))
}

// deadlockedLoader forks its workers while it holds a lock that they need.
const deadlockedLoader = `import threading, torch
lock = threading.Lock()
class Images(torch.utils.data.Dataset):
    def __len__(self): return 8
    def __getitem__(self, i):
        with lock: return i
def train():
    with lock: batches = iter(torch.utils.data.DataLoader(Images(), num_workers=2))
    steps()
    for batch in batches: print(batch)
train()
`

func TestDeadlockedLoaderIsReported(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newStallLab(t, 1)
	id := l.submit(l.python(needs.Python(t, "torch"), "loader.py", deadlockedLoader), api.AddRequest{})
	l.stalledAfterSteps(id)
	l.wantStacks(id, 0, "worker 0", "worker 1", `loader.py", line 10, in __getitem__`, `loader.py", line 14, in train`)
	// Notifications are collected for 10 s, in which the node samples the run many times.
	until(t, "the notification", func(context.Context) bool { return l.notifications(id) > 0 })
	if d := l.Nodes[0].WaitStatus(id, fsm.Running); d.Attempt != 1 || l.notifications(id) != 1 {
		t.Errorf("attempt %d with %d notifications, want 1 and 1", d.Attempt, l.notifications(id))
	}
}

func TestRankThatSkipsACollectiveIsReported(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newStallLab(t, 2)
	id := l.submit("export RANK=$NODE_RANK WORLD_SIZE=2 GLOO_SOCKET_IFNAME=lo\n"+l.python(needs.Python(t, "torch"), "ranks.py", `import torch, torch.distributed as dist
dist.init_process_group("gloo")
steps()
def synchronize(): dist.all_reduce(torch.ones(1))
def skip(): time.sleep(600)
skip() if dist.get_rank() else synchronize()
`), api.AddRequest{GPUs: new(1), Nodes: 2})
	l.Nodes[0].WaitStatus(id, fsm.Running)
	for i := range l.Nodes {
		l.write(fmt.Sprintf("gpus%d.json", i), `{"gpus": [{"index": 0, "memory_total": 8589934592, "utilization": 100}]}`)
	}
	l.stalledAfterSteps(id)
	l.wantStacks(id, 0, "rank 0, pid", "rank 1, pid", `ranks.py", line 8, in synchronize`, `ranks.py", line 9, in skip`)
}

// slowFile is a file on a file server that takes a while for each read.
type slowFile struct {
	fs.Inode
	delay time.Duration
}

func (f *slowFile) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO, 0
}

func (f *slowFile) Read(ctx context.Context, _ fs.FileHandle, _ []byte, _ int64) (fuse.ReadResult, syscall.Errno) {
	select {
	case <-ctx.Done():
		return nil, syscall.EINTR
	case <-time.After(f.delay):
		return fuse.ReadResultData(nil), 0
	}
}

// mountSlowFile returns the path of a slowFile.
func mountSlowFile(t *testing.T, delay time.Duration) string {
	t.Helper()
	needs.Root(t)
	dir := t.TempDir()
	root := &fs.Inode{}
	server, err := fs.Mount(dir, root, &fs.Options{
		DirectMountStrict: true,
		OnAdd: func(ctx context.Context) {
			root.AddChild("images", root.NewPersistentInode(ctx, &slowFile{delay: delay}, fs.StableAttr{}), false)
		},
	})
	if err != nil {
		needs.Missing(t, "cannot mount a FUSE file system: %v", err)
	}
	t.Cleanup(func() {
		// Force it, because the mount namespaces of other tests may hold copies of the mount.
		if err := syscall.Unmount(dir, syscall.MNT_FORCE|syscall.MNT_DETACH); err != nil {
			t.Fatal(err)
		}
		server.Wait()
	})
	return filepath.Join(dir, "images")
}

func TestBlockedReadIsReported(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	file := mountSlowFile(t, time.Hour)
	l := newStallLab(t, 1)
	id := l.submit(l.python(needs.Python(t, "sys"), "confidential.py", fmt.Sprintf("steps()\ndef load(): open(%q).read()\nload()\n", file)), api.AddRequest{})
	l.stalledAfterSteps(id)
	l.wantStacks(id, 0, "blocked on "+file, `confidential.py", line 6, in load`)

	// Other users see the stacks as they see the output: without the values of --env.
	status, body := newUser(t, l.Nodes[0], "bo", fsm.Viewer).request(http.MethodGet, api.QueuePath(id, "/stacks"), "")
	if text := string(body); status != http.StatusOK || !strings.Contains(text, `"load"`) || strings.Contains(text, "confidential") {
		t.Errorf("another user got %d: %s", status, text)
	}
}

func TestThrottledRunIsSlowerThanItsTwins(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	file := mountSlowFile(t, 2*time.Second)
	l := newStallLab(t, 1)
	script := l.write("train.sh", stallPrelude+`i=0; await never 'echo "Epoch $((i += 1))/5000"; cat '$1`)
	added, err := l.Nodes[0].Client().Add(t.Context(), api.AddRequest{
		Config: fmt.Sprintf("data: [%s, /dev/null, /dev/./null]\ncvlab: {command: [sh, %s, '{data}']}", file, script),
		Device: "cpu", Env: map[string]string{"LAB": l.dir},
	})
	if err != nil {
		t.Fatal(err)
	}
	p := l.progress(added.Experiments[0].ID, "waits for files", func(p api.Progress) bool { return p.Slow != nil && p.Slow.WaitsForFiles })
	if p.Slow.Twins != 2 || p.Slow.Factor < 3 {
		t.Errorf("got %+v", p.Slow)
	}
	l.progress(added.Experiments[1].ID, "is not slow", func(p api.Progress) bool { return p.Left != nil && p.Slow == nil })
}

func TestStalledRunRestartsFromItsCheckpoint(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newStallLab(t, 1)
	id := l.submit(`[ -z "$CVLAB_RESUME_FROM" ] || exec cat "$CVLAB_RESUME_FROM"
echo weights > tmp; mv tmp "$CVLAB_CKPT_DIR/1"
`+l.python(needs.Python(t, "sys"), "hang.py", "steps()\ntime.sleep(600)\n"), api.AddRequest{OnStall: fsm.StallRestart})
	l.Nodes[0].WaitStatus(id, fsm.Completed)
	if a := l.attempts(id); len(a) != 2 || a[0].Class != fsm.ClassStalled || l.Nodes[0].Output(id) != "weights\n" {
		t.Errorf("%d attempts, the first %q; output %q", len(a), a[0].Class, l.Nodes[0].Output(id))
	}
	if s := l.wantStacks(id, 0, `hang.py", line 6`); !s.Saved || s.Attempt != 1 {
		t.Errorf("saved = %t, attempt = %d", s.Saved, s.Attempt)
	}
}

// The py-spy of a run's environment is the user's program, so it must run inside the run.
func TestOwnPySpyRunsInsideTheRun(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	if _, err := exec.LookPath("py-spy"); err == nil {
		t.Skip("the node's own py-spy takes precedence")
	}
	l := newStallLab(t, 1)
	spy := l.write("py-spy", `#!/bin/sh
echo '[{"frames": [{"name": "experiment_'$CVLAB_EXPERIMENT'", "filename": "train.py", "line": 7}]}]'`)
	if err := os.Chmod(spy, 0o700); err != nil {
		t.Fatal(err)
	}
	id := l.submit("PATH=$LAB:$PATH\n"+l.python(needs.Python(t, "sys"), "hang.py", "steps()\ntime.sleep(600)\n"), api.AddRequest{})
	l.stalledAfterSteps(id)
	if s := l.wantStacks(id, 0, fmt.Sprint("line 7, in experiment_", id)); s.Groups[0].Source != "py-spy" {
		t.Errorf("source = %q", s.Groups[0].Source)
	}
}

func TestStallSurvivesARestartOfTheNode(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newStallLab(t, 1)
	id := l.submit("steps; await go; await never 'echo step'", api.AddRequest{})
	before := l.stalledAfterSteps(id)
	reported := l.attempts(id)[0].StallReported
	l.Nodes[0].Stop()
	l.Nodes[0].Start()
	if after := l.stalled(id); !after.Since.Equal(before.Since) || after.LongestPause != before.LongestPause {
		t.Errorf("before the restart: %+v, after: %+v", before, after)
	}
	l.write("go", "")
	l.progress(id, "has resumed", func(p api.Progress) bool { return p.Stall == nil })
	if again := l.attempts(id)[0].StallReported; again != reported {
		t.Errorf("reported after %v and again after %v", reported, again)
	}
}

func TestQuietRunsRaiseNoAlarm(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newStallLab(t, 2)
	const mark = `touch "$LAB/quiet-$CVLAB_EXPERIMENT"; `
	validates := l.submit("echo start; await validated; steps; "+mark+"await never", api.AddRequest{})
	ids := map[string]uint64{
		"writes its own files":   l.submit("steps; "+mark+"await never 'echo 1 >> features'", api.AddRequest{}),
		"writes files elsewhere": l.submit("steps; "+mark+`await never 'printf %099999d 1 > "$LAB/features"'`, api.AddRequest{}),
		"interactive":            l.submit("steps; "+mark+"await never", api.AddRequest{Interactive: true}),
		"frozen":                 l.submit("steps; "+mark+"await never 'echo step'", api.AddRequest{}),
		"only rank 1 prints":     l.submit("steps; "+mark+`await never '[ $NODE_RANK = 0 ] || echo step'`, api.AddRequest{GPUs: new(1), Nodes: 2}),
	}
	// A busy machine observes only a part of a pause, so the validation lasts until it has seen 2 s.
	const validation = 2 * time.Second
	until(t, "the validation", func(context.Context) bool { return l.watched(validates).Detector.Quiet >= validation })
	l.write("validated", "")
	for _, id := range append(slices.Collect(maps.Values(ids)), validates) {
		waitFile(t, filepath.Join(l.dir, fmt.Sprint("quiet-", id)))
	}
	dir := l.recordsDir(l.attempts(ids["frozen"])[0])
	rec, err := supervisor.ReadRecord(dir)
	if err == nil {
		_, err = supervisor.Ask(t.Context(), dir, rec.Nonce, supervisor.Request{Op: supervisor.OpFreeze, Why: "test"})
	}
	if err != nil {
		t.Fatal(err)
	}
	// A run that falls silent after all the others is reported, so they have had the time.
	control := l.submit("steps; await never", api.AddRequest{})
	until(t, "the stall of the control", func(context.Context) bool {
		a := l.attempts(control)
		return len(a) > 0 && a[0].StallReported != 0
	})
	for name, id := range ids {
		a := l.attempts(id)[0]
		e := l.Nodes[0].View().Experiment(id)
		if a.StallReported != 0 || e.Status != fsm.Running {
			t.Errorf("%s: %s, reported as stalled after %s", name, e.Status, time.Duration(a.StallReported))
		}
	}
	// On a slow machine the control may take five times as long as the validation.
	until(t, "the record of the validation", func(context.Context) bool { return l.watched(validates).Detector.Longest >= validation })
	if r := l.watched(validates); r.Reported && r.Detector.Quiet < 5*validation {
		t.Errorf("after a validation of %s, a silence of %s was reported as a stall", r.Detector.Longest, r.Detector.Quiet)
	}
}
