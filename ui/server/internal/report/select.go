package report

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"net/url"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/table"
)

// fill selects the experiments of a valid block and computes the data that it shows.
func (p *page) fill(ctx context.Context, b *block) {
	all, notes := p.selected(b)
	if len(b.Problems) == 0 {
		b.Ranking = p.ranking(b, all)
	}
	if len(b.Problems) > 0 {
		return
	}
	if b.options.By != nil && len(all) > 0 {
		p.means(ctx, b, p.presenter.Trainings(b.query, all...), notes)
		return
	}
	bestFirst(all, b.Ranking)
	shown := all[:min(len(all), b.top)]
	b.Total = len(all)
	if b.Kind != api.BlockPictures {
		shown = p.presenter.Trainings(b.query, shown...)
		notes = append(notes, analysis.TrainingNotes(p.View, shown)...)
	}
	var interrupted []uint64
	for _, e := range shown {
		p.notePrivate(e)
		if p.presenter.Interrupted(e) {
			interrupted = append(interrupted, e.ID)
		}
		b.Runs = append(b.Runs, api.ReportRun{
			ID: e.ID, Training: e.TrainingNumber, Name: p.presenter.Name(e), Label: p.presenter.Label(e), Status: e.Status, StoppedEarly: e.StoppedEarly(),
			Diverged: analysis.ResultOf(e, b.Ranking).Diverged, StartedAt: api.TimeOrNull(e.StartedAt),
		})
	}
	if note := choiceNote(b); !note.IsZero() && (b.Total > 0 || len(notes) == 0) {
		notes = slices.Insert(notes, 0, note)
	}
	switch b.Kind {
	case api.BlockChart:
		p.chart(ctx, b, shown)
	case api.BlockTable:
		notes = append(notes, p.table(ctx, b, shown)...)
	case api.BlockPictures:
		b.Count = max(b.Count, 1)
	}
	b.Notes = b.Codes.SayAll("notes", append(notes, analysis.InterruptedNotes(interrupted)...))
}

// selected returns the readable experiments that meet all conditions of a block, and notes about
// omitted ones.
func (p *page) selected(b *block) (all []*fsm.Experiment, notes []message.Message) {
	q, err := present.ParseQuery(url.Values{"project": {b.project}, "text": {b.search}}, p.author, p.Now)
	if refusal, is := errors.AsType[*api.Error](err); is {
		b.fail(b.lines["search"], "search", refusal.Codes.Of("detail", refusal.Detail))
		return nil, nil
	}
	if first := p.View.Experiment(b.sweep); first != nil {
		q.Sweep = first.Batch
	} else if b.sweep != 0 {
		b.fail(b.lines["sweep"], "sweep", message.New("report.runs_missing", "experiments", []uint64{b.sweep}))
		return nil, nil
	}
	var missing []uint64
	for _, id := range b.ids {
		if p.View.Experiment(id) == nil && len(missing) < 5 {
			missing = append(missing, id)
		}
	}
	if len(missing) > 0 {
		b.fail(b.lines["runs"], "runs", message.New("report.runs_missing", "experiments", missing))
		return nil, nil
	}
	b.query = q
	hidden := 0
	for e := range p.View.Experiments() {
		if _, listed := slices.BinarySearch(b.ids, e.ID); (b.ids != nil && !listed) || (q.Sweep != 0 && e.Batch != q.Sweep) {
			continue
		}
		switch {
		case e.Hidden && (b.ids != nil || q.Sweep != 0):
			// IDs are public, but search matches are not.
			hidden++
		case !e.Hidden && p.presenter.Matches(e, q, ""):
			all = append(all, e)
		}
	}
	if hidden > 0 {
		notes = append(notes, message.New("report.note_hidden", "count", hidden))
	}
	return all, notes
}

