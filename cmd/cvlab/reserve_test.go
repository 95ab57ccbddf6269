package main

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/ui/api"
)

func TestReadPeriod(t *testing.T) {
	now := time.Date(2026, 12, 25, 12, 0, 0, 0, time.FixedZone("", 9*3600))
	for _, c := range [][3]string{
		{"", "90s", "12:00:00 12:01:30"},
		{"22:00", "6:00", "22:00 tomorrow 06:00"},
		{"tomorrow 9:00", "+2h", "tomorrow 09:00 tomorrow 11:00"},
		{"+1h", "1d3h", "13:00 tomorrow 15:00"},
		{"2026-12-27 09:00", "2027-01-02T00:00:00Z", "Sun Dec 27 09:00 2027-01-02 09:00"},
	} {
		from, to, err := readPeriod(c[0], c[1], now)
		if got := api.ClockText(*cmp.Or(from, &now), now) + " " + api.ClockText(to, now); err != nil || got != c[2] {
			t.Errorf("%q: got %q, %v", c, got, err)
		}
	}
}

func TestReserveAndScheduling(t *testing.T) {
	m, _ := newLab(t, 1).leader()
	for _, c := range []struct {
		args, want string
		code       int
	}{
		{"reserve m1", "the end", exitUsage},
		{"reserve m1 --to 25:00", "is not a time", exitUsage},
		{"reserve m1 --to +2h --maintenance --note driver", "reservation 1: m1 for maintenance until", 0},
		{"reserve", "driver", 0},
		{"run --preemptible -- true", "starts over", 0},
		{"share", "project ", 0},
		{"unreserve 1", "has ended", 0},
		{"reserve", "nothing is reserved", 0},
		{"scheduling --packing on", "order fair", 0},
		{"scheduling --order shortest", "packing on", 0},
		{"scheduling --order best", "--order takes", exitUsage},
	} {
		stdout, stderr, code := m.cvlab(strings.Fields(c.args)...)
		if got := strings.Join(strings.Fields(stdout+stderr), " "); code != c.code || !strings.Contains(got, c.want) {
			t.Errorf("cvlab %s: exit code %d, %q; want %d, %q", c.args, code, got, c.code, c.want)
		}
	}
}
