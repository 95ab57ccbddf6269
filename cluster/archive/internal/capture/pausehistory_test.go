//go:build full

package capture

import (
	"testing"
	"time"
)

func TestRhythmFollowsThePauses(t *testing.T) {
	for pause, want := range map[time.Duration]time.Duration{300 * time.Millisecond: 200 * time.Millisecond, time.Hour: settle} {
		var r pauseHistory
		for i := range 50 {
			written := time.Unix(0, 0).Add(time.Duration(i) * pause)
			for quiet := time.Duration(0); quiet < pause && r.observe(write{at: written, part: "model.pt"}, written.Add(quiet)) > 0; {
				quiet += 50 * time.Millisecond
			}
		}
		if got := r.quiet(); got != want {
			t.Errorf("a save every %v ends after %v, want %v", pause, got, want)
		}
	}
}