// ranking returns a block's ranking: the one that it specifies, else the goal of its search or
// project, else a guess from the metric names.
func (p *page) ranking(b *block, all []*fsm.Experiment) *api.Ranking {
	if len(all) == 0 {
		return nil
	}
	usual := p.usualRanking(all)
	if b.rank == "" && (b.goal == "" || usual == nil) {
		return usual
	}
	r := &api.Ranking{Metric: b.rank}
	if b.rank == "" {
		r.Metric = usual.Metric
	}
	r.Goal = cmp.Or(b.goal, table.Direction(r.Metric, usual))
	if why := unreported(all, r.Metric); !why.IsZero() {
		b.fail(cmp.Or(b.lines["rank"], b.Line), "rank", why)
	} else if r.Goal == "" {
		b.fail(b.lines["rank"], "rank", message.New("report.goal_needed", "metric", message.Clip(r.Metric, 100)))
	}
	return r
}

func (p *page) usualRanking(all []*fsm.Experiment) *api.Ranking {
	first := all[0]
	if batch := p.View.Batch(first.Batch); batch != nil && first.Batch == all[len(all)-1].Batch {
		if r := api.NewRanking(p.View.SearchRanking(batch)); r != nil {
			return r
		}
	}
	if slices.ContainsFunc(all, func(e *fsm.Experiment) bool { return e.Project != first.Project }) {
		return analysis.GuessRanking(all)
	}
	return analysis.RankingFor(all, p.rankings.OfAll(all))
}

// bestFirst sorts by the ranking. Among experiments without a value, started ones come first, then
// the newest.
func bestFirst(all []*fsm.Experiment, r *api.Ranking) {
	values := make(map[uint64]float64, len(all))
	for _, e := range all {
		values[e.ID] = analysis.Value(e, r)
	}
	slices.SortFunc(all, func(a, b *fsm.Experiment) int {
		switch x, y := values[a.ID], values[b.ID]; {
		case analysis.Better(r, x, y):
			return -1
		case analysis.Better(r, y, x):
			return 1
		case !math.IsNaN(x):
			return cmp.Compare(a.ID, b.ID)
		}
		return cmp.Or(cmp.Compare(min(b.Attempts, 1), min(a.Attempts, 1)), cmp.Compare(b.ID, a.ID))
	})
}

func choiceNote(b *block) message.Message {
	shown := min(b.Total, b.top)
	switch {
	case b.Total == 0:
		return message.New("report.note_none")
	case b.Ranking == nil && shown < b.Total:
		return message.New("report.note_newest", "count", shown, "total", b.Total)
	case b.Ranking == nil, b.Total == 1:
		return message.Message{}
	}
	by := message.New("report.highest", "metric", b.Ranking.Metric)
	if b.Ranking.Goal == string(fsm.Min) {
		by = message.New("report.lowest", "metric", b.Ranking.Metric)
	}
	if shown < b.Total {
		return message.New("report.note_best", "count", shown, "total", b.Total, "by", by)
	}
	return message.New("report.note_all", "total", b.Total, "by", by)
}

// unreported returns a message if it is certain that none of the experiments has a metric. The
// state stores only some metrics of a run that writes many, and may not yet have those of a running
// experiment.
func unreported(all []*fsm.Experiment, metric string) message.Message {
	reported := analysis.Reported(all)
	for _, e := range analysis.Trainings(all) {
		if e.Results.Find(metric) != nil || e.Status == fsm.Running || (e.Results != nil && len(e.Results.Metrics) >= fsm.MaxMetrics) {
			return message.Message{}
		}
	}
	if len(reported) == 0 {
		return message.Message{}
	}
	return message.New("report.metric_unknown", "metric", message.Clip(metric, 100), "metrics", firstNames(reported))
}

func firstNames[T any](named map[string]T) []string {
	names := slices.Sorted(maps.Keys(named))
	return names[:min(len(names), 20)]
}

// chart chooses the metrics and colors of a chart block.
func (p *page) chart(ctx context.Context, b *block, shown []*fsm.Experiment) {
	b.X = cmp.Or(b.X, "step")
	for _, name := range b.metrics {
		if why := unreported(shown, name); !why.IsZero() {
			b.fail(b.lines["metrics"], "metrics", why)
		}
		b.Metrics = appendNew(b.Metrics, fullNames(shown, name)...)
	}
	if len(b.metrics) == 0 {
		b.Metrics = mainMetrics(p.metricNames(ctx, shown), b.Ranking, 2)
	}
	b.Metrics = b.Metrics[:min(len(b.Metrics), maxMetrics)]
	p.color(b)
	p.label(b, shown)
}

