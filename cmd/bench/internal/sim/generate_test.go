package sim

import (
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestTheEmbeddedDataParses(t *testing.T) {
	for data, pattern := range map[string]string{runTimes: `^[1-9]\d*$`, arrivals: `^\d+,[1-9]\d*,[1-9]\d*$`} {
		valid := regexp.MustCompile(pattern)
		for _, line := range strings.Fields(data)[1:] {
			if !valid.MatchString(line) {
				t.Fatalf("line %q", line)
			}
		}
	}
}

func TestRealArrivalsHaveTheLoad(t *testing.T) {
	lab := Lab{4, 4}
	w := Workload{Load: 0.8, Longest: 48 * time.Hour}
	trace := w.Sample(lab, 1)
	var work time.Duration
	for i, j := range trace {
		work += j.Run * time.Duration(j.GPUs)
		mixesUsers := i > 0 && j.Submit == trace[i-1].Submit && j.User != trace[i-1].User
		if j.GPUs > lab.GPUs || j.Run > w.Longest || mixesUsers {
			t.Fatalf("job %d: %+v", i, j)
		}
	}
	if load := work.Hours() / (16 * 14 * 24); load < 0.79 || load > 0.84 {
		t.Errorf("load %.3f", load)
	}
	if !slices.Equal(trace, w.Sample(lab, 1)) || slices.Equal(trace, w.Sample(lab, 2)) {
		t.Error("the seed does not determine the trace")
	}
}

func TestSharesKeepSweepsTogether(t *testing.T) {
	base := Workload{Jobs: 4000, Load: 0.8, Longest: 48 * time.Hour, Sweeps: 0.02}.Generate(Lab{4, 8}, 1)
	if !slices.Equal(Shares{Limits: 1}.Apply(base, 1), base) {
		t.Error("the default shares change the trace")
	}
	trace := Shares{Limits: 0.25, Resumable: 0.5, Progress: 0.7}.Apply(base, 1)
	submissions := trace.submissions()
	if want := len(base.submissions()); len(submissions) > want {
		t.Errorf("%d submissions, want at most %d", len(submissions), want)
	}
	for want, has := range map[float64]func(Job) bool{
		0.25: func(j Job) bool { return j.Limit > 0 },
		0.5:  func(j Job) bool { return j.Resumable },
		0.7:  func(j Job) bool { return j.Progress },
	} {
		share := 0.0
		for _, jobs := range submissions {
			if has(trace[jobs[0]]) {
				share += 1 / float64(len(submissions))
			}
		}
		if math.Abs(share-want) > 0.03 {
			t.Errorf("share %.3f, want %v", share, want)
		}
	}
}
