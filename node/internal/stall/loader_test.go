package stall

import (
	"bufio"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/node/internal/stack"
	"github.com/deveronica/cvlab/ui/api"
)

// rank describes a steady training. The figures other than counts are shares of the time.
type rank struct {
	workers, cores              int
	wait, restarting            float64
	fetching, computing, queued float64 // of each worker, or of the training if it has none
}

// sampleAt returns the counters of ranks after some seconds.
func sampleAt(seconds float64, ranks ...rank) loaderSample {
	s := loaderSample{}
	for i, r := range ranks {
		id := uint64(100 * i)
		fetches := stack.LoaderCounters{Fetching: r.fetching * seconds, Computing: r.computing * seconds, Queued: r.queued * seconds}
		s[id] = &stack.LoaderCounters{}
		for worker := min(1, r.workers); worker <= r.workers; worker++ {
			s[id+uint64(worker)] = new(fetches)
		}
		c := s[id]
		c.Elapsed = seconds
		c.Restarting = r.restarting * seconds
		c.Cores = float64(r.cores)
		c.Waited[r.workers] = r.wait * seconds
	}
	return s
}

var (
	starved = rank{workers: 2, cores: 16, wait: 0.6, fetching: 1, computing: 0.95}
	fed     = rank{workers: 8, cores: 16, wait: 0.1, fetching: 0.5, computing: 0.5}
)

func TestLoaderAdvice(t *testing.T) {
	low := []float64{0.3}
	for name, c := range map[string]struct {
		ranks       []rank
		utilization []float64
		limit, text string
	}{
		"healthy":                     {[]rank{fed}, []float64{0.9}, "", ""},
		"idle for another reason":     {[]rank{fed}, low, "", ""},
		"asynchronous kernels":        {[]rank{starved}, []float64{0.95}, "", ""},
		"unknown utilization":         {[]rank{starved}, nil, "", ""},
		"an unused second GPU":        {[]rank{starved}, []float64{0, 0.95}, "", ""},
		"no DataLoader":               {nil, low, "", ""},
		"garbage":                     {[]rank{{wait: math.NaN(), fetching: math.Inf(1)}}, low, "", ""},
		"few workers":                 {[]rank{starved}, low, api.LoaderWorkers, "about 60% of its time waiting for its DataLoader, and its GPU is 30% utilized; the loader has too few workers, so raise num_workers above 2"},
		"one rank holds up the other": {[]rank{fed, starved}, []float64{1, 0.4}, api.LoaderWorkers, "40% utilized"},
		"no workers":                  {[]rank{{cores: 16, wait: 0.4, fetching: 0.4, computing: 0.4}}, low, api.LoaderWorkers, "has no workers"},
		"no workers, one core":        {[]rank{{cores: 1, wait: 0.4, fetching: 0.4, computing: 0.4}}, low, api.LoaderCores, "--cpus"},
		"a worker for each core":      {[]rank{{workers: 4, cores: 4, wait: 0.6, fetching: 1, computing: 1}}, low, api.LoaderCores, "--cpus"},
		"busy or throttled cores":     {[]rank{{workers: 4, cores: 64, wait: 0.6, fetching: 1, computing: 0.3, queued: 0.7}}, low, api.LoaderCores, "--cpus"},
		"slow storage":                {[]rank{{workers: 4, cores: 4, wait: 0.6, fetching: 1, computing: 0.1, queued: 0.1}}, low, api.LoaderStorage, "local disk"},
		"slow storage, no workers":    {[]rank{{cores: 4, wait: 0.6, fetching: 0.6, computing: 0.1}}, low, api.LoaderStorage, "above 0"},
		"short epochs":                {[]rank{{workers: 8, cores: 16, wait: 0.6, restarting: 0.5}}, low, api.LoaderRestarts, "persistent_workers"},
		"idle workers":                {[]rank{{workers: 2, cores: 16, wait: 0.6, fetching: 0.02, computing: 0.02}}, low, api.LoaderUnknown, "sampler"},
	} {
		var w loaderWindow
		for i := range windowSamples + 1 {
			if w.assessment != (LoaderWait{}) {
				t.Errorf("%s: advice after %d samples", name, i)
			}
			w.observe(sampleAt(float64(10*i+5), c.ranks...), c.utilization)
		}
		if got := w.assessment.show(); (got == nil) != (c.limit == "") || (got != nil && (got.Limit != c.limit || !strings.Contains(got.Sentence, c.text))) {
			t.Errorf("%s: got %+v, want %q with %q", name, got, c.limit, c.text)
		}
	}
}

