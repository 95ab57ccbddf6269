package api

import (
	"testing"
	"time"
)

func TestHeadline(t *testing.T) {
	now := time.Date(2026, 12, 25, 13, 45, 0, 0, time.FixedZone("", 9*3600))
	in := func(minutes time.Duration) *time.Time { return new(now.Add(minutes * time.Minute).UTC()) }
	for want, x := range map[string]Explanation{
		"2nd in line · about 14:20 (13:50–15:30)":              {Line: 2, Estimate: &Estimate{At: *in(35), Earliest: in(5), Latest: in(105)}},
		"21st in line · about tomorrow 01:45 (14:45 or later)": {Line: 21, Estimate: &Estimate{At: *in(720), Earliest: in(60)}},
		"1st in line · about 13:46:30":                         {Line: 1, Estimate: &Estimate{Seconds: 90}},
		"12th in line · start time unknown":                    {Line: 12},
	} {
		x.Summary = "all 16 GPUs busy"
		if got := x.Headline(now); got != "All 16 GPUs busy · "+want {
			t.Errorf("got %q, want it to end with %q", got, want)
		}
	}
}
