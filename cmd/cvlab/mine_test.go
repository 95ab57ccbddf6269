package main

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestNewsLastForAVisit(t *testing.T) {
	evening := time.Date(2026, 12, 24, 19, 0, 0, 0, time.UTC)
	l := lastLooks{}.visit(evening)
	if want := evening.Add(-24 * time.Hour); !l.Since.UpTo.Equal(want) {
		t.Errorf("the first news begin at %s, want %s", l.Since.UpTo, want)
	}
	l.Last = pastLook{At: evening, UpTo: evening.Add(-time.Hour)}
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
	err := (&program{stdout: &out}).printGlance(overview{Share: api.Share{Fraction: 0.25, GPUSeconds: 5400}, GPUs: []api.GPUTimeline{
		{Name: "a", Index: 0, State: "idle"},
		{Name: "a", Index: 1, State: "idle", Kept: &api.Kept{Experiment: 315, User: "tom"}},
		{Name: "a", Index: 2, State: "busy", Spans: []api.Span{{User: "ana", Running: true, To: new(now.Add(time.Hour))}, {User: "next"}}},
		{Name: "b", Index: 0, State: "unavailable"},
	}}, now)
	got := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{"1 of 4 GPUs free: a:0 WHO", "ana 1 ~" + api.ClockText(now.Add(time.Hour), now) + " a:2", "kept for experiment 315 of tom", "(unavailable) 1", "25% (1.5 GPU hours)"} {
		if err != nil || !strings.Contains(got, want) {
			t.Errorf("got %q, %v; want %q in it", got, err, want)
		}
	}
}

func TestMine(t *testing.T) {
	l := newLab(t, 1)
	m, _ := l.leader()
	broken := l.submit(m, api.AddRequest{Name: "broken", Command: []string{"sh", "-c", "echo 'ValueError: no such class' >&2; exit 3"}, Retries: new(0)})
	sweep := l.submit(m, api.AddRequest{Name: "tune", Config: "device: cpu\nlr: [1, 2]\ncvlab: {command: \"true\"}\n"})
	l.submit(m, api.AddRequest{Name: "later", Command: []string{"true"}, Hold: true})
	m.must("cancel", word(l.submit(m, api.AddRequest{Name: "unwanted", Command: []string{"true"}, Hold: true})))
	l.waitStatus(m, broken, fsm.Failed)
	l.waitStatus(m, sweep, fsm.Completed)
	l.waitStatus(m, sweep+1, fsm.Completed)

	for range 2 { // a second look at once loses nothing
		out := m.must("mine")
		got := strings.Join(strings.Fields(out), " ")
		for _, want := range []string{"broken failed", "ValueError: no such class", "sweep 2 tune 2 completed", "running: nothing", "later held", "your share"} {
			if !strings.Contains(got, want) || strings.Contains(got, "unwanted") {
				t.Fatalf("want %q, and not what was cancelled, in:\n%s", want, out)
			}
		}
	}
	if out := m.must("mine", "--since", "now"); strings.Contains(out, "broken") {
		t.Errorf("--since now shows what ended before:\n%s", out)
	}
	if _, stderr, code := m.cvlab("mine", "--since", "soon"); code == 0 || !strings.Contains(stderr, "soon") {
		t.Errorf("--since soon: exit code %d, %s", code, stderr)
	}
	var x overview
	if err := json.Unmarshal([]byte(m.must("mine", "--json")), &x); err != nil || len(x.Ended) != 3 || len(x.Sweeps) != 1 || len(x.Waiting) != 1 {
		t.Errorf("as JSON: %+v, %v", x, err)
	}
}
