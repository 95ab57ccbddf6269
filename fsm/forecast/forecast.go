// Package forecast estimates how long a run will take, from its progress or from the run times of
// similar runs. It uses integer arithmetic, so that every machine gets the same result.
//
// The package knows nothing of the state. fsm.Forecaster selects its inputs.
package forecast

import (
	"slices"
	"time"
)

// Basis specifies the data that a forecast is based on.
type Basis string

// Values of Basis, most informative first.
const (
	BasisProgress Basis = "progress"
	BasisSweep    Basis = "sweep"
	BasisProgram  Basis = "program"
	BasisPerson   Basis = "person"
	BasisProject  Basis = "project"
	BasisLimit    Basis = "limit"
	BasisNone     Basis = "" // a guess: usable for ordering, but not to be shown or relied on
)

// Forecast estimates a remaining run time. Expected is the median, and about 80% of cases fall
// between Low and High.
type Forecast struct {
	Low, Expected, High time.Duration
	Basis               Basis
	// Overrun is set if the run has taken far longer than its forecast allowed.
	Overrun bool `json:",omitempty"`
	// rough is set if the earlier runs say little about this one.
	rough bool
	// scaled is set if it is the fraction of the time limit that earlier runs used.
	scaled bool
}

const (
	// longestRun bounds forecasts, so that their sums cannot overflow.
	longestRun = 365 * 24 * time.Hour
	// overrunGrace is the least time by which a run must exceed its forecast to have overrun it.
	overrunGrace = 15 * time.Second
	// million is the denominator of all fractions.
	million = 1_000_000
)

// Reliable reports whether a forecast is good enough to be shown: it is based on progress, a sweep,
// a program whose runs take similar times or a time limit, and has not been overrun.
func (f Forecast) Reliable() bool { return f.Basis != BasisNone && !f.rough && !f.Overrun }

// Informative reports whether the scheduler acts on a forecast: it is reliable, or at least derived
// from the run's own time limit. Other forecasts would order and place runs by chance, which
// shortens no wait and prolongs the longest.
func (f Forecast) Informative() bool { return f.Reliable() || (f.scaled && !f.Overrun) }

// Within caps a forecast at what is left of a time limit, which is also the forecast when nothing
// else is known. A timeLimit of 0 means none.
func (f Forecast) Within(timeLimit, ran time.Duration) Forecast {
	most := longestRun
	if timeLimit > 0 {
		most = min(most, max(0, timeLimit-ran))
		if f.Basis == BasisNone {
			return Forecast{Low: most / 10, Expected: most, High: most, Basis: BasisLimit}
		}
	}
	f.Low = min(f.Low, most)
	f.Expected = min(f.Expected, most)
	f.High = min(f.High, most)
	return f
}

// Outlasted corrects the forecast of a whole run if running siblings have already taken longer.
// silent holds their run times in ascending order, and h is the history that gave the forecast.
func (f Forecast) Outlasted(silent []time.Duration, h *History) Forecast {
	from, _ := slices.BinarySearch(silent, f.Expected+1)
	longer := silent[from:]
	if len(longer) == 0 {
		return f
	}
	samples := 0 // the siblings that the forecast is based on
	if f.Basis == BasisSweep {
		samples = len(h.ran)
	}
	if len(longer) >= samples {
		median := longer[len(longer)/2]
		f.rough = f.rough || median > f.High+overrunGrace
		f.Expected = median
		if samples == 0 {
			f.Low = max(f.Low, longer[0]/2)
		}
	}
	f.High = max(f.High, 2*longer[len(longer)-1])
	return f
}

// millis is a time in milliseconds. Unlike a time.Duration, it can be multiplied by a million.
type millis = int64

func duration(m millis) time.Duration { return time.Duration(m) * time.Millisecond }
