package printed

import (
	"testing"
	"time"
)

// A run is looked at each second; what is said of its end must come true as long as it keeps its pace.
func TestPace(t *testing.T) {
	begin := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		name         string
		epoch, whole time.Duration // of the run
		from, look   time.Duration // watched from then on, asked then
		bar          bool          // whether it shows a bar within the epoch
		left         time.Duration // wanted, within an eighth
		pace         int
	}{
		{"nothing seen yet", time.Minute, 10 * time.Minute, 0, 20 * time.Second, true, 0, 0},
		{"by its bar", time.Minute, 10 * time.Minute, 0, 50 * time.Second, true, 550 * time.Second, 0},
		{"by whole epochs", time.Minute, 10 * time.Minute, 0, 330 * time.Second, true, 270 * time.Second, 4},
		{"by epochs, without a bar", time.Minute, 10 * time.Minute, 0, 330 * time.Second, false, 270 * time.Second, 4},
		{"watched from the middle on", time.Minute, 10 * time.Minute, 290 * time.Second, 420 * time.Second, true, 180 * time.Second, 2},
		{"quick epochs", 300 * time.Millisecond, time.Minute, 0, 30 * time.Second, false, 30 * time.Second, 15},
		{"at its end", time.Minute, 10 * time.Minute, 0, 10 * time.Minute, true, 0, 8},
	} {
		t.Run(c.name, func(t *testing.T) {
			var p Pace
			var left time.Duration
			var pace int
			for at := c.from; at <= c.look; at += time.Second {
				here := Progress{Epochs: int(c.whole / c.epoch), Epoch: min(int(at/c.epoch)+1, int(c.whole/c.epoch)), Fraction: float64(at) / float64(c.whole)}
				if !c.bar {
					here.Fraction = float64(here.Epoch-1) / float64(here.Epochs)
				}
				speed := p.Measure(begin.Add(at), here)
				left, pace = max(0, time.Duration((1-here.Fraction)*float64(speed.Whole))-speed.Since), speed.Epochs
			}
			if diff := (left - c.left).Abs(); diff > c.left/8 || pace != c.pace {
				t.Errorf("%s left by %d epochs, want %s by %d", left, pace, c.left, c.pace)
			}
		})
	}
	t.Run("a run that begins anew", func(t *testing.T) {
		var p Pace
		for i := range 100 {
			p.Measure(begin.Add(time.Duration(i)*time.Second), Progress{Epoch: i/10 + 1, Epochs: 20, Fraction: float64(i) / 200})
		}
		if speed := p.Measure(begin.Add(200*time.Second), Progress{Epoch: 1, Epochs: 20}); speed != (Speed{}) {
			t.Errorf("kept the speed of the run before: %+v", speed)
		}
	})
}
