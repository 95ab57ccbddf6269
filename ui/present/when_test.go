package present

import (
	"net/url"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

func TestTimesAsPeopleWriteThem(t *testing.T) {
	seoul, err := zoneOf("Asia/Seoul")
	if err != nil {
		t.Fatal(err)
	}
	// The 20th in Seoul.
	c := clock{now: time.Date(2026, 12, 19, 20, 30, 0, 0, time.UTC), zone: seoul}
	for text, want := range map[string]string{
		"2026-12-19":                   "2026-12-18T15:00:00Z 24h0m0s",
		"today":                        "2026-12-19T15:00:00Z 24h0m0s",
		"Yesterday":                    "2026-12-18T15:00:00Z 24h0m0s",
		"now":                          "2026-12-19T20:30:00Z 1ns",
		"-7d":                          "2026-12-12T20:30:00Z 1ns",
		"-90m":                         "2026-12-19T19:00:00Z 1ns",
		"2026-12-19T14:30":             "2026-12-19T05:30:00Z 1m0s",
		"2026-12-19 14:30:05":          "2026-12-19T05:30:05Z 1s",
		"2026-12-19T14:30Z":            "2026-12-19T14:30:00Z 1m0s",
		"2026-12-19T14:30:05.25+01:00": "2026-12-19T13:30:05.25Z 1ns",
		"2026-12-19T14:30:05 01:00":    "2026-12-19T13:30:05Z 1s", // an unescaped + in a URL
		"2026-12-19T14:30:05.25":       "2026-12-19T05:30:05.25Z 1ns",
		"19.12.2026":                   "",
		"2026-13-01":                   "",
		"2026-02-31":                   "",
		"2026-12-19T25:00":             "",
		"2026-12-19T14:30.5":           "",
		"7d":                           "",
		"-7y":                          "",
		"2026":                         "",
		"":                             "",
	} {
		got := ""
		if p, is := c.period(text); is {
			got = p.from.UTC().Format(time.RFC3339Nano) + " " + p.to.Sub(p.from).String()
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
	for text, hours := range map[string]int{"": 0, "+09:00": 9, " 09:00": 9, "-03:00": -3, "Europe/Berlin": 1} {
		zone, err := zoneOf(text)
		if err != nil {
			t.Fatal(text, err)
		}
		if _, ahead := c.now.In(zone).Zone(); ahead != hours*3600 {
			t.Errorf("%q is %d s ahead", text, ahead)
		}
	}
	for _, bad := range []string{"Local", "Mars/Olympus", "../etc/passwd", "9"} {
		if _, err := zoneOf(bad); err == nil {
			t.Errorf("%q is a time zone", bad)
		}
	}
}

// Reports for consecutive days count each run once.
func TestSpansCountEachRunOnce(t *testing.T) {
	now := time.Date(2026, 12, 20, 12, 0, 0, 0, time.UTC)
	at := func(text string) time.Time {
		v, err := time.Parse(time.RFC3339, text)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	runs := []*fsm.Experiment{{EndedAt: at("2026-12-18T23:59:59Z")}, {EndedAt: at("2026-12-19T00:00:00Z")}, {EndedAt: at("2026-12-19T23:59:59Z")}, {}}
	for want, days := range map[int][2]string{0b0001: {"", "2026-12-19"}, 0b0110: {"2026-12-19", "2026-12-20"}, 0b1000: {"2026-12-20", ""}, 0b1110: {"2026-12-19", ""}} {
		q, err := ParseQuery(url.Values{"since": {days[0]}, "until": {days[1]}}, "", now)
		if err != nil {
			t.Fatal(err)
		}
		got := 0
		for i, e := range runs {
			if q.during(e) {
				got |= 1 << i
			}
		}
		if got != want {
			t.Errorf("%v finds %04b, want %04b", days, got, want)
		}
	}
}

func FuzzTimes(f *testing.F) {
	for _, s := range []string{"2026-12-19", "-7d", "2026-12-19T14:30:05.25+01:00", "today", "0000-00-00", "9999-12-31t23:59:60z"} {
		f.Add(s)
	}
	c := clock{now: time.Date(2026, 12, 19, 20, 30, 0, 0, time.UTC), zone: time.UTC}
	f.Fuzz(func(t *testing.T, text string) {
		if p, is := c.period(text); is && !p.from.Before(p.to) {
			t.Errorf("%q is from %s to %s", text, p.from, p.to)
		}
	})
}
