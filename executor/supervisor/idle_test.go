//go:build full

package supervisor

import (
	"slices"
	"testing"
	"time"
)

func TestIdleness(t *testing.T) {
	type event struct {
		minute int
		key    bool   // a key press, or output
		ticks  uint64 // CPU ticks since the previous event
	}
	for _, c := range []struct {
		name   string
		events []event
		want   []idleStep // steps other than idleGoesOn, in order
	}{
		{"nothing happens", nil, []idleStep{idleWarn, idleOver}},
		{"a key answers the warning", []event{{minute: 27, key: true}}, []idleStep{idleWarn, idleWoken, idleWarn, idleOver}},
		{"it computes", []event{{minute: 10, ticks: 6000}, {minute: 20, ticks: 6000}, {minute: 30, ticks: 6000}, {minute: 50, ticks: 6000}}, []idleStep{idleWarn, idleOver}},
		{"a server that waits for people", []event{{minute: 10, ticks: 100}, {minute: 20, ticks: 100}}, []idleStep{idleWarn, idleOver}},
	} {
		t.Run(c.name, func(t *testing.T) {
			begin := time.Unix(1_000_000, 0)
			i := idleness{limit: 30 * time.Minute}
			used := begin
			ticks := uint64(5000)
			var got []idleStep
			for minute := range 120 {
				now := begin.Add(time.Duration(minute) * time.Minute)
				for _, e := range c.events {
					if e.minute == minute {
						ticks += e.ticks
						if e.key {
							used = now
						}
					}
				}
				step := i.look(now, used, ticks)
				if step != idleGoesOn {
					got = append(got, step)
				}
				if step == idleOver {
					last := 0 // minute of the last activity
					for _, e := range c.events {
						if e.key || e.ticks > 1000 {
							last = e.minute
						}
					}
					if minute != last+30 {
						t.Errorf("it ended in minute %d, want %d", minute, last+30)
					}
					break
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("steps %v, want %v", got, c.want)
			}
		})
	}
}
