package table

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

// Column is a metric with the choice of its value.
type Column struct {
	api.TableColumn
	// names lists the names that runs use for the metric.
	names []string
}

// Matching returns the names of the runs' metrics that name refers to. name may be the last part of
// several names.
func Matching(runs []*fsm.Experiment, name string) []string {
	var names []string
	var previous []fsm.Metric
	for _, e := range runs {
		// Most runs have the same metrics as their predecessor.
		if e.Results == nil || slices.EqualFunc(e.Results.Metrics, previous, func(a, b fsm.Metric) bool { return a.Name == b.Name }) {
			continue
		}
		previous = e.Results.Metrics
		found := e.Results.Find(name)
		if found == nil {
			continue
		}
		exact := strings.EqualFold(found.Name, name)
		ending := "/" + strings.ToLower(name)
		for _, m := range e.Results.Metrics {
			sibling := !exact && strings.HasSuffix(strings.ToLower(m.Name), ending)
			if (m.Name == found.Name || sibling) && !slices.Contains(names, m.Name) {
				names = append(names, m.Name)
			}
		}
	}
	return names
}

// Direction returns min or max according to r, which may be nil, if that is about the metric, and
// otherwise according to the metric's name. It returns "" if neither tells.
func Direction(metric string, r *api.Ranking) string {
	if r != nil && metricname.Match(r.Metric, []string{metric}) != "" {
		return r.Goal
	}
	return string(metricname.GuessGoal(metric))
}

// Columns returns the columns that a user's name refers to, or nil if no run has such a metric. For
// example, loss may refer to train/loss and val/loss. at is the table's choice of values, which a
// prefix such as "last." overrides. A suffix ":min" or ":max" sets the direction.
func Columns(runs []*fsm.Experiment, name, at string, r *api.Ranking) []Column {
	own, metric, goal := parseName(name)
	names := Matching(runs, name)
	if metric == name || slices.Contains(names, name) {
		own, goal = "", ""
	} else {
		names = Matching(runs, metric)
	}
	var columns []Column
	for _, same := range synonyms(runs, names) {
		c := Column{names: same, Name: same[0], Metric: same[0], Goal: cmp.Or(goal, Direction(same[0], r)), At: cmp.Or(own, at)}
		if c.At == api.AtEach {
			c.At = cmp.Or(c.Goal, api.AtLast)
		}
		if own != "" || at == api.AtEach {
			c.Name = c.At + "." + c.Metric
		}
		columns = append(columns, c)
	}
	return columns
}

// parseName splits a column name such as "last.speed:max".
func parseName(name string) (at, metric, goal string) {
	metric = name
	for _, end := range []fsm.Goal{fsm.Min, fsm.Max} {
		if rest, has := strings.CutSuffix(name, ":"+string(end)); has {
			metric = rest
			goal = string(end)
		}
	}
	if prefix, rest, _ := strings.Cut(metric, "."); rest != "" && slices.Contains([]string{api.AtLast, string(fsm.Min), string(fsm.Max)}, prefix) {
		at = prefix
		metric = rest
	}
	return at, metric, goal
}

// Complete returns runs, in which those that may have one of the named columns only in their files
// are replaced by copies with all metrics. The state holds at most fsm.MaxMetrics per run.
func Complete(ctx context.Context, source Source, p *present.Presenter, runs []*fsm.Experiment, names []string) []*fsm.Experiment {
	var indexes []int
	var partial []*fsm.Experiment
	for i, e := range runs {
		lacks := func(name string) bool {
			_, metric, _ := parseName(name)
			return e.Results.Find(metric) == nil
		}
		if e.Results != nil && len(e.Results.Metrics) >= fsm.MaxMetrics && slices.ContainsFunc(names, lacks) {
			indexes, partial = append(indexes, i), append(partial, e)
		}
	}
	if len(partial) == 0 {
		return runs
	}
	runs = slices.Clone(runs)
	for i, series := range source.Summaries(ctx, p, partial) {
		e := *partial[i]
		stored := e.Results.Names()
		results := &fsm.Results{Metrics: slices.Clone(e.Results.Metrics)} // stored rows lack the others
		for _, s := range series {
			if slices.Contains(stored, s.Key) {
				continue
			}
			m := fsm.Metric{Name: s.Key, Last: fsm.Real(s.Last), Min: fsm.Real(s.Least), Max: fsm.Real(s.Most)}
			results.Metrics = append(results.Metrics, m)
		}
		if len(results.Metrics) > len(stored) {
			e.Results = results
			runs[indexes[i]] = &e
		}
	}
	return runs
}

