package report

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/table"
)

// The kinds of columns.
const (
	columnMetric  = "metric"
	columnSetting = "setting"
	columnStatus  = "status"
	columnText    = "text"
)

// runTable builds the columns of a table block that has one row per experiment.
type runTable struct {
	*page
	block     *block
	runs      []*fsm.Experiment
	settings  [][]fsm.Param // by run
	differing []string      // keys of settings

	at     string // the choice of values
	values *table.Values
	// described reports whether a column depends on at, so that a note must say what it is.
	described bool
	notes     []message.Message
}

// means fills a table block that has one row per group of experiments.
func (p *page) means(ctx context.Context, b *block, all []*fsm.Experiment, notes []message.Message) {
	o := b.options
	o.Metrics = b.columns
	o.Rank = b.rank
	if b.rank != "" {
		o.Goal = b.Ranking.Goal
	}
	if slices.Equal(o.By, []string{"auto"}) {
		o.By = nil
	}
	b.Total = len(all)
	if len(analysis.Reported(all)) == 0 {
		b.Notes = b.Codes.SayAll("notes", append(notes, table.NoMetrics(analysis.TrainingNotes(p.View, all))))
		return
	}
	t, err := table.Build(ctx, p.Tables, p.presenter, all, b.Ranking, o)
	if invalid, is := errors.AsType[*table.OptionError](err); is {
		key := strings.Replace(invalid.Option, "metric", "columns", 1)
		b.fail(cmp.Or(b.lines[key], b.Line), key, invalid.Message)
		return
	}
	if len(t.Rows) > b.top {
		notes = append(notes, message.New("table.top", "count", b.top, "total", len(t.Rows)))
		table.SortRows(&t, 0)
		t.Rows = t.Rows[:b.top]
	}
	for _, e := range all {
		p.notePrivate(e)
	}
	b.Means = &t
	b.Notes = b.Codes.SayAll("notes", notes)
}

// table fills the columns of a table block, and returns notes about their values.
func (p *page) table(ctx context.Context, b *block, shown []*fsm.Experiment) []message.Message {
	t := runTable{page: p, block: b, runs: shown, at: cmp.Or(b.options.At, api.AtBest)}
	for _, e := range shown {
		// An unparsable config, as in some imports, has none.
		settings, _ := present.Settings(p.presenter.Spec(e), e.Ordinal)
		t.settings = append(t.settings, settings)
	}
	p.presenter.Actual(shown, t.settings)
	// Named columns may also ask for the whole command, or for a part of a swept value.
	parameters := p.presenter.Parameters(shown)
	t.differing = differingKeys(parameters)
	for i, list := range parameters {
		list = slices.DeleteFunc(list, func(s fsm.Param) bool { return s.Key == "command" })
		t.settings[i] = slices.Concat(list, t.settings[i])
	}
	if len(shown) == 0 {
		return nil
	}
	if b.Ranking == nil && t.at == api.AtBest {
		t.at = api.AtLast
	}
	metrics := slices.DeleteFunc(slices.Clone(b.columns), func(name string) bool {
		_, isSetting := t.settingCells(name)
		return isSetting || slices.Contains(fields(), strings.ToLower(name))
	})
	t.runs = table.Complete(ctx, p.Tables, p.presenter, shown, metrics)
	t.values = table.NewValues(ctx, p.Tables, p.presenter, t.runs, b.Ranking)
	if len(b.columns) == 0 {
		t.addUsual()
	}
	for _, name := range b.columns {
		if !t.addNamed(name) {
			b.fail(b.lines["columns"], "columns", message.New("report.column_unknown", "column", message.Clip(name, 100), "columns", t.offered()))
		}
	}
	if !t.described {
		return t.notes
	}
	if t.at == api.AtBest {
		t.notes = append(t.notes, b.Ranking.Caveats()...)
	}
	return slices.Insert(t.notes, 0, table.Describe(t.at, b.Ranking, slices.Sorted(maps.Keys(analysis.Reported(t.runs)))))
}

// addUsual adds the main metrics and the settings that differ between the experiments.
func (t *runTable) addUsual() {
	const mostMetrics, mostSettings = 3, 5
	for _, name := range mainMetrics(slices.Sorted(maps.Keys(analysis.Reported(t.runs))), t.block.Ranking, mostMetrics) {
		t.addMetrics(name)
	}
	var keys []string
	for _, e := range t.runs {
		for _, swept := range t.presenter.Spec(e).Params(e.Ordinal) {
			keys = appendNew(keys, swept.Key)
		}
	}
	keys = appendNew(keys, t.differing...)
	for _, key := range keys[:min(len(keys), mostSettings)] {
		t.addSetting(key)
	}
	t.addField("status")
	t.addField("duration")
}

// addNamed adds the column that a user-supplied name refers to. As in searches, a setting takes
// precedence over a metric, because runs also log their lr.
func (t *runTable) addNamed(name string) bool {
	if t.addField(strings.ToLower(name)) || t.addSetting(name) || t.addMetrics(name) {
		return true
	}
	if !unreported(t.runs, name).IsZero() {
		return false
	}
	// An experiment may still log it.
	t.add(message.Plain(name), columnMetric, func(int) api.ReportCell { return api.ReportCell{} })
	return true
}

func (t *runTable) offered() []string {
	keys := map[string]bool{}
	for _, settings := range t.settings {
		for _, s := range settings {
			keys[s.Key] = true
		}
	}
	return slices.Concat(firstNames(analysis.Reported(t.runs)), firstNames(keys), fields())
}

