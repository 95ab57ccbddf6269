package queue

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

func TestNewsLastForAVisit(t *testing.T) {
	evening := time.Date(2026, 12, 24, 19, 0, 0, 0, time.UTC)
	l := lastVisits{}.visit(evening)
	if want := evening.Add(-24 * time.Hour); !l.Since.UpTo.Equal(want) {
		t.Errorf("the first news begin at %s, want %s", l.Since.UpTo, want)
	}
	l.Last = visit{At: evening, UpTo: evening.Add(-time.Hour)}
	if again := l.visit(evening.Add(10 * time.Minute)); again.Since != l.Since {
		t.Errorf("ten minutes later the news begin at %s, want the same news", again.Since.UpTo)
	}
	if morning := l.visit(evening.Add(14 * time.Hour)); morning.Since != l.Last {
		t.Errorf("the next morning the news begin at %s, want where the evening's ended", morning.Since.UpTo)
	}
}

func TestKeptGPUsAreNotFree(t *testing.T) {
	now := time.Now()
	var out bytes.Buffer
	err := printGPUUsers(&term.IO{Stdout: &out}, overview{Share: api.Share{Fraction: 0.25, GPUSeconds: 5400}, GPUs: []api.GPUTimeline{
		{Name: "a", Index: 0, State: "idle"},
		{Name: "a", Index: 1, State: "idle", Kept: &api.Kept{Experiment: 315, User: "tom"}},
		{Name: "a", Index: 2, State: "busy", Spans: []api.Span{{User: "ana", Running: true, To: new(now.Add(time.Hour))}, {User: "next"}}},
		{Name: "b", Index: 0, State: "unavailable"},
	}}, now)
	got := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{"1 of 4 GPUs free: a:0 USED BY", "ana 1 ~" + api.ClockText(now.Add(time.Hour), now) + " a:2", "reserved for run 315 of tom", "(unavailable) 1", "25% (1.5 GPU hours)"} {
		if err != nil || !strings.Contains(got, want) {
			t.Errorf("got %q, %v; want %q in it", got, err, want)
		}
	}
}