func TestLoaderAdviceFollowsRecentWaits(t *testing.T) {
	var w loaderWindow
	total := stack.LoaderCounters{Elapsed: 1}
	// run adds samples of 10 s, and returns how many of them gave advice.
	run := func(samples int, elapsed, waited float64) (advised int) {
		for range samples {
			total.Elapsed += elapsed
			total.Waited[0] += waited
			if w.observe(loaderSample{1: new(total)}, []float64{0.3}); w.assessment.Percent > 0 {
				advised++
			}
		}
		return advised
	}
	if n := run(20, 10, 0.5) + run(5, 0, 0) + run(1, 60, 60) + run(20, 10, 0.5); n > 0 {
		t.Errorf("one slow start gave advice %d times", n)
	}
	if n := run(20, 10, 2.2); n > 0 {
		t.Errorf("22%% gave advice %d times", n)
	}
	if run(windowSamples, 10, 4); run(20, 10, 2.2) != 20 {
		t.Error("the advice did not stay just below the threshold")
	}
	if run(windowSamples/2, 0, 0); w.assessment.Percent > 0 {
		t.Error("the advice outlasts the use of the loader")
	}
}

func TestStatusesOfAGangAreMerged(t *testing.T) {
	a, b := Status{Since: 5, Longest: 2, Loader: LoaderWait{Percent: 30}}, Status{WaitsForFiles: true, Loader: LoaderWait{Percent: 60, Workers: 2}}
	if want := (Status{Since: 5, Longest: 2, WaitsForFiles: true, Loader: b.Loader}); a.merge(b) != want || b.merge(a) != want {
		t.Errorf("got %+v and %+v", a.merge(b), b.merge(a))
	}
}

func TestStacksAreSavedBeforeTheWatchdog(t *testing.T) {
	p := policy{floor: DefaultFloor}
	for longest, want := range map[time.Duration]time.Duration{interval: time.Minute, 8 * time.Minute: 5 * time.Minute} {
		d := detector{Longest: longest, Samples: historySamples}
		for !d.suspect(p) {
			d.observe(p, interval, false)
		}
		if d.Quiet != want || d.stalled(p) {
			t.Errorf("longest pause %s: saved after %s, want %s; stalled = %t", longest, d.Quiet, want, d.stalled(p))
		}
	}
}

func TestWaitsAreMeasured(t *testing.T) {
	needs.Slow(t)
	testWaitsAreMeasured(t, needs.Python(t, "torch"))
}

func testWaitsAreMeasured(t *testing.T, python string) {
	t.Helper()
	hooks, err := filepath.Abs("../../worker/internal/prepare/python")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), python, "-B", "testdata/train.py")
	cmd.Env = append(os.Environ(), "PYTHONPATH="+hooks, "OMP_NUM_THREADS=1")
	cmd.Stderr = t.Output()
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = in.Close()
		if err := cmd.Wait(); err != nil {
			t.Error(err)
		}
	}()
	lines := bufio.NewScanner(out)
	// The last two are a loader inside a dataset, and one in a thread.
	for i, want := range []rank{{wait: 0.1}, {wait: 0.1, workers: 2}, {wait: 0.4}, {wait: 0.4, workers: 2}, {wait: 0.7}, {wait: 0.7, workers: 2}, {wait: 0.4}, {}} {
		var w loaderWindow
		for range windowSamples + 1 {
			if !lines.Scan() {
				t.Fatal("the training has exited")
			}
			processes := slices.Concat(stack.ReadTable()[cmd.Process.Pid], []stack.Process{{Stat: proc.Stat{ID: proc.ID{PID: cmd.Process.Pid}}}})
			w.observe(stack.ReadLoaders(processes, nil), nil)
			fmt.Fprintln(in)
		}
		got, trainings := w.worst(0)
		if math.Abs(got.share-want.wait) > 0.01 || got.workers != want.workers || trainings != 1 || len(w.samples[0]) != 1+want.workers {
			t.Errorf("loader %d: got %+v of %d trainings in %d files, want %+v", i, got, trainings, len(w.samples[0]), want)
		}
	}
}