// fields returns the names that addField accepts, except name and id.
func fields() []string {
	return []string{"status", "user", "project", "node", "duration", "gpu_hours", "tags", "notes"}
}

func (t *runTable) add(title message.Message, kind string, cell func(i int) api.ReportCell) {
	column := api.ReportColumn{Kind: kind}
	column.Title = column.Codes.Say("title", title)
	t.block.Columns = append(t.block.Columns, column)
	for i := range t.runs {
		t.block.Runs[i].Cells = append(t.block.Runs[i].Cells, cell(i))
	}
}

// addMetrics adds a column for each metric that name refers to, and reports whether there is any.
func (t *runTable) addMetrics(name string) bool {
	columns := table.Columns(t.runs, name, t.at, t.block.Ranking)
	// The luckiest seed of a loop is not the best run.
	hasSeeds := slices.ContainsFunc(t.runs, func(e *fsm.Experiment) bool { return e.Training != nil && e.Training.Averaged })
	for _, c := range columns {
		values, notes := t.values.Of(c)
		t.notes = append(t.notes, notes...)
		t.described = t.described || c.Name == c.Metric || t.at == api.AtEach
		best := math.NaN()
		for i, v := range values {
			if c.Goal != "" && len(values) > 1 && !t.block.Runs[i].Diverged && analysis.Better(&api.Ranking{Goal: c.Goal}, v, best) {
				best = v
			}
		}
		t.add(message.Plain(c.Name), columnMetric, func(i int) api.ReportCell {
			return api.ReportCell{Text: formatValue(values[i]), Best: !hasSeeds && values[i] == best && !t.block.Runs[i].Diverged}
		})
	}
	return len(columns) > 0
}

// addSetting adds a column for a config key, which may be given by its last part alone.
func (t *runTable) addSetting(name string) bool {
	cells, found := t.settingCells(name)
	if found {
		t.add(message.Plain(name), columnSetting, func(i int) api.ReportCell { return cells[i] })
	}
	return found
}

func (t *runTable) settingCells(name string) (cells []api.ReportCell, found bool) {
	cells = make([]api.ReportCell, len(t.runs))
	for i, settings := range t.settings {
		if value := present.FindParam(settings, name); value != nil {
			cells[i].Text = message.Clip(present.ParamText(value), 200)
			found = true
		}
	}
	return cells, found
}

// differingKeys returns the parameters that distinguish runs, without labels and the command.
func differingKeys(parameters [][]fsm.Param) (keys []string) {
	trials := make([]analysis.Trial, len(parameters))
	for i, list := range parameters {
		trials[i].Settings = list
	}
	for _, k := range analysis.NewTable(trials).Keys() {
		if k.Role != "label" && k.Key != "command" {
			keys = append(keys, k.Key)
		}
	}
	return keys
}

// addField adds a column for a built-in experiment field, if name is one.
func (t *runTable) addField(name string) bool {
	var title message.Message
	var text func(api.Experiment) string
	kind := columnText
	switch name {
	case "name", "id": // the first column shows both
		return true
	case "status":
		title = message.New("report.column_status")
		kind = columnStatus
		text = func(e api.Experiment) string { return string(e.Status) }
	case "user":
		title = message.New("report.column_user")
		text = func(e api.Experiment) string { return e.User }
	case "project":
		title = message.New("report.column_project")
		text = func(e api.Experiment) string { return e.Project }
	case "node":
		title = message.New("report.column_node")
		text = func(e api.Experiment) string { return strings.Join(e.Nodes, ", ") }
	case "tags":
		title = message.New("report.column_tags")
		text = func(e api.Experiment) string { return strings.Join(e.Tags, ", ") }
	case "notes":
		title = message.New("report.column_notes")
		text = func(e api.Experiment) string { return message.Clip(e.Notes, 500) }
	case "gpu_hours":
		title = message.New("report.column_gpu_hours")
		kind = columnMetric
		text = func(e api.Experiment) string { return fmt.Sprintf("%.2f", float64(e.GPUSeconds)/3600) }
	case "duration":
		title = message.New("report.column_duration")
		kind = columnMetric
		text = t.duration
	default:
		return false
	}
	t.add(title, kind, func(i int) api.ReportCell { return api.ReportCell{Text: text(t.presenter.Experiment(t.runs[i]))} })
	return true
}

func (t *runTable) duration(e api.Experiment) string {
	switch {
	case e.StartedAt != nil && e.EndedAt != nil:
		return formatDuration(e.EndedAt.Sub(*e.StartedAt))
	case e.StartedAt != nil && e.Status == fsm.Running:
		return formatDuration(t.Now.Sub(*e.StartedAt))
	}
	return ""
}

// formatDuration formats d as hours:minutes:seconds, which needs no translation.
func formatDuration(d time.Duration) string {
	s := int64(max(d, 0).Round(time.Second).Seconds())
	return fmt.Sprintf("%d:%02d:%02d", s/3600, s/60%60, s%60)
}

// formatValue formats v with four significant digits. It retains trailing zeros so that columns
// align.
func formatValue(v float64) string {
	switch size := math.Abs(v); {
	case math.IsNaN(v) || math.IsInf(v, 0):
		return table.Missing
	case size == 0:
		return "0"
	case size < 1e-3 || size >= 1e6:
		return strconv.FormatFloat(v, 'e', 2, 64)
	default:
		return strconv.FormatFloat(v, 'f', max(0, 3-int(math.Floor(math.Log10(size)))), 64)
	}
}
