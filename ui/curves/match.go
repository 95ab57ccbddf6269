package curves

import (
	"math"
	"path"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/ui/api"
)

// This file decides which value of each series belongs to the best value of the goal.

// fewSteps is how far apart the values of one evaluation may be. Loggers such as W&B advance the
// step with every call.
const fewSteps = 4

func stepOf(p formats.Point) float64  { return p.Step }
func epochOf(p formats.Point) float64 { return p.Epoch }

func finite(v float64) bool { return !math.IsNaN(v) && !math.IsInf(v, 0) }

// place locates the goal's best value among its values at the same step, or in the same epoch.
type place struct{ index, count int }

// matcher finds the values that belong to the first best value of a goal.
type matcher struct {
	run  *metrics.Run
	goal *metrics.Series
	// best and last are points of the goal. previous is the step of the evaluation before best.
	best, last      formats.Point
	previous        float64
	atStep, inEpoch place
	err             error
}

// readRow returns the row of a goal among the series of a run, or nil if the goal has no value.
func readRow(run *metrics.Run, all []metrics.Series, splits []metricname.Split, of Goal) (*ResultRow, error) {
	m := matcher{run: run}
	for i := range all {
		if all[i].Key == of.Metric && all[i].File != SystemFile && all[i].All.Finite > 0 {
			m.goal = &all[i]
		}
	}
	if m.goal == nil || !m.locate(of.Goal) {
		return nil, m.err
	}
	row := &ResultRow{Metric: of.Metric, Goal: of.Goal, Step: m.best.Step, Epoch: m.best.Epoch, Values: map[string]float64{of.Metric: m.best.Value}}
	row.Source = run.SourceOf(m.goal, m.best.Step, m.best.Value)
	for i := range all {
		s := &all[i]
		if s == m.goal || s.File == SystemFile || s.All.Finite == 0 {
			continue
		}
		p, found := m.match(s, splits[i])
		if !found {
			continue
		}
		row.Values[s.Key] = p.Value
		// Event files have no epochs, but frameworks log them as a series.
		if math.IsNaN(row.Epoch) && path.Base(s.Key) == "epoch" && p.Step == row.Step {
			row.Epoch = p.Value
		}
	}
	return row, m.err
}

// visit visits the finite points of a series in a range.
func (m *matcher) visit(s *metrics.Series, position func(formats.Point) float64, low, high float64, visit func(formats.Point)) {
	if m.err == nil {
		m.err = m.run.Between(s, position, low, high, func(p formats.Point) {
			if finite(p.Value) {
				visit(p)
			}
		})
	}
}

// locate finds the goal's first best value.
func (m *matcher) locate(goal fsm.Goal) bool {
	value := m.goal.All.Max
	step := m.goal.All.MaxStep
	if goal == fsm.Min {
		value = m.goal.All.Min
		step = m.goal.All.MinStep
	}
	found := false
	count := func(at *place, p formats.Point) {
		at.count++
		if !found && p.Step == step && p.Value == value {
			m.best = p
			at.index = at.count - 1
			found = true
		}
	}
	m.visit(m.goal, stepOf, step, step, func(p formats.Point) { count(&m.atStep, p) })
	if found && !math.IsNaN(m.best.Epoch) {
		found = false
		m.visit(m.goal, epochOf, m.best.Epoch, m.best.Epoch, func(p formats.Point) { count(&m.inEpoch, p) })
	}
	m.previous = math.Inf(-1)
	m.last = m.end(m.goal)
	m.visit(m.goal, stepOf, math.Inf(-1), below(step), func(p formats.Point) { m.previous = max(m.previous, p.Step) })
	return found && m.err == nil
}

func below(v float64) float64 { return math.Nextafter(v, math.Inf(-1)) }
func above(v float64) float64 { return math.Nextafter(v, math.Inf(1)) }

// end returns the last finite point of a series.
func (m *matcher) end(s *metrics.Series) formats.Point {
	last := formats.Point{Step: s.LastStep, Epoch: math.NaN()}
	m.visit(s, stepOf, s.LastStep, s.LastStep, func(p formats.Point) { last = p })
	return last
}

