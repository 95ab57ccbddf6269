package history

import (
	"cmp"
	"math"
	"slices"
)

// trainingShare is the least part of the time between two evaluations that is spent on training.
const trainingShare = 0.6

// cadence is how much a program usually trains between two values of a score.
type cadence struct {
	// hasLosses is set if a training loss precedes or accompanies every score.
	hasLosses bool
	losses    int64   // 0 if unknown
	seconds   float64 // 0 if unknown
	atLeast   float64 // a lower bound of seconds, or 0
	// slack is the time within which a loss may follow the score of its own epoch.
	slack float64
}

// trainingOf returns the densest training loss of a log, or an empty pair.
func trainingOf(log []*Pair) *Pair {
	densest := new(Pair)
	for _, p := range log {
		isDenser := p.Before.Len+p.After.Len > densest.Before.Len+densest.After.Len
		if p.Role == TrainingLoss && isDenser {
			densest = p
		}
	}
	return densest
}

// between returns the usual number of points between two marks, or 0. The last interval alone may
// lack a point that would have followed.
func (c Curve) between(marks Curve, slack float64) (most int64) {
	for i := max(1, marks.Len-2); i < marks.Len; i++ {
		most = max(most, c.until(marks.At(i).Wall+slack)-c.until(marks.At(i-1).Wall+slack))
	}
	return most
}

// shortestTime returns the least time between two of the last points of any curve, or 0.
func (s Start) shortestTime(curves ...Curve) (least float64) {
	for _, c := range curves {
		if took := s.shortestInterval(c).Wall; least == 0 || (0 < took && took < least) {
			least = took
		}
	}
	return least
}

func cadenceOf(score, loss *Pair, log []*Pair, start Start) cadence {
	// The attempt's first interval may begin at a save between two evaluations.
	later := score.After.From(min(MaxStartup, score.After.Len))
	c := cadence{
		hasLosses: loss.Before.Len > 0 && loss.Before.Len >= score.Before.Len-1,
		seconds:   start.shortestTime(score.Before, later),
		atLeast:   start.shortestTime(score.After),
		slack:     max(resolution, start.shortestTime(loss.Before, loss.After)/4),
	}
	c.losses = max(loss.Before.between(score.Before, c.slack), loss.After.between(later, c.slack))
	if c.losses == 0 && score.Before.Len == 1 {
		c.losses = loss.Before.until(score.Before.At(0).Wall + c.slack)
	}
	c.losses = max(c.losses, loss.After.between(score.After, 0))
	if i := slices.IndexFunc(log, func(p *Pair) bool { return p.Named }); i >= 0 {
		// A program that evaluates within its epochs would print its steps.
		if epoch := start.shortestInterval(log[i].Before); epoch.Step == 1 {
			c.losses = cmp.Or(c.losses, loss.Before.between(log[i].Before, 0))
			c.atLeast = cmp.Or(c.atLeast, epoch.Wall)
		}
	}
	return c
}

// dueAfter returns the share of the usual training that separates the save from the next score,
// given the time of its latest one. It is 0 if the interruption has cost the save's own score.
func (c cadence) dueAfter(latest float64, losses Curve, start Start) float64 {
	if c.hasLosses && c.losses > 0 {
		done := max(0, losses.until(start.Saved)-losses.until(latest+c.slack))
		return max(0, 1-float64(done)/float64(c.losses))
	}
	switch done := start.silenceSince(latest); {
	case c.seconds == 0 || math.IsNaN(done):
		return 1
	case done > trainingShare*c.seconds:
		return 0
	default:
		return 1 - done/c.seconds
	}
}

// silenceSince returns how long the attempt that wrote the save had by then run after a time.
func (s Start) silenceSince(wall float64) float64 {
	return max(0, s.Saved-max(wall, s.beganBy(s.Saved)))
}
