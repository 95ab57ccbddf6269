package trainings

import (
	"math"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

// Average sets the metrics of a run from those of its trainings, which Describe has listed. They
// are the means of the trainings that have the goal, in the last stage that has any, if these
// differ only in their seeds. goals may be empty.
func (s *Set) Average(r *fsm.Results, goals []curves.Goal) {
	r.Metrics, r.Rows = nil, nil
	list := s.holders(r, goals)
	if len(list) == 0 || s.omitted {
		return
	}
	if !areRepetitions(list) {
		list = s.lastStage(r, list)
	}
	if list = filter(list, func(t *fsm.Training) bool { return !t.State.Unfinished() }); !areRepetitions(list) {
		return
	}
	var all []*fsm.Results
	for _, t := range list {
		if t.Averaged = t.State == fsm.TrainingFinished && t.Results.DivergedLoss() == nil; t.Averaged {
			all = append(all, t.Results)
		}
	}
	if len(all) > 0 {
		r.Metrics = meanMetrics(all)
		r.Rows = meanRows(all, r.Metrics)
	}
}

func areRepetitions(list []*fsm.Training) bool {
	trials := make([]analysis.Trial, len(list))
	for i, t := range list {
		trials[i].Settings = t.Params
	}
	isSetting := func(k api.SettingKey) bool { return k.Role != seedRole && k.Role != labelRole }
	return !slices.ContainsFunc(analysis.NewTable(trials).Keys(), isSetting)
}

// lastStage omits the trainings of earlier stages: by their parameters, or because another one of
// the list has loaded what they saved.
func (s *Set) lastStage(r *fsm.Results, list []*fsm.Training) []*fsm.Training {
	processes := map[*fsm.Training]*process{}
	for i, t := range s.List {
		processes[&r.Trainings[i]] = &t.described().process
	}
	stageOf := func(t *fsm.Training) string {
		return textOf(filter(t.Params, func(p fsm.Param) bool { return p.Key == stageKey }))
	}
	return filter(list, func(t *fsm.Training) bool {
		buildsOnIt := func(o *fsm.Training) bool { return processes[o].loads(processes[t]) }
		return stageOf(t) == stageOf(list[len(list)-1]) && !slices.ContainsFunc(list, buildsOnIt)
	})
}

// holders returns the trainings that have the first of the goals that any has, or else the guessed
// one. Mere evaluations count only if no other has it.
func (s *Set) holders(r *fsm.Results, goals []curves.Goal) []*fsm.Training {
	var trained, others []*fsm.Training
	for i, t := range s.List {
		if t.trains() {
			trained = append(trained, &r.Trainings[i])
		} else {
			others = append(others, &r.Trainings[i])
		}
	}
	for _, goal := range append(slices.Clip(goals), curves.Goal{}) {
		for _, list := range [][]*fsm.Training{trained, others} {
			metric := goal.Metric
			if metric == "" {
				var all []*fsm.Results
				for _, t := range list {
					all = append(all, t.Results)
				}
				metric = fsm.GuessRanking(all...).Metric
			}
			if list = filter(list, func(t *fsm.Training) bool { return t.Results.Find(metric) != nil }); len(list) > 0 {
				return list
			}
		}
	}
	return filter(trained, func(t *fsm.Training) bool { return t.Results != nil }) // no name implies a goal
}

// meanMetrics returns the means of the metrics that all results have.
func meanMetrics(all []*fsm.Results) (means []fsm.Metric) {
	n := fsm.Real(len(all))
	for _, m := range all[0].Metrics {
		count := 1
		for _, r := range all[1:] {
			if i := slices.Index(r.Names(), m.Name); i >= 0 {
				m.Last += r.Metrics[i].Last
				m.Min += r.Metrics[i].Min
				m.Max += r.Metrics[i].Max
				count++
			}
		}
		if count == len(all) {
			m.Last = m.Last / n
			m.Min = m.Min / n
			m.Max = m.Max / n
			means = append(means, m)
		}
	}
	return means
}

// meanRows returns the means of the rows that all results have.
func meanRows(all []*fsm.Results, metrics []fsm.Metric) (means []fsm.Row) {
	if len(all) == 1 {
		return all[0].Rows
	}
	for _, first := range all[0].Rows {
		var rows []*curves.ResultRow
		for _, r := range all {
			isSame := func(row fsm.Row) bool { return row.Metric == first.Metric && row.Goal == first.Goal }
			if i := slices.IndexFunc(r.Rows, isSame); i >= 0 {
				rows = append(rows, curves.Expand(&r.Rows[i], r.Metrics))
			}
		}
		if len(rows) < len(all) {
			continue
		}
		mean := rows[0]
		mean.Step = math.NaN()
		mean.Epoch = math.NaN()
		mean.Source = fsm.RowSource{}
		for name, sum := range mean.Values {
			for _, row := range rows[1:] {
				value, has := row.Values[name]
				if sum += value; !has {
					sum = math.NaN()
				}
			}
			mean.Values[name] = sum / float64(len(rows))
		}
		means = append(means, mean.Compact(metrics))
	}
	return means
}
