// Package table computes the mean and standard deviation of metrics over groups of experiments, and
// renders them as Markdown, CSV or LaTeX. The table route and reports share it.
package table

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
)

// Limits of a table.
const (
	maxColumns = 100
	maxKeys    = 100
	// MaxDigits is the maximum number of decimals.
	MaxDigits = 12
)

// Source provides the data of experiments that is slow to compute or not in the replicated state.
type Source interface {
	// Settings returns the parameters of each run.
	Settings(p *present.Presenter, runs []*fsm.Experiment) [][]fsm.Param
	// Setups returns the setup of each run.
	Setups(ctx context.Context, p *present.Presenter, runs []*fsm.Experiment) []api.Setup
	// Rows returns result rows by experiment. It omits those that cannot be read in time.
	Rows(ctx context.Context, v fsm.View, runs []*fsm.Experiment, r *api.Ranking) map[*fsm.Experiment]*curves.ResultRow
	// Summaries returns, for each run, its series without points, or none if they cannot be read.
	Summaries(ctx context.Context, p *present.Presenter, runs []*fsm.Experiment) [][]api.MetricSeries
}

// OptionError reports an invalid option. Option is its name as a query parameter.
type OptionError struct {
	Option  string
	Message message.Message
}

func (e *OptionError) Error() string { return e.Message.String() }

// Unwrap returns the error as a response to a request.
func (e *OptionError) Unwrap() error { return api.NewError(http.StatusBadRequest, e.Message) }

func invalidChoice(option string, choices ...string) error {
	return &OptionError{option, message.New("report.choice_invalid", "option", option, "choices", choices)}
}

// builder holds the state of one call to Build.
type builder struct {
	api.TableOptions
	runs []*fsm.Experiment
	// outcomes is parallel to runs.
	outcomes []string
	out      api.MeanTable
	notes    []message.Message
}

// Build returns the table of runs, which must be readable by the user and sorted by ID. usual is
// their ranking unless the options override it, and may be nil. Errors are of type *OptionError.
func Build(ctx context.Context, source Source, p *present.Presenter, runs []*fsm.Experiment, usual *api.Ranking, o api.TableOptions) (api.MeanTable, error) {
	names := splitLists(o.Metrics, nil)
	if len(names) > maxColumns {
		return api.MeanTable{}, &OptionError{"metric", message.New("table.too_many", "most", maxColumns, "what", "metrics")}
	}
	if o.Rank != "" {
		names = append(names, o.Rank)
	}
	runs = Complete(ctx, source, p, runs, names)
	b := &builder{TableOptions: o, runs: runs, notes: analysis.TrainingNotes(p.View, runs)}
	b.out.Metrics = api.NonNil(slices.Sorted(maps.Keys(analysis.Reported(runs))))
	if err := b.checkOptions(usual); err != nil {
		return api.MeanTable{}, err
	}
	columns, err := b.columns(p)
	if err != nil {
		return api.MeanTable{}, err
	}
	settings, err := b.settings(ctx, source, p)
	if err != nil {
		return api.MeanTable{}, err
	}
	b.classify(p)
	b.supersede(p, settings)
	groups := b.addRows(settings)
	b.addCells(ctx, source, p, columns, groups)
	b.joinEvaluations(p, groups)
	if err := b.sortRows(columns); err != nil {
		return api.MeanTable{}, err
	}
	b.describe(settings, groups)
	return b.out, nil
}

// checkOptions validates the options that do not name columns, and sets the table's Ranking and At.
func (b *builder) checkOptions(usual *api.Ranking) error {
	if len(b.out.Metrics) == 0 {
		return &OptionError{"metric", NoMetrics(b.notes)}
	}
	b.Include = splitLists(b.Include, nil)
	for _, outcome := range b.Include {
		if !slices.Contains(includable(), outcome) {
			return invalidChoice("include", includable()...)
		}
	}
	if err := b.rank(usual); err != nil {
		return err
	}
	b.out.At = strings.ToLower(b.At)
	switch {
	case b.At == "" && b.out.Ranking == nil:
		b.out.At = api.AtLast
	case b.At == "":
		b.out.At = api.AtBest
	case b.out.At == api.AtBest && b.out.Ranking == nil:
		return &OptionError{"at", message.New("table.no_rank", "metrics", Offer(b.out.Metrics))}
	case !slices.Contains([]string{api.AtBest, api.AtLast, api.AtEach}, b.out.At):
		return invalidChoice("at", api.AtBest, api.AtLast, api.AtEach)
	}
	return nil
}

// NoMetrics explains why runs have no metrics, given the notes about their trainings.
func NoMetrics(notes []message.Message) message.Message {
	return cmp.Or(message.All(notes), message.New("table.no_metrics"))
}

