package api

import (
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

func TestHeadline(t *testing.T) {
	now := time.Date(2026, 12, 25, 13, 45, 0, 0, time.FixedZone("", 9*3600))
	in := func(minutes time.Duration) *time.Time { return new(now.Add(minutes * time.Minute).UTC()) }
	for want, x := range map[string]Explanation{
		"2nd in line · about 14:20 (13:50–15:30)":              {Line: 2, Estimate: &Estimate{At: *in(35), Earliest: in(5), Latest: in(105)}},
		"21st in line · about tomorrow 01:45 (14:45 or later)": {Line: 21, Estimate: &Estimate{At: *in(720), Earliest: in(60)}},
		"1st in line · about 13:46":                            {Line: 1, Estimate: &Estimate{At: *in(1)}},
		"12th in line · start time unknown":                    {Line: 12},
	} {
		x.Summary = "all 16 GPUs busy"
		if got := x.Headline(now); got != "All 16 GPUs busy · "+want {
			t.Errorf("got %q, want it to end with %q", got, want)
		}
	}
}

func TestEstimateTexts(t *testing.T) {
	now := time.Date(2026, 12, 25, 13, 45, 20, 0, time.UTC)
	in := func(d time.Duration) *time.Time { return new(now.Add(d)) }
	for _, c := range []struct {
		e          *Estimate
		text, left string
	}{
		{nil, "unknown", "unknown"},
		{&Estimate{At: now, Overrun: true}, "unknown (overrun)", "unknown (overrun)"},
		{&Estimate{At: *in(8 * time.Second), Earliest: &now, Latest: in(16 * time.Second)}, "about 13:45", "<1m"},
		{&Estimate{At: *in(-5 * time.Minute), Earliest: in(-time.Hour), Latest: in(-time.Minute)}, "any moment", "<1m"},
		{&Estimate{At: *in(-5 * time.Minute), Earliest: in(-time.Hour), Latest: in(time.Hour)}, "any moment (by 14:46)", "<1m"},
		{&Estimate{At: *in(19 * time.Minute), Earliest: in(-time.Hour), Latest: in(30 * time.Minute)}, "about 14:04 (13:45–14:16)", "19m"},
		{&Estimate{At: *in(time.Hour - 10*time.Second)}, "about 14:45", "1h00m"},
		{&Estimate{At: *in(51 * time.Hour)}, "about Sun Dec 27 16:45", "2d03h"},
	} {
		if text, left := c.e.Text(now), c.e.LeftText(now); text != c.text || left != c.left {
			t.Errorf("%+v: got %q and %q, want %q and %q", c.e, text, left, c.text, c.left)
		}
	}
}

func TestExpectedText(t *testing.T) {
	now := time.Date(2026, 12, 25, 13, 45, 0, 0, time.UTC)
	soon := &Estimate{At: now.Add(19 * time.Minute)}
	for want, e := range map[string]Experiment{
		"19m left":            {Status: fsm.Running, ExpectedEnd: soon},
		"overrun":             {Status: fsm.Running, ExpectedEnd: &Estimate{Overrun: true}},
		"end unknown":         {Status: fsm.Running},
		"starts at ~14:04":    {Status: fsm.Pending, ExpectedStart: soon},
		"starts any moment":   {Status: fsm.Pending, ExpectedStart: &Estimate{At: now}},
		"continues at ~14:04": {Status: fsm.Pending, ExpectedStart: soon, Paused: &Pause{}},
		"start unknown":       {Status: fsm.Pending, ExpectedStart: &Estimate{Overrun: true}},
		"":                    {Status: fsm.Held},
	} {
		if got := e.ExpectedText(now); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAvailabilityText(t *testing.T) {
	now := time.Date(2026, 12, 25, 7, 0, 0, 0, time.UTC)
	in := func(seconds time.Duration) *Estimate { return &Estimate{At: now.Add(seconds * time.Second)} }
	for want, free := range map[string][]FreeGPUs{
		"1 GPU now, 2 at 07:10, 4 at 07:25": {{GPUs: 1}, {GPUs: 2, From: in(600)}, {GPUs: 4, From: in(1500)}},
		"2 GPUs at 07:10":                   {{GPUs: 1, From: in(600)}, {GPUs: 2, From: in(610)}},
		"":                                  nil,
	} {
		if got := (Availability{Free: free}).Text(now); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
