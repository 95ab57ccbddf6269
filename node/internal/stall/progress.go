package stall

import (
	"math"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

const (
	// slowFactor is how many times longer than its twins' an epoch of a slow run takes.
	slowFactor = 3
	// minTwins is the number of twins needed for a comparison.
	minTwins = 2
	// twinWindow is how many runs before and after a run in its sweep are its twins.
	twinWindow = 16
	// minSlowLeft is the remaining time, in seconds, below which slowness is not worth reporting.
	minSlowLeft = 30
)

// Measured is the progress of a run with its speed.
type Measured struct {
	api.Progress
	// Whole is the number of seconds that the entire run takes at its speed, or 0 if unknown.
	Whole float64 `json:"whole_s,omitempty"`
}

// Annotate returns the progress of the given experiments, with their stalls, slowdowns and waits
// for data. all holds the progress of all running experiments. Statuses of earlier attempts are
// ignored.
func Annotate(v fsm.View, ids []uint64, all map[uint64]Measured, statuses []Status, now time.Time) map[uint64]api.Progress {
	byToken := map[fsm.Token]Status{}
	for _, s := range statuses { // each machine of a gang may report one
		byToken[s.Token] = s.merge(byToken[s.Token])
	}
	wanted := map[uint64]api.Progress{}
	for _, id := range ids {
		m, known := all[id]
		p := m.Progress
		if e := v.Experiment(id); e != nil && e.Status == fsm.Running {
			if s := byToken[e.Token]; s.Since != 0 {
				p = api.Progress{Epoch: p.Epoch, Epochs: p.Epochs, Fraction: p.Fraction, Stall: s.stall(now)}
				known = true
			} else if own, ok := epochTime(m); ok && (1-p.Fraction)*m.Whole >= minSlowLeft {
				p.Slow = slowdown(own, twinEpochs(v, e, all), s.WaitsForFiles)
			}
			if own, ok := epochTime(m); ok && p.Stall == nil {
				p.EpochTime = time.Duration(own * float64(time.Second))
			}
			if p.Stall == nil {
				p.LoaderWait = byToken[e.Token].Loader.show()
			}
		}
		if known || p.LoaderWait != nil {
			wanted[id] = p
		}
	}
	return wanted
}

// merge combines the statuses that two machines report of one attempt.
func (s Status) merge(other Status) Status {
	s.Since = max(s.Since, other.Since)
	s.Longest = max(s.Longest, other.Longest)
	s.WaitsForFiles = s.WaitsForFiles || other.WaitsForFiles
	if other.Loader.Percent > s.Loader.Percent {
		s.Loader = other.Loader
	}
	return s
}

func (s Status) stall(now time.Time) *api.Stall {
	x := &api.Stall{Since: time.Unix(s.Since, 0).UTC(), LongestPause: float64(s.Longest)}
	// Event streams send every change of the sentence, so it changes once a minute.
	quiet := max(now.Sub(x.Since), time.Second).Truncate(time.Second)
	if quiet > time.Minute {
		quiet = quiet.Truncate(time.Minute)
	}
	m := message.New("stall.stalled", "quiet", quiet, "longest", time.Duration(s.Longest)*time.Second)
	if s.Longest == 0 {
		m = message.New("stall.stalled_early", "quiet", quiet)
	}
	x.Sentence = x.Codes.Say("sentence", m)
	return x
}

// epochTime returns a run's seconds per epoch, if they are known.
func epochTime(m Measured) (float64, bool) {
	return m.Whole / float64(max(1, m.Epochs)), m.Whole > 0 && m.Epochs > 0
}

// twinEpochs returns the seconds per epoch of the nearby runs of e's sweep that are running, or
// have completed in one attempt.
func twinEpochs(v fsm.View, e *fsm.Experiment, all map[uint64]Measured) (times []float64) {
	b := v.Batch(e.Batch)
	if b == nil {
		return nil
	}
	for i := max(0, e.Ordinal-twinWindow); i < min(b.Count, e.Ordinal+twinWindow+1); i++ {
		switch sibling := v.Experiment(b.Member(i)); {
		case sibling == nil || sibling.ID == e.ID:
		case sibling.Status == fsm.Running:
			if seconds, ok := epochTime(all[sibling.ID]); ok {
				times = append(times, seconds)
			}
		case sibling.Status == fsm.Completed && sibling.Attempts == 1 && sibling.Results != nil && sibling.Results.Epoch > 0:
			times = append(times, sibling.EndedAt.Sub(sibling.StartedAt).Seconds()/float64(sibling.Results.Epoch))
		}
	}
	return times
}

// slowdown compares a run's seconds per epoch with its twins'. It returns nil unless it is slow.
func slowdown(own float64, twins []float64, waitsForFiles bool) *api.Slowdown {
	if len(twins) < minTwins {
		return nil
	}
	median := slices.Sorted(slices.Values(twins))[len(twins)/2]
	if median <= 0 || own < slowFactor*median {
		return nil
	}
	x := &api.Slowdown{Factor: math.Round(own / median), Twins: len(twins), WaitsForFiles: waitsForFiles}
	m := message.New("stall.slow", "factor", int(x.Factor), "twins", x.Twins)
	if waitsForFiles {
		m = message.New("stall.slow_files", "factor", int(x.Factor), "twins", x.Twins)
	}
	x.Sentence = x.Codes.Say("sentence", m)
	return x
}
