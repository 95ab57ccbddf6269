//go:build full

package main

import (
	"strings"
	"testing"
)

func TestReserveAndScheduling(t *testing.T) {
	m, _ := newLab(t, 1).leader()
	for _, c := range []struct {
		args, want string
		code       int
	}{
		{"gpu reserve m1", "Missing machine or end time", exitUsage},
		{"gpu reserve m1 --to 25:00", "Invalid time", exitUsage},
		{"gpu reserve m1 --to +2h --maintenance --note driver", "reservation 1: m1 for maintenance until", 0},
		{"gpu reserve", "driver", 0},
		{"run --preemptible -- true", "added to the queue", 0},
		{"gpu fair-share", "project ", 0},
		{"gpu unreserve 1", "cancelled reservation 1", 0},
		{"gpu reserve", "No reservations", 0},
		{"admin scheduling --packing on", "order fair", 0},
		{"admin scheduling --order shortest", "packing on", 0},
		{"admin scheduling --order best", "Invalid --order", exitUsage},
	} {
		stdout, stderr, code := m.cvlab(strings.Fields(c.args)...)
		if got := strings.Join(strings.Fields(stdout+stderr), " "); code != c.code || !strings.Contains(got, c.want) {
			t.Errorf("cvlab %s: exit code %d, %q; want %d, %q", c.args, code, got, c.code, c.want)
		}
	}
}
