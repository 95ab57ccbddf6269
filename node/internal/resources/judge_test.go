package resources

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/cgroup"
)

func TestJudge(t *testing.T) {
	for name, c := range map[string]struct {
		headroom int64
		demands  []demand
		culprit  int
		stop     bool
	}{
		"there is room":                {1, []demand{{90, 10, false}}, 0, false},
		"all are within their shares":  {-5, []demand{{50, 50, false}, {40, 50, false}}, -1, false},
		"furthest over, not largest":   {-5, []demand{{70, 60, false}, {30, 10, false}}, 1, true},
		"one stop is enough":           {-5, []demand{{70, 60, false}, {30, 10, true}}, 1, false},
		"one stop is not enough":       {-35, []demand{{70, 60, false}, {30, 10, true}}, 0, true},
		"only innocent runs are there": {-35, []demand{{60, 60, false}, {30, 10, true}}, -1, false},
	} {
		if culprit, stop := judge(c.headroom, c.demands); culprit != c.culprit || stop != c.stop {
			t.Errorf("%s: got %d, %t; want %d, %t", name, culprit, stop, c.culprit, c.stop)
		}
	}
}

func TestPauseShrinksWithTheHeadroom(t *testing.T) {
	for headroom, want := range map[int64]time.Duration{-gib: minPause, 0: minPause, gib: 250 * time.Millisecond, 1 << 62: maxPause} {
		if got := pause(headroom); got != want {
			t.Errorf("pause(%d) = %v, want %v", headroom, got, want)
		}
	}
}

func TestCPULoadIsAveragedOverAWindow(t *testing.T) {
	var a attempt
	start := time.Unix(1000, 0)
	for _, s := range []struct{ at, cpu, now, peak int64 }{
		{0, 50_000, 0, 0}, // time used before a restart of the node is no peak
		{200, 51_000, 0, 0},
		{2000, 56_000, 3000, 3000},
		{4000, 57_000, 500, 3000},
	} {
		a.note(cgroup.Usage{CPU: time.Duration(s.cpu) * time.Millisecond}, start.Add(time.Duration(s.at)*time.Millisecond))
		if u := a.usage; u.MilliCPUs != s.now || u.PeakMilliCPUs != s.peak || int64(u.CPUTime) != s.cpu {
			t.Errorf("at %d ms: got %+v, want %+v", s.at, u, s)
		}
	}
}

func TestShmFilesBelongToTheirWriter(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, err := filepath.EvalSymlinks(t.TempDir())
	must(err)
	open := func(name string, flag int) *os.File {
		path := filepath.Join(dir, name)
		must(os.MkdirAll(filepath.Dir(path), 0o700))
		must(os.WriteFile(path, []byte("data"), 0o600))
		f, err := os.OpenFile(path, flag, 0)
		must(err)
		return f
	}
	s := shmFiles{entries: map[string]bool{}}
	measure := func() int64 { return s.measure(dir, []int{os.Getpid()}) }

	read := open("dataset", os.O_RDONLY)
	if got := measure(); got != 0 {
		t.Errorf("a reader is charged %d bytes", got)
	}
	must(read.Close())
	first := open("cache/first", os.O_WRONLY)
	measure()
	must(first.Close())
	one := measure()
	if len(s.entries) != 1 || !s.entries["cache"] {
		t.Fatalf("it owns %v", s.entries)
	}
	must(open("cache/second", os.O_WRONLY).Close())
	if got := measure(); got <= one {
		t.Errorf("a closed file next to its own adds nothing: %d, then %d bytes", one, got)
	}
	if s.since = time.Now().Add(time.Hour); measure() != 0 {
		t.Error("it is charged for files from before its start")
	}
	must(os.RemoveAll(filepath.Join(dir, "cache")))
	if measure(); len(s.entries) != 0 {
		t.Errorf("it still owns %v", s.entries)
	}
}