// label sets the legend of a chart: each run's name or script, and a few parameters in which the
// runs differ.
func (p *page) label(b *block, shown []*fsm.Experiment) {
	const mostKeys, mostLength = 4, 24
	parameters := p.presenter.Parameters(shown)
	keys := differingKeys(parameters)
	for i, e := range shown {
		run := &b.Runs[i]
		if run.Label != "" && len(keys) == 0 {
			continue
		}
		run.Label = cmp.Or(p.presenter.Script(e), run.Name)
		for _, key := range keys[:min(len(keys), mostKeys)] {
			inName := strings.Contains(e.Name, "{{"+key+"}}")
			if value := present.FindParam(parameters[i], key); value != nil && !inName {
				run.Label += " " + key + "=" + message.Clip(present.ParamText(value), mostLength)
			}
		}
	}
}

// color reuses the colors of earlier charts where possible. New colors are assigned in ID order, so
// they are stable when the ranking changes.
func (p *page) color(b *block) {
	taken := map[int]bool{}
	var later []*api.ReportRun
	for i := range b.Runs {
		if color, has := p.colors[b.Runs[i].ID]; has && !taken[color] {
			b.Runs[i].Color = color
			taken[color] = true
		} else {
			later = append(later, &b.Runs[i])
		}
	}
	slices.SortStableFunc(later, func(x, y *api.ReportRun) int { return cmp.Compare(x.ID, y.ID) })
	for _, run := range later {
		for taken[run.Color] {
			run.Color++
		}
		taken[run.Color] = true
		if _, has := p.colors[run.ID]; !has {
			p.colors[run.ID] = run.Color
		}
	}
}

// metricNames returns the metric names of shown. If the state has none yet, it reads them from the
// files of a running experiment.
func (p *page) metricNames(ctx context.Context, shown []*fsm.Experiment) []string {
	names := slices.Sorted(maps.Keys(analysis.Reported(shown)))
	running := slices.IndexFunc(shown, func(e *fsm.Experiment) bool { return e.Status == fsm.Running })
	if len(names) > 0 || running < 0 {
		return names
	}
	// On error, the block reports no metrics yet.
	series, _ := p.Source.Series(ctx, shown[running], nil, 0, 0)
	for _, s := range series {
		names = append(names, s.Key)
	}
	return names
}

// fullNames returns the metrics that a name matches. For example, loss may match train/loss and
// val/loss.
func fullNames(all []*fsm.Experiment, name string) []string {
	names := table.Matching(all, name)
	if len(names) == 0 {
		return []string{name}
	}
	return names
}

func appendNew(list []string, names ...string) []string {
	for _, name := range names {
		if !slices.Contains(list, name) {
			list = append(list, name)
		}
	}
	return list
}

// mainMetrics picks the default metrics of a block: the ranking's metric first, then losses and
// scores in alternation.
func mainMetrics(names []string, r *api.Ranking, most int) []string {
	var picked []string
	if r != nil {
		if name := metricname.Match(r.Metric, names); name != "" {
			picked = append(picked, name)
		}
	}
	for len(picked) < most {
		rest := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(picked, name) })
		other := slices.DeleteFunc(slices.Clone(rest), func(name string) bool {
			return len(picked) > 0 && metricname.GuessGoal(name) == metricname.GuessGoal(picked[len(picked)-1])
		})
		next, _ := metricname.GuessMain(other)
		if next == "" {
			next, _ = metricname.GuessMain(rest)
		}
		if next == "" {
			break
		}
		picked = append(picked, next)
	}
	if len(picked) == 0 { // no name suggests a goal
		picked = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return strings.EqualFold(name, "epoch") })
	}
	return picked[:min(len(picked), most)]
}
