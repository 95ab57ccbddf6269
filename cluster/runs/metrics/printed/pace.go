package printed

import (
	"slices"
	"time"
)

// Speed is how fast a run progresses. The scheduler's estimator turns it into a remaining time.
type Speed struct {
	// Whole is how long the entire run takes at this speed, or 0 if that is unknown.
	Whole time.Duration
	// Since is how long ago its progress last grew.
	Since time.Duration
	// Epochs is the number of complete epochs that were timed, or 0 if only the fraction was.
	Epochs int
	// Silent is set if the run has been quiet for so long that its speed no longer applies.
	Silent bool
}

// Pace measures the speed of a run: from the median of its complete epochs, and until there is one,
// from the growth of its fraction. The zero value is ready to use. It is not safe for concurrent
// use.
type Pace struct {
	epoch int
	began time.Time // of the epoch; zero when that was not seen
	took  []time.Duration

	first, last sighting // of a fraction
}

type sighting struct {
	at       time.Time
	fraction float64
}

// A speed is based on the latest epochs, since a run may slow down, or on a twentieth of the run.
const (
	paceEpochs   = 15
	paceFraction = 0.05
)

// Measure records a run's current progress and returns its speed.
func (p *Pace) Measure(now time.Time, at Progress) Speed {
	p.countEpochs(now, at.Epoch)
	switch {
	case p.first.at.IsZero() || at.Fraction < p.last.fraction: // it has started over
		p.first, p.last = sighting{now, at.Fraction}, sighting{now, at.Fraction}
	case at.Fraction > p.last.fraction:
		p.last = sighting{now, at.Fraction}
	}
	since := now.Sub(p.last.at)
	switch grown := p.last.fraction - p.first.fraction; {
	case at.Epochs > 0 && len(p.took) > 0:
		const longest = float64(10 * 365 * 24 * time.Hour)
		return Speed{Whole: time.Duration(min(longest, float64(at.Epochs)*float64(median(p.took)))), Since: since, Epochs: len(p.took)}
	case at.Epochs > 0 && grown >= paceFraction:
		return Speed{Whole: time.Duration(float64(p.last.at.Sub(p.first.at)) / grown), Since: since}
	}
	return Speed{}
}

func (p *Pace) countEpochs(now time.Time, epoch int) {
	switch {
	case epoch == p.epoch:
		return
	case epoch < p.epoch:
		p.took = nil
	case !p.began.IsZero():
		n := epoch - p.epoch // short ones may end between two looks
		p.took = append(p.took, now.Sub(p.began)/time.Duration(n))
		p.took = p.took[max(0, len(p.took)-paceEpochs):]
	}
	p.began = now
	if p.epoch == 0 {
		p.began = time.Time{} // seen somewhere in its middle
	}
	p.epoch = epoch
}

func median(list []time.Duration) time.Duration {
	sorted := slices.Sorted(slices.Values(list))
	return sorted[len(sorted)/2]
}