// match returns the point of a series that belongs to the goal's best value.
func (m *matcher) match(s *metrics.Series, split metricname.Split) (formats.Point, bool) {
	// A running value, such as the training loss, is logged at its own interval. Any other value is
	// the outcome of one evaluation.
	running := split == metricname.SplitTrain || (split == metricname.SplitUnknown && (metricname.IsLoss(s.Key) || metricname.GuessGoal(s.Key) == ""))
	end := m.end(s)
	step := m.best.Step
	if !m.sharesSteps(s, end) {
		epoch := m.best.Epoch
		if math.IsNaN(epoch) || math.IsNaN(end.Epoch) {
			return end, false
		}
		if m.inEpoch.count == 1 && running { // epochs may be fractional
			return m.pick(s, epochOf, above(epoch-1), epoch, place{}, true)
		}
		p, found := m.pick(s, epochOf, epoch, epoch, m.inEpoch, running)
		return p, found && (m.inEpoch.index == m.inEpoch.count-1 || s.All.Finite == m.goal.All.Finite)
	}
	if p, found := m.pick(s, stepOf, step, step, m.atStep, running); found || s.Unsorted {
		return p, found
	}
	// A series that is logged as often as the goal, but always a little before or after it.
	offset := s.All.From - m.goal.All.From
	paired := (s.All.N == m.goal.All.N && s.All.To-m.goal.All.To == offset) || (m.inEpoch.count == 1 && !math.IsNaN(end.Epoch))
	interval := (m.goal.All.To - m.goal.All.From) / float64(m.goal.All.N-1) // NaN for a single value
	isShifted := offset != 0 && math.Abs(offset) <= fewSteps && !(math.Abs(offset) >= interval)
	if paired && isShifted && (s.File == m.goal.File || s.All.N > 1) {
		if p, found := m.pick(s, stepOf, step+offset, step+offset, m.atStep, running); found && (!running || s.All.N == m.goal.All.N) {
			return p, true
		}
	}
	if !running {
		return end, false
	}
	return m.pick(s, stepOf, above(m.previous), step, place{}, true)
}

// sharesSteps reports whether the steps of a series count the same thing as those of the goal. One
// may count batches and the other epochs.
func (m *matcher) sharesSteps(s *metrics.Series, end formats.Point) bool {
	// In trackers' files, each series has its own steps.
	if s.File == m.goal.File && !strings.Contains(s.File, ".tfevents.") && !strings.Contains(s.File, "mlflow") {
		// mmengine counts validations in epochs and training in iterations, in one file.
		mixed := m.last.Step > 0 && m.last.Step == m.last.Epoch && end.Step > end.Epoch+1
		return !mixed
	}
	if !math.IsNaN(end.Epoch) && !math.IsNaN(m.last.Epoch) {
		own := m.last.Step == m.last.Epoch
		other := end.Step == end.Epoch
		if own || other {
			return own && other
		}
	}
	a := s.All.To + 1
	b := m.goal.All.To + 1
	return max(a, b) <= 2*min(a, b)
}

// pick returns one of the points in a range that do not belong to another epoch. If they are as
// many as the goal's, it is the corresponding one. Otherwise it is the last of a running value and
// the first of an evaluation, which may be repeated with another model after training. Running
// values that are printed after the goal's value do not count.
func (m *matcher) pick(s *metrics.Series, position func(formats.Point) float64, low, high float64, at place, running bool) (formats.Point, bool) {
	var first, same, last, earlier formats.Point
	n := 0
	hasEarlier := false
	m.visit(s, position, low, high, func(p formats.Point) {
		if p.Epoch > m.best.Epoch || p.Epoch <= m.best.Epoch-1 {
			return
		}
		if n == 0 {
			first = p
		}
		if n == at.index {
			same = p
		}
		if p.Wall <= m.best.Wall && (!hasEarlier || earlier.Wall < m.best.Wall) {
			earlier = p
			hasEarlier = true
		}
		last = p
		n++
	})
	// The batches below a line such as "Epoch 3 loss=0.5 val_acc=0.9" have its position.
	trainsOn := s.File == api.OutputFile && hasEarlier && last.Wall > m.best.Wall
	switch {
	case n == at.count:
		return same, n > 0
	case s.Unsorted && n > 1:
		return last, false // several trainings in one series
	case running && trainsOn:
		return earlier, true
	case running:
		return last, n > 0
	}
	return first, n == 1 || (n > 1 && at.index == 0)
}