func (b *builder) rank(usual *api.Ranking) error {
	metric := b.Rank
	goal := strings.ToLower(b.Goal)
	if goal != "" && goal != string(fsm.Min) && goal != string(fsm.Max) {
		if metric != "" || len(Matching(b.runs, b.Goal)) == 0 {
			return invalidChoice("goal", string(fsm.Min), string(fsm.Max))
		}
		metric = b.Goal
		goal = "" // users also call the metric itself the goal
	}
	switch {
	case metric == "" && goal == "":
		b.out.Ranking = usual
		return nil
	case metric == "" && usual == nil:
		return &OptionError{"rank", message.New("table.no_rank", "metrics", Offer(b.out.Metrics))}
	case metric == "":
		metric = usual.Metric
	case len(Matching(b.runs, metric)) == 0:
		return b.unknownMetric("rank", metric)
	}
	goal = cmp.Or(goal, Direction(metric, usual))
	if goal == "" {
		return &OptionError{"rank", message.New("table.goal_needed", "metric", message.Clip(metric, 100))}
	}
	b.out.Ranking = &api.Ranking{Metric: metric, Goal: goal}
	return nil
}

// The outcomes of experiments. Only completed ones are averaged by default.
const (
	completed  = "completed"
	failed     = "failed"
	diverged   = "diverged"
	stopped    = "stopped"
	cancelled  = "cancelled"
	unfinished = "unfinished"
	noValue    = "no_value"
	superseded = "superseded"
	invalid    = "invalid"
)

func includable() []string { return []string{failed, stopped, cancelled, unfinished} }

// exception is an outcome other than completed.
type exception struct {
	outcome string
	label   message.Message
}

func exceptions() []exception {
	return []exception{
		{failed, message.New("table.failed")}, {diverged, message.New("table.diverged")},
		{stopped, message.New("table.stopped")}, {cancelled, message.New("table.cancelled")},
		{unfinished, message.New("table.unfinished")}, {noValue, message.New("table.no_value")},
		{superseded, message.New("table.superseded")}, {invalid, message.New("table.invalid")},
	}
}

func (b *builder) classify(p *present.Presenter) {
	for _, e := range b.runs {
		result := analysis.ResultOf(e, b.out.Ranking)
		outcome := completed
		switch {
		case !e.Status.Ended():
			outcome = unfinished
		case !e.Invalid.IsZero():
			outcome = invalid
		case result.Diverged:
			outcome = diverged
		case e.StoppedEarly():
			outcome = stopped
		case e.Status == fsm.Failed:
			outcome = failed
		case e.Status != fsm.Completed:
			outcome = cancelled
		}
		empty := e.Results == nil || len(e.Results.Metrics) == 0 || (b.out.At == api.AtBest && math.IsNaN(result.Value))
		if b.averages(outcome) && empty && !p.IsEvaluation(e) {
			outcome = noValue
		}
		b.outcomes = append(b.outcomes, outcome)
	}
}

// supersede excludes the evaluations that a later one repeats, so that a checkpoint counts once.
func (b *builder) supersede(p *present.Presenter, settings *analysis.Table) {
	for _, members := range b.repetitions(settings) {
		seen := map[string]bool{}
		for _, i := range slices.Backward(members) {
			training := p.Evaluated(b.runs[i])
			if training == nil || !b.averages(b.outcomes[i]) {
				continue
			}
			name := analysis.ListRuns(training)
			if seen[name] {
				b.outcomes[i] = superseded
			}
			seen[name] = true
		}
	}
}

func (b *builder) averages(outcome string) bool {
	return outcome == completed || slices.Contains(b.Include, outcome)
}

