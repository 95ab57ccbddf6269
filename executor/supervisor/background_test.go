//go:build full

package supervisor

import (
	"strings"
	"testing"
	"time"
)

// Each case simulates a minute or more of checks on one or two processes that outlive the main
// process.
func TestWhenWhatIsLeftIsStopped(t *testing.T) {
	const hour = time.Hour
	type rate struct{ ticks, bytes uint64 } // between two checks
	launcher := mainRun{lived: time.Second, ended: hour, used: 2 * time.Millisecond}
	training := mainRun{lived: hour / 2, ended: hour, used: hour / 2}
	failed := training
	failed.failed = true
	for _, c := range []struct {
		name  string
		main  mainRun
		left  leftover
		rate  rate
		stops time.Duration // 0: never
	}{
		{"a training in the background", launcher, leftover{startedAt: hour}, rate{ticks: 1000, bytes: 50}, 0},
		{"one that only computes", launcher, leftover{startedAt: hour}, rate{ticks: 1000}, 0},
		{"one that waits for its GPU", launcher, leftover{startedAt: hour, gpu: true}, rate{}, 0},
		{"a loop that writes a line now and then", launcher, leftover{startedAt: hour}, rate{bytes: 3}, 0},
		{"a disk that hangs", launcher, leftover{startedAt: hour, state: 'D'}, rate{}, 0},
		{"sleep", launcher, leftover{startedAt: hour}, rate{}, idleLimit},
		{"a server that waits", launcher, leftover{startedAt: hour, serves: true}, rate{ticks: 10, bytes: 300}, idleLimit},
		{"a server that works", launcher, leftover{startedAt: hour, serves: true}, rate{ticks: 400}, 0},
		{"a server that keeps a GPU", launcher, leftover{startedAt: hour, serves: true, gpu: true}, rate{ticks: 10}, idleLimit},
		{"a monitor beside the training", training, leftover{startedAt: hour / 2}, rate{ticks: 10, bytes: 300}, idleLimit},
		{"a slow loop that the training started last", training, leftover{startedAt: hour - time.Second}, rate{ticks: 1, bytes: 3}, 0},
		{"a second training that goes on", training, leftover{startedAt: hour / 2}, rate{ticks: 900, bytes: 3}, 0},

		{"after a failure, a monitor", failed, leftover{startedAt: hour / 2}, rate{ticks: 10, bytes: 300}, firstLook},
		{"after a failure, a server", failed, leftover{serves: true}, rate{}, firstLook},
		{"after a failure, a second training", failed, leftover{startedAt: hour / 2}, rate{ticks: 900, bytes: 3}, 0},
		{"after a failure, a rank that waits for the dead one forever", failed, leftover{startedAt: hour / 2, gpu: true}, rate{ticks: 1000}, idleLimit},
	} {
		t.Run(c.name, func(t *testing.T) {
			start := time.Unix(0, 0)
			p := c.left
			p.Proc = Proc{PID: 7, Start: 7}
			b := newBackground(c.main, []leftover{p}, start)
			for since := firstLook; since < 10*time.Minute; since += nextLook {
				p.total += c.rate.ticks
				p.written += c.rate.bytes
				if !b.over([]leftover{p}, start.Add(since)) {
					continue
				}
				if c.stops == 0 || since < c.stops || since > c.stops+nextLook {
					t.Errorf("stopped after %s, want %s", since, c.stops)
				}
				return
			}
			if c.stops > 0 {
				t.Errorf("never stopped, want after %s", c.stops)
			}
		})
	}
}

func TestOneWorkerKeepsAllAlive(t *testing.T) {
	now := time.Unix(0, 0)
	b := newBackground(mainRun{}, nil, now)
	tee, train := leftover{PID: 7}, leftover{PID: 8}
	for i := range uint64(100) {
		now = now.Add(nextLook)
		train.total = 1000 * i
		if b.over([]leftover{tee, train}, now) {
			t.Fatalf("stopped at look %d", i)
		}
	}
}

func TestAStopInterruptsADetachedContainerThatIsIdleJustThen(t *testing.T) {
	now := time.Unix(0, 0)
	main := mainRun{lived: time.Minute, ended: time.Hour, used: time.Second}
	for p, want := range map[leftover]bool{
		{contained: true, startedAt: time.Hour}:               true,
		{contained: true, startedAt: time.Hour, serves: true}: false,
		{contained: true, startedAt: time.Hour - time.Minute}: false,
	} {
		left := []leftover{p}
		if got := newBackground(main, left, now).unfinished(left, now.Add(nextLook)); got != want {
			t.Errorf("%+v: unfinished = %t", p, got)
		}
	}
}

func TestWhatWasStoppedIsNamed(t *testing.T) {
	agent := leftover{PID: 42, name: "ssh-agent"}
	if got := idled([]leftover{agent}).String(); !strings.Contains(got, "ssh-agent (42)") {
		t.Error(got)
	}
	many := make([]leftover, 200)
	for i := range many {
		many[i] = leftover{PID: 4194304 - i, name: strings.Repeat("x", 40)}
	}
	m := idled(many)
	if len(m.Encode()) > maxMessage || !strings.Contains(m.String(), "196 more") {
		t.Errorf("%d bytes do not fit the exit record: %s", len(m.Encode()), m)
	}
}

func TestCalled(t *testing.T) {
	c := sleeper(t)
	if got := called(mustStat(t, c.Process.Pid)); got != "sleep" {
		t.Errorf("got %q", got)
	}
}
