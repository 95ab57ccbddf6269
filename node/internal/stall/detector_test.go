package stall

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

const interval = 10 * time.Second

// pause feeds a detector a silence of the given length that ends in progress.
func pause(d *detector, p policy, length time.Duration) {
	for ; length > interval; length -= interval {
		d.observe(p, interval, false)
	}
	d.observe(p, length, true)
}

func TestLimitFollowsTheLongestPause(t *testing.T) {
	for name, c := range map[string]struct {
		steps, restarts  int
		pause            time.Duration
		overdue, stalled time.Duration
	}{
		"steady steps":       {steps: 20, overdue: time.Minute, stalled: 10 * time.Minute},
		"never any progress": {overdue: time.Minute, stalled: 30 * time.Minute},
		"only startup lines": {steps: 3, overdue: time.Minute, stalled: 30 * time.Minute},
		"a long validation":  {steps: 20, pause: 8 * time.Minute, overdue: 40 * time.Minute, stalled: 40 * time.Minute},
		"a stall that ended": {steps: 20, pause: time.Hour, overdue: 5 * time.Hour, stalled: 5 * time.Hour},
		"restarts double it": {steps: 20, restarts: 2, overdue: time.Minute, stalled: 40 * time.Minute},
		"up to three times":  {steps: 20, restarts: 19, overdue: time.Minute, stalled: 80 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			var d detector
			p := policy{floor: DefaultFloor, restarts: c.restarts}
			if c.pause > 0 {
				pause(&d, p, c.pause)
			}
			for range c.steps {
				pause(&d, p, interval)
			}
			for quiet := time.Duration(0); quiet <= c.stalled; quiet += interval {
				if d.stalled(p) != (quiet >= c.stalled) || d.overdue(p) != (quiet >= c.overdue) {
					t.Fatalf("after %s: stalled = %t, overdue = %t", quiet, d.stalled(p), d.overdue(p))
				}
				d.observe(p, interval, false)
			}
			if d.observe(p, interval, true); d.stalled(p) || d.overdue(p) {
				t.Error("progress did not end the stall")
			}
		})
	}
}

func TestSuspensionIsNoSilence(t *testing.T) {
	p := policy{floor: DefaultFloor}
	d := detector{Samples: historySamples}
	if d.observe(p, 8*time.Hour, false); d.stalled(p) {
		t.Error("stalled after the machine was suspended")
	}
	if d.observe(p, interval, true); d.Longest > DefaultFloor {
		t.Errorf("learned a pause of %s", d.Longest)
	}
}

func TestWhichWritesAreProgress(t *testing.T) {
	old := activity{Writes: map[int]writes{7: {Stored: 4096, All: 5000}}}
	for name, c := range map[string]struct {
		now  activity
		want bool
	}{
		"nothing":                     {old, false},
		"output":                      {activity{Output: stamp{Size: 1}}, true},
		"run directory":               {activity{Files: 1}, true},
		"a file elsewhere":            {activity{Writes: map[int]writes{7: {8192, 5001}}}, true},
		"a file on FUSE":              {activity{Writes: map[int]writes{7: {4096, 1 << 20}}}, true},
		"the timer of an event loop":  {activity{Writes: map[int]writes{7: {4096, 5800}}}, false},
		"a process exits":             {activity{}, false},
		"a new process only sleeps":   {activity{Writes: map[int]writes{8: {}}}, false},
		"a new process writes a file": {activity{Writes: map[int]writes{8: {4096, 1}}}, true},
	} {
		if got := c.now.progressedSince(old); got != c.want {
			t.Errorf("%s: progress = %t, want %t", name, got, c.want)
		}
	}
}

func TestBackgroundFilesAreNoProgress(t *testing.T) {
	root, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = root.Close() }()
	// While an attempt runs, its directory is a link.
	if err := root.Symlink("work", "1"); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{
		"metrics.csv": true, "code/out/features/1.npy": true, "wandb/cvlab-00000-1-run.jsonl": true, "code/system.jsonl": true,
		"code/train.log": true, "code/nohup.out": true,
		"system.jsonl": false, "wandb/run-1/run-1.wandb": false, "code/wandb/debug-internal.log": false,
	} {
		before := hashFiles(root, "1")
		if err := root.MkdirAll(filepath.Join("work", filepath.Dir(name)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := root.WriteFile(filepath.Join("work", name), []byte("1"), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := hashFiles(root, "1") != before; got != want {
			t.Errorf("%s: progress = %t, want %t", name, got, want)
		}
	}
}

func TestSlowdown(t *testing.T) {
	if s := slowdown(60, []float64{9, 200, 10}, true); s == nil || s.Factor != 6 || s.Twins != 3 || !s.WaitsForFiles {
		t.Errorf("six times the median: %+v", s)
	}
	if s := slowdown(25, []float64{10, 10}, true); s != nil {
		t.Errorf("below the factor: %+v", s)
	}
	if s := slowdown(60, []float64{10}, false); s != nil {
		t.Errorf("one sibling: %+v", s)
	}
}

func TestStallSentence(t *testing.T) {
	since := time.Unix(1_000_000, 0)
	s := Status{Token: fsm.Token{Index: 1}, Since: since.Unix(), Longest: 40}.stall(since.Add(12*time.Minute + 7*time.Second))
	if s.Codes.Of("sentence", "") != (Status{Since: since.Unix(), Longest: 40}).stall(since.Add(12*time.Minute+50*time.Second)).Codes.Of("sentence", "") {
		t.Errorf("%q changes within a minute", s.Sentence)
	}
}