// addRows adds a row without cells for each group. It returns the indexes of the runs that each row
// averages.
func (b *builder) addRows(settings *analysis.Table) [][]int {
	groups := settings.GroupBy(b.out.By)
	kinds := exceptions()
	all := map[string][]*fsm.Experiment{}
	for g, members := range groups {
		row := api.TableRow{Runs: []uint64{}, Excluded: map[string][]uint64{}}
		row.Settings, row.Labels = labels(settings, members[0], b.out.By)
		counts := map[string]int{}
		groups[g] = nil
		for _, i := range members {
			id := b.runs[i].ID
			outcome := b.outcomes[i]
			counts[outcome]++
			all[outcome] = append(all[outcome], b.runs[i])
			if b.averages(outcome) {
				row.Runs, groups[g] = append(row.Runs, id), append(groups[g], i)
			} else {
				row.Excluded[outcome] = append(row.Excluded[outcome], id)
			}
		}
		var others []message.Message
		for _, x := range kinds {
			if n := counts[x.outcome]; n > 0 && b.averages(x.outcome) {
				others = append(others, message.New("table.count_included", "count", n, "outcome", x.label))
			} else if n > 0 {
				others = append(others, message.New("table.count", "count", n, "outcome", x.label))
			}
		}
		row.Interrupted = settings.Interrupted(groups[g])
		// Unlike notes, the count is visible in every format.
		row.Mixed = settings.Mixed(groups[g])
		if len(row.Mixed) > 0 {
			others = append(others, message.New("comparison.count_mixed", "parts", analysis.PartNames(row.Mixed...)))
		}
		row.Count = fmt.Sprint(len(row.Runs))
		if len(others) > 0 {
			row.Count = row.Codes.Say("count", message.New("table.count_with", "count", len(row.Runs), "others", others))
		}
		b.out.Rows = append(b.out.Rows, row)
	}
	for _, x := range kinds {
		if runs := all[x.outcome]; len(runs) > 0 && b.averages(x.outcome) {
			b.notes = append(b.notes, message.New("table.included", "outcome", x.label, "experiments", analysis.ListRuns(runs...)))
		} else if len(runs) > 0 {
			b.notes = append(b.notes, message.New("table.excluded", "outcome", x.label, "experiments", analysis.ListRuns(runs...)))
		}
	}
	return groups
}

func (b *builder) addCells(ctx context.Context, source Source, p *present.Presenter, columns []Column, groups [][]int) {
	var averaged []*fsm.Experiment
	for _, i := range slices.Concat(groups...) {
		averaged = append(averaged, b.runs[i])
	}
	values := NewValues(ctx, source, p, averaged, b.out.Ranking)
	for _, c := range columns {
		all, notes := values.Of(c)
		b.notes = append(b.notes, notes...)
		cells := make([]api.TableCell, len(groups))
		for g, members := range groups {
			known := slices.DeleteFunc(all[:len(members)], math.IsNaN)
			spread := analysis.SpreadOf(known)
			cells[g] = api.TableCell{Mean: spread.Mean, Deviation: spread.Deviation, N: len(known)}
			all = all[len(members):]
		}
		b.out.Columns = append(b.out.Columns, b.display(c.TableColumn, cells))
		for g, cell := range cells {
			if cell.N > 0 && cell.N < len(groups[g]) {
				cell.Text += fmt.Sprintf(" (n=%d)", cell.N)
			}
			b.out.Rows[g].Cells = append(b.out.Rows[g].Cells, cell)
		}
	}
}

func (b *builder) sortRows(columns []Column) error {
	if b.Sort == "" {
		return nil
	}
	var names []string
	for _, c := range columns {
		names = append(names, c.Name)
	}
	at := slices.Index(names, b.Sort)
	if at < 0 {
		matches := Matching(b.runs, b.Sort)
		at = slices.IndexFunc(columns, func(c Column) bool { return slices.Contains(matches, c.Metric) })
	}
	if at < 0 {
		return &OptionError{"sort", message.New("table.sort_unknown", "column", message.Clip(b.Sort, 100), "columns", names)}
	}
	SortRows(&b.out, at)
	return nil
}

// SortRows sorts the rows of t by the column with the given index, best first.
func SortRows(t *api.MeanTable, column int) {
	r := &api.Ranking{Goal: t.Columns[column].Goal}
	slices.SortStableFunc(t.Rows, func(a, b api.TableRow) int {
		switch x, y := float64(a.Cells[column].Mean), float64(b.Cells[column].Mean); {
		case analysis.Better(r, x, y):
			return -1
		case analysis.Better(r, y, x):
			return 1
		}
		return 0
	})
}

// deleted returns those of some runs whose files a user has deleted, perhaps as mistakes.
func (b *builder) deleted(indexes []int) (runs []*fsm.Experiment) {
	for _, i := range slices.Sorted(slices.Values(indexes)) {
		if e := b.runs[i]; e.FilesDeleted != nil && e.FilesDeleted.By != "" {
			runs = append(runs, e)
		}
	}
	return runs
}

