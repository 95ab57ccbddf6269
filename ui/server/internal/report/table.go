package report

import (
	"cmp"
	"encoding/json"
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
)

// The kinds of columns.
const (
	columnMetric  = "metric"
	columnSetting = "setting"
	columnStatus  = "status"
	columnText    = "text"
)

// table builds the columns of a table block.
type table struct {
	*page
	block    *block
	runs     []*fsm.Experiment
	settings [][]fsm.Param // by run
}

func (p *page) table(b *block, shown []*fsm.Experiment) {
	t := table{page: p, block: b, runs: shown}
	for _, e := range shown {
		// An unparsable config, as in some imports, has none.
		settings, _ := present.Settings(p.presenter.Spec(e), e.Ordinal)
		t.settings = append(t.settings, settings)
	}
	if len(shown) == 0 {
		return
	}
	if len(b.columns) == 0 {
		t.addUsual()
	}
	for _, name := range b.columns {
		if !t.addNamed(name) {
			b.fail(b.lines["columns"], "columns", message.New("report.column_unknown", "column", message.Clip(name, 100), "columns", t.offered()))
		}
	}
}

// addUsual adds the main metrics and the settings that differ between the experiments.
func (t *table) addUsual() {
	const mostMetrics, mostSettings = 3, 5
	for _, name := range mainMetrics(slices.Sorted(maps.Keys(analysis.Reported(t.runs))), t.block.Ranking, mostMetrics) {
		t.addMetric(name, "", name)
	}
	var keys []string
	for _, e := range t.runs {
		for _, swept := range t.presenter.Spec(e).Params(e.Ordinal) {
			keys = appendNew(keys, swept.Key)
		}
	}
	for _, key := range present.Differences(make([]uint64, len(t.runs)), t.settings).Keys {
		if !slices.Contains([]string{"command", "run_name", "project"}, key) {
			keys = appendNew(keys, key)
		}
	}
	for _, key := range keys[:min(len(keys), mostSettings)] {
		t.addSetting(key)
	}
	t.addField("status")
	t.addField("duration")
}

// addNamed adds the column that a user-supplied name refers to. As in searches, a setting takes
// precedence over a metric, because runs also log their lr.
func (t *table) addNamed(name string) bool {
	of, metric, _ := strings.Cut(name, ".")
	if !slices.Contains([]string{"min", "max", "last"}, of) {
		of, metric = "", name
	}
	if t.addField(strings.ToLower(name)) || t.addSetting(name) {
		return true
	}
	if !unreported(t.runs, metric).IsZero() {
		return false
	}
	for _, full := range fullNames(t.runs, metric) {
		t.addMetric(strings.TrimSuffix(name, metric)+full, of, full)
	}
	return true
}

func (t *table) offered() []string {
	keys := map[string]bool{}
	for _, settings := range t.settings {
		for _, s := range settings {
			keys[s.Key] = true
		}
	}
	return slices.Concat(firstNames(analysis.Reported(t.runs)), firstNames(keys), []string{"status", "user", "project", "node", "duration", "gpu_hours", "tags", "notes"})
}

func (t *table) add(title message.Message, kind string, cell func(i int) api.ReportCell) {
	column := api.ReportColumn{Kind: kind}
	column.Title = column.Codes.Say("title", title)
	t.block.Columns = append(t.block.Columns, column)
	for i := range t.runs {
		t.block.Runs[i].Cells = append(t.block.Runs[i].Cells, cell(i))
	}
}

// addMetric adds a column with the min, max or last value of a metric. By default it shows the best
// value, if a goal is known.
func (t *table) addMetric(title, of, name string) {
	ranking := &api.Ranking{Metric: name, Goal: string(fsm.GuessGoal(name))}
	if r := t.block.Ranking; r != nil && strings.EqualFold(r.Metric, name) {
		ranking = r
	}
	values, best := make([]float64, len(t.runs)), math.NaN()
	for i, e := range t.runs {
		values[i] = e.Results.Figure(cmp.Or(of, ranking.Goal), name)
		if ranking.Goal != "" && len(t.runs) > 1 && analysis.Better(ranking, values[i], best) {
			best = values[i]
		}
	}
	t.add(message.Plain(title), columnMetric, func(i int) api.ReportCell {
		if len(t.runs[i].Results.Named(name)) == 0 {
			return api.ReportCell{}
		}
		return api.ReportCell{Text: formatValue(values[i]), Best: values[i] == best}
	})
}

// addSetting adds a column for a config key, which may be given by its last part alone.
func (t *table) addSetting(name string) bool {
	cells, found := make([]api.ReportCell, len(t.runs)), false
	for i, settings := range t.settings {
		at := slices.IndexFunc(settings, func(s fsm.Param) bool { return strings.EqualFold(s.Key, name) })
		if at < 0 {
			at = slices.IndexFunc(settings, func(s fsm.Param) bool { return strings.HasSuffix(strings.ToLower(s.Key), "."+strings.ToLower(name)) })
		}
		if at >= 0 {
			cells[i].Text, found = settingText(settings[at].Value), true
		}
	}
	if found {
		t.add(message.Plain(name), columnSetting, func(i int) api.ReportCell { return cells[i] })
	}
	return found
}

func settingText(value json.RawMessage) string {
	var text string
	if json.Unmarshal(value, &text) != nil {
		text = string(value)
	}
	return message.Clip(text, 200)
}

// addField adds a column for a built-in experiment field, if name is one.
func (t *table) addField(name string) bool {
	var title message.Message
	var text func(api.Experiment) string
	kind := columnText
	switch name {
	case "name", "id": // the first column shows both
		return true
	case "status":
		title, kind, text = message.New("report.column_status"), columnStatus, func(e api.Experiment) string { return string(e.Status) }
	case "user":
		title, text = message.New("report.column_user"), func(e api.Experiment) string { return e.User }
	case "project":
		title, text = message.New("report.column_project"), func(e api.Experiment) string { return e.Project }
	case "node":
		title, text = message.New("report.column_node"), func(e api.Experiment) string { return strings.Join(e.Nodes, ", ") }
	case "tags":
		title, text = message.New("report.column_tags"), func(e api.Experiment) string { return strings.Join(e.Tags, ", ") }
	case "notes":
		title, text = message.New("report.column_notes"), func(e api.Experiment) string { return message.Clip(e.Notes, 500) }
	case "gpu_hours":
		title, kind = message.New("report.column_gpu_hours"), columnMetric
		text = func(e api.Experiment) string { return fmt.Sprintf("%.2f", float64(e.GPUSeconds)/3600) }
	case "duration":
		title, kind, text = message.New("report.column_duration"), columnMetric, t.duration
	default:
		return false
	}
	t.add(title, kind, func(i int) api.ReportCell { return api.ReportCell{Text: text(t.presenter.Experiment(t.runs[i]))} })
	return true
}

func (t *table) duration(e api.Experiment) string {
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
		return "NaN"
	case size == 0:
		return "0"
	case size < 1e-3 || size >= 1e6:
		return strconv.FormatFloat(v, 'e', 2, 64)
	default:
		return strconv.FormatFloat(v, 'f', max(0, 3-int(math.Floor(math.Log10(size)))), 64)
	}
}