// synonyms partitions the matches of a name into columns. Matches share a column only if they are
// one metric under several names, as in runs that different releases read. Splits are never merged.
func synonyms(runs []*fsm.Experiment, matches []string) [][]string {
	otherSplit := func(name string) bool { return metricname.SplitOf(name, nil) != metricname.SplitOf(matches[0], nil) }
	hasSeveral := func(e *fsm.Experiment) bool {
		return len(slices.DeleteFunc(e.Results.Names(), func(name string) bool { return !slices.Contains(matches, name) })) > 1
	}
	if len(matches) > 1 && !slices.ContainsFunc(matches, otherSplit) && !slices.ContainsFunc(runs, hasSeveral) {
		return [][]string{matches}
	}
	return slices.Collect(slices.Chunk(matches, 1))
}

func (b *builder) columns(p *present.Presenter) ([]Column, error) {
	resolve := func(name string) []Column { return Columns(b.runs, name, b.out.At, b.out.Ranking) }
	names := splitLists(b.Metrics, func(name string) bool { return resolve(name) != nil })
	if len(names) == 0 {
		names = b.usualMetrics(p)
	}
	var columns []Column
	for _, name := range names {
		found := resolve(name)
		if found == nil {
			return nil, b.unknownMetric("metric", name)
		}
		for _, c := range found {
			if !slices.ContainsFunc(columns, func(o Column) bool { return o.At == c.At && slices.Contains(o.names, c.Metric) }) {
				columns = append(columns, c)
			}
		}
	}
	return columns, nil
}

func (b *builder) unknownMetric(option, name string) error {
	return &OptionError{option, message.New("report.metric_unknown", "metric", message.Clip(name, 100), "metrics", Offer(b.out.Metrics))}
}

// usualMetrics returns the default columns: the goal, and then test and validation metrics, scores
// before losses. Training metrics appear only if there are no others.
func (b *builder) usualMetrics(p *present.Presenter) []string {
	const most = 6
	all := b.out.Metrics
	var goal []string
	if b.out.Ranking != nil {
		goal = Matching(b.runs, b.out.Ranking.Metric)
	}
	const ofGoal, ofTest, ofValidation, ofUnknown, ofTraining, undirected = 0, 1, 2, 3, 4, 5
	rank := map[string]int{}
	for i, split := range metricname.Splits(all) {
		switch name := all[i]; {
		case slices.Contains(goal, name):
			rank[name] = ofGoal
		case metricname.GuessGoal(name) == "":
			rank[name] = undirected
		case split == metricname.SplitTest:
			rank[name] = ofTest
		case split == metricname.SplitValidation:
			rank[name] = ofValidation
		case split == metricname.SplitTrain:
			rank[name] = ofTraining
		default:
			rank[name] = ofUnknown
		}
	}
	for _, e := range b.runs {
		if !p.IsEvaluation(e) {
			continue
		}
		for _, name := range e.Results.Names() { // a result, whatever its name
			rank[name] = min(rank[name], ofUnknown)
		}
	}
	names := slices.SortedStableFunc(slices.Values(all), func(x, y string) int {
		// "max" sorts before "min", and a summary has a shorter name than a per-class metric.
		return cmp.Or(rank[x]-rank[y], cmp.Compare(metricname.GuessGoal(x), metricname.GuessGoal(y)), len(x)-len(y))
	})
	limit := max(rank[names[0]], ofUnknown)
	names = slices.DeleteFunc(names, func(name string) bool {
		return rank[name] > limit || (len(all) > 1 && strings.EqualFold(name, "epoch"))
	})
	return names[:min(len(names), most)]
}