// describe sets the caption, and adds notes about means that are not over seeds alone.
func (b *builder) describe(settings *analysis.Table, groups [][]int) {
	seeds, others := settings.Varying(groups)
	mean := message.New("table.mean")
	if over := slices.Concat(seeds, others); len(over) > 0 {
		mean = message.New("table.mean_over", "seeds", Offer(over))
	}
	at := Describe(b.out.At, b.out.Ranking, b.out.Metrics)
	if b.At == "" && b.out.Ranking == nil {
		at = message.New("table.at_no_goal")
	}
	if len(others) > 0 {
		b.notes = append(b.notes, message.New("table.averaged", "keys", Offer(others)))
	}
	b.notes = append(b.notes, settings.MixedNotes(groups...)...)
	b.notes = append(b.notes, analysis.InterruptedNotes(settings.Interrupted(slices.Concat(groups...)))...)
	if runs := b.repeated(settings); runs != nil {
		b.notes = append(b.notes, message.New("table.repeated_seed", "experiments", analysis.ListRuns(runs...)))
	}
	if runs := b.deleted(slices.Concat(groups...)); runs != nil {
		b.notes = append(b.notes, message.New("files.in_means", "experiments", analysis.ListRuns(runs...)))
	}
	if b.hasNumberedRows() {
		by := slices.DeleteFunc(slices.Clone(b.out.By), func(key string) bool { return key == fsm.TrainingKey })
		b.notes = append(b.notes, message.New("table.numbered", "keys", cmp.Or(strings.Join(by, ","), "none")))
	} else if len(groups) > 1 && !slices.ContainsFunc(b.out.Rows, func(r api.TableRow) bool { return len(r.Runs) != 1 }) {
		b.notes = append(b.notes, message.New("table.single"))
	}
	if b.out.At == api.AtBest {
		b.notes = append(b.notes, b.out.Ranking.Caveats()...)
		if runs := b.bestAtStart(slices.Concat(groups...)); runs != nil {
			b.notes = append(b.notes, message.New("table.best_at_start", "experiments", analysis.ListRuns(runs...)))
		}
	}
	ranksByTest := b.out.At == api.AtBest &&
		metricname.SplitOf(metricname.Match(b.out.Ranking.Metric, b.out.Metrics), b.out.Metrics) == metricname.SplitTest
	if ranksByTest && slices.ContainsFunc(slices.Concat(groups...), b.endsBelowBest) {
		b.notes = append(b.notes, message.New("table.test_goal", "metric", b.out.Ranking.Metric))
	}
	b.out.Caption = b.out.Codes.SayAll("caption", []message.Message{mean, at})
	b.out.Notes = b.out.Codes.SayAll("notes", b.notes)
}

// hasNumberedRows reports whether some rows may be folds, of which the best is only the luckiest.
// A user who groups by their number knows better.
func (b *builder) hasNumberedRows() bool {
	isRequested := slices.Contains(splitLists(b.By, nil), fsm.TrainingKey)
	return slices.Contains(b.out.By, fsm.TrainingKey) && !isRequested && analysis.HasNumbered(b.runs)
}

// bestAtStart returns the runs among members that have never improved on their value at step 0.
func (b *builder) bestAtStart(members []int) (runs []*fsm.Experiment) {
	for _, i := range members {
		r := analysis.ResultOf(b.runs[i], b.out.Ranking)
		if r.Row != nil && r.Row.Step <= 0 && r.Row.Epoch <= 0 && b.endsBelowBest(i) {
			runs = append(runs, b.runs[i])
		}
	}
	return runs
}

// endsBelowBest reports whether a run's best value differs from its last, so that a step was chosen.
func (b *builder) endsBelowBest(i int) bool {
	r := analysis.ResultOf(b.runs[i], b.out.Ranking)
	m := b.runs[i].Results.Find(r.Metric)
	return m != nil && float64(m.Last) != r.Value
}

// repetitions groups the runs of each row that differ only in labels.
func (b *builder) repetitions(settings *analysis.Table) [][]int {
	keys := slices.Clone(b.out.By)
	for _, k := range settings.Keys() {
		if k.Role != "label" {
			keys = append(keys, k.Key)
		}
	}
	return settings.GroupBy(keys)
}

// repeated returns some averaged runs of one row that differ only in labels, or nil.
func (b *builder) repeated(settings *analysis.Table) []*fsm.Experiment {
	for _, members := range b.repetitions(settings) {
		var runs []*fsm.Experiment
		for _, i := range members {
			if b.averages(b.outcomes[i]) {
				runs = append(runs, b.runs[i])
			}
		}
		if len(runs) > 1 {
			return runs
		}
	}
	return nil
}

// Offer shortens a list of names for a message.
func Offer(names []string) []string {
	const most = 40
	if len(names) <= most {
		return api.NonNil(names)
	}
	return append(slices.Clone(names[:most]), "…")
}

// splitLists splits comma-separated names and removes duplicates. It does not split an item that is
// itself a name according to known, which may be nil.
func splitLists(items []string, known func(string) bool) []string {
	var names []string
	seen := map[string]bool{"": true}
	for _, item := range items {
		parts := strings.Split(item, ",")
		if len(parts) > 1 && known != nil && known(item) {
			parts = []string{item}
		}
		for _, name := range parts {
			name = strings.TrimSpace(name)
			if !seen[name] {
				names = append(names, name)
				seen[name] = true
			}
		}
	}
	return names
}
