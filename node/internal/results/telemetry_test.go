package results

import (
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/ui/curves"
)

func TestMain(m *testing.M) { os.Exit(leaks.Verify(m.Run())) }

// A day of seconds leaves what was promised, in bounded memory; a restart keeps the minutes.
func TestTelemetryOfADay(t *testing.T) {
	path := filepath.Join(t.TempDir(), "telemetry")
	tm := NewTelemetry(nil, path, slog.New(slog.DiscardHandler))
	now := time.Now().Truncate(time.Minute)
	begin := now.Add(-25 * time.Hour)
	for at := begin; at.Before(now); at = at.Add(time.Second) {
		r := gpu.Reading{Host: gpu.Host{CPU: 50}, GPUs: []gpu.GPU{{UUID: "GPU-1", State: gpu.OK, Utilization: at.Second() % 2 * 100, Power: 300}}}
		if at.Sub(begin) > 24*time.Hour+30*time.Minute && at.Sub(begin) < 24*time.Hour+40*time.Minute {
			r.GPUs[0].State = gpu.Suspect // for ten minutes, the figures are old
		}
		tm.add(momentOf(r, at))
	}
	for _, c := range []struct{ hours, points, step, missing int }{{0, 600, 1, 0}, {1, 360, 10, 59}, {24, 1440, 60, 9}} {
		h := tm.history(c.hours)
		if n := len(h.Times); n < c.points-8 || n > c.points || int(h.Times[n-1]-h.Times[n-2]) != c.step {
			t.Errorf("%d hours: %d points, the last %v", c.hours, n, h.Times[max(0, n-2):])
		}
		missing := 0
		for i, v := range h.GPUs[0].Power {
			if math.IsNaN(float64(v)) {
				missing++
			} else if v != 300 || h.CPU[i] != 50 {
				t.Fatalf("%d hours: point %d is %v W, %v %%", c.hours, i, v, h.CPU[i])
			}
		}
		if missing < c.missing || missing > c.missing+2 {
			t.Errorf("%d hours: %d points are missing, want about %d", c.hours, missing, c.missing)
		}
		if mean := h.GPUs[0].Utilization[len(h.Times)-1]; c.step > 1 && mean != 50 {
			t.Errorf("%d hours: the mean of 0 and 100 is %v", c.hours, mean)
		}
	}
	if err := tm.keep(); err != nil {
		t.Fatal(err)
	}
	if h := NewTelemetry(nil, path, slog.New(slog.DiscardHandler)).history(24); len(h.Times) < 1430 {
		t.Errorf("a restart leaves %d minutes", len(h.Times))
	}
	if err := os.WriteFile(path, []byte("garbage"), 0o600); err != nil {
		t.Fatal(err)
	}
	if h := NewTelemetry(nil, path, slog.New(slog.DiscardHandler)).history(24); len(h.Times) != 0 || h.Times == nil {
		t.Errorf("a damaged file gives %v", h.Times)
	}
}

// The run's directory is the job's: what it puts in the way is not followed, and holds nobody up.
func TestSystemFiguresOfARun(t *testing.T) {
	runs := t.TempDir()
	dir := filepath.Join(runs, "7", "1")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	a := &fsm.Attempt{Experiment: 7, Number: 1, GPUs: []string{"GPU-2"}, StartedAt: time.Unix(1000, 0)}
	r := gpu.Reading{GPUs: []gpu.GPU{{UUID: "GPU-1", State: gpu.OK}, {UUID: "GPU-2", Index: 1, State: gpu.OK, Utilization: 87}}, Host: gpu.Host{CPU: 12.34}}
	file := filepath.Join(dir, curves.SystemFile)
	if err := noteSystem(runs, a, r, time.Unix(1010, 0)); err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(file)
	if want := `{"_step":10,"_timestamp":1010,"cpu":12.3,"gpu1":{"memory_used":0,"power":0,"temperature":0,"utilization":87},"memory":0}` + "\n"; err != nil || string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}
	secret := filepath.Join(runs, "secret")
	for name, put := range map[string]func() error{
		"a link":      func() error { return os.Symlink("../../secret", file) },
		"a FIFO":      func() error { return syscall.Mkfifo(file, 0o600) },
		"a directory": func() error { return os.Mkdir(file, 0o700) },
	} {
		if err := os.RemoveAll(file); err != nil {
			t.Fatal(err)
		}
		if err := put(); err != nil {
			t.Fatal(err)
		}
		if err := noteSystem(runs, a, r, time.Unix(1020, 0)); err == nil {
			t.Errorf("%s was written to", name)
		}
	}
	if _, err := os.Stat(secret); err == nil {
		t.Error("a link was followed")
	}
}

func TestOnlyARunningAttemptGetsSystemFigures(t *testing.T) {
	running, ended := fsm.Token{RecoveryEpoch: 1, Index: 9}, fsm.Token{RecoveryEpoch: 1, Index: 5}
	c := &Charts{Running: func() []string { return []string{running.String()} }}
	for token, want := range map[fsm.Token]bool{running: true, ended: false} {
		a := &fsm.Attempt{Token: token, State: fsm.AttemptStarted, StartedAt: time.Unix(1000, 0)}
		if got := c.systemDue(a, time.Time{}, time.Unix(2000, 0)); got != want {
			t.Errorf("attempt %s: due is %t, want %t", token, got, want)
		}
	}
}
