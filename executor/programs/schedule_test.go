//go:build full

package programs

import (
	"testing"
	"time"
)

func TestOnlyLongProgramsEarnQuickScans(t *testing.T) {
	for took, want := range map[time.Duration]int{10 * time.Millisecond: 0, time.Second: 10, time.Hour: maxExtra} {
		s := newSchedule(time.Time{})
		s.noteScan(s.began.Add(time.Hour))
		s.noteProgram(took)
		var quick int
		// The script goes on with many short commands.
		for range 10 * maxExtra {
			s.changed = s.scanned
			if s.next().Sub(s.scanned) == minPause {
				quick++
			}
			s.noteScan(s.next())
		}
		if quick != want {
			t.Errorf("after a program of %v, %d scans were quick, want %d", took, quick, want)
		}
	}
}
