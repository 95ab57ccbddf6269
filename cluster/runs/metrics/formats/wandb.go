package formats

import (
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// wandbHistory turns W&B's rows into points. Its input is either a .wandb file or the journal that
// cvlab_hooks/wandb.py writes, and both give the same series.
type wandbHistory struct {
	keys KeySet
	rows int
	// axes maps the names and prefix* patterns of define_metric to their step metrics.
	axes map[string]string
	// latest has an entry for each step metric: its last value, or NaN.
	latest map[string]float64
	logged map[string]bool // metrics that have history
	// last is W&B's own step, and the time and epoch, of the last row.
	last    Point
	counter string // see Point; set while W&B counts the steps itself
	// summaries are held back, because a metric's summary is ignored if it has history.
	summaries []namedPoint
}

type namedPoint struct {
	name string
	Point
}

func newWandbHistory() wandbHistory {
	return wandbHistory{
		axes: map[string]string{}, latest: map[string]float64{}, logged: map[string]bool{},
		last: Point{Wall: NoTime(), Epoch: math.NaN()},
	}
}

// wandbNumbers adds the numbers in a JSON value to row. Nested keys are joined with dots, as in
// W&B.
func wandbNumbers(row map[string]float64, name string, v any, depth int) {
	switch v := v.(type) {
	case float64:
		row[name] = v
	case bool:
		row[name] = 0
		if v {
			row[name] = 1
		}
	case string:
		if v == "NaN" || v == "Infinity" || v == "-Infinity" {
			row[name], _ = ParseValue([]byte(v), false)
		}
	case map[string]any:
		if _, media := v["_type"]; media || depth >= maxDepth {
			return
		}
		for _, k := range slices.Sorted(maps.Keys(v)) {
			wandbNumbers(row, name+"."+k, v[k], depth+1)
		}
	}
}

// wandbInternal reports whether a key is W&B's own bookkeeping.
func wandbInternal(name string) bool {
	root, _, _ := strings.Cut(name, ".")
	return root == "_step" || root == "_runtime" || root == "_timestamp" || root == "_wandb"
}

// wandbSplit returns the split that a value such as "phase": "val" names, or "".
func wandbSplit(name string, v any) string {
	if text, is := v.(string); is && slices.Contains(splitNames(), PlainName(name)) {
		return splitOfCell(text)
	}
	return ""
}

// inSplit adds values to a row, with the split in their names. They keep their step metrics.
func (h *wandbHistory) inSplit(row, values map[string]float64, split string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		key := name
		if _, isAxis := h.latest[name]; split != "" && !isAxis && !wandbInternal(name) && !isWandbEpoch(name) {
			key = new(Normalizer).Key(split, name)
			if h.axis(key) == "" {
				h.define(key, h.axis(name))
			}
		}
		row[key] = values[name]
	}
}

// define records a call to define_metric.
func (h *wandbHistory) define(pattern, axis string) {
	if axis == "" || len(h.axes) >= MaxKeys || len(h.latest) >= MaxKeys || len(pattern) > MaxKey || len(axis) > MaxKey {
		return
	}
	h.axes[pattern] = axis
	if _, known := h.latest[axis]; !known {
		h.latest[axis] = math.NaN()
	}
}

// axis returns the step metric of a metric, or "". The most specific definition applies.
func (h *wandbHistory) axis(name string) string {
	if axis, ok := h.axes[name]; ok || len(h.axes) == 0 {
		return axis
	}
	for n := min(len(name), MaxKey); n >= 0; n-- {
		if axis, ok := h.axes[name[:n]+"*"]; ok {
			return axis
		}
	}
	return ""
}

// point places a value in the last row.
func (h *wandbHistory) point(name string, v float64) Point {
	p := h.last
	p.Counter = h.counter
	axis := h.axis(name)
	if step, ok := h.latest[axis]; ok && Finite(step) {
		p.Step = step
		p.Counter = ""
		if isWandbEpoch(axis) {
			p.Epoch = step
		}
	}
	p.Value = Tidy(v)
	return p
}

// row emits the values of a row at W&B's step, and removes them from the row. If wait is set,
// values remain whose step metric is not in the row yet.
func (h *wandbHistory) row(row map[string]float64, step float64, wait bool, sink Sink) {
	if step != h.last.Step {
		h.last = Point{Step: step, Wall: NoTime(), Epoch: math.NaN()}
	}
	names := slices.Sorted(maps.Keys(row))
	for _, name := range names {
		switch v := row[name]; {
		case !Finite(v):
			continue
		case name == "_timestamp":
			h.last.Wall = dateOf(v)
		case isWandbEpoch(name):
			h.last.Epoch = v
		}
		if _, is := h.latest[name]; is && Finite(row[name]) {
			h.latest[name] = row[name]
		}
	}
	for _, name := range names {
		if axis := h.axis(name); wait && axis != "" && !wandbInternal(name) && !slices.Contains(names, axis) {
			continue
		}
		_, isAxis := h.latest[name]
		if !wandbInternal(name) && (!isAxis || isWandbEpoch(name)) && h.keys.Allows(name) {
			h.logged[name] = true
			sink(name, h.point(name, row[name]))
		}
		delete(row, name)
	}
}

func isWandbEpoch(name string) bool {
	return strings.EqualFold(name[strings.LastIndexAny(name, "/.")+1:], "epoch")
}

// summarize records values that were assigned to run.summary.
func (h *wandbHistory) summarize(values map[string]float64) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if _, isAxis := h.latest[name]; !isAxis && !wandbInternal(name) {
			h.summaries = append(h.summaries, namedPoint{name, h.point(name, values[name])})
		}
	}
}

// emitSummaries emits the summaries of metrics that have no history. W&B derives others, such as
// acc.max, from the history.
func (h *wandbHistory) emitSummaries(sink Sink) {
	for _, s := range h.summaries {
		derived := h.logged[s.name[:max(strings.LastIndexByte(s.name, '.'), 0)]]
		if !derived && !h.logged[s.name] && h.keys.Allows(s.name) {
			sink(s.name, s.Point)
		}
	}
	h.summaries = h.summaries[:0]
}

// wandbJournal reads the calls that cvlab_hooks/wandb.py has recorded, and groups them into rows as
// W&B does.
type wandbJournal struct {
	wandbHistory
	lines lines
	line  int
	notes notes
	step  float64            // W&B's current step
	open  map[string]float64 // the values of that step that were not emitted yet
	// stepped is set if the last call had step=. Otherwise an open row will get more values.
	stepped bool
}

// wandbCall is a line of the journal.
type wandbCall struct {
	Start   *float64       `json:"start"` // the first step, which is not 0 if W&B resumed the run
	Log     map[string]any `json:"log"`
	Step    *float64       `json:"step"`
	Commit  bool           `json:"commit"`
	Summary map[string]any `json:"summary"`
	Define  string         `json:"define"`
	Axis    string         `json:"axis"`
}

func newWandbJournal(file string) *wandbJournal {
	return &wandbJournal{wandbHistory: newWandbHistory(), notes: notes{file: file}, open: map[string]float64{}}
}

// Feed implements reader. At the end of the file it does not wait for W&B's commit, which with
// step= may be an epoch away.
func (r *wandbJournal) Feed(data []byte, sink Sink) {
	r.lines.feed(data, func(line []byte) { r.call(line, sink) })
	if len(r.lines.rest) == 0 {
		r.emit(!r.stepped, sink)
		r.emitSummaries(sink)
	}
}

// Flush implements reader.
func (r *wandbJournal) Flush(sink Sink) {
	r.lines.flush(func(line []byte) { r.call(line, sink) })
	r.emit(false, sink)
	r.emitSummaries(sink)
}

// Told implements reader.
func (r *wandbJournal) Told() Findings {
	return Findings{Rows: r.rows, Notes: r.notes.list, Dropped: r.keys.Dropped, Long: r.lines.dropped}
}

func (r *wandbJournal) emit(wait bool, sink Sink) {
	if len(r.open) > 0 {
		r.row(r.open, r.step, wait, sink)
	}
}

func (r *wandbJournal) call(line []byte, sink Sink) {
	r.line++
	var c wandbCall
	if json.Unmarshal(line, &c) != nil && json.Unmarshal(quoteWords(line), &c) != nil {
		r.notes.add(r.line, message.New("metrics.not_json", "file", r.notes.file, "line", r.line))
		return
	}
	switch {
	case c.Start != nil:
		r.step, r.last.Step = *c.Start, *c.Start
	case c.Define != "":
		r.define(c.Define, c.Axis)
	case c.Summary != nil:
		values := map[string]float64{}
		for name, v := range c.Summary {
			wandbNumbers(values, name, v, 0)
		}
		r.emit(!r.stepped, sink)
		r.summarize(values)
	case c.Step != nil && *c.Step < r.step: // W&B drops these values
	default:
		if c.Step != nil && *c.Step > r.step {
			r.emit(false, sink)
			r.step = *c.Step
		}
		values := make(map[string]float64, len(c.Log))
		split := ""
		for name, v := range c.Log {
			wandbNumbers(values, name, v, 0)
			split = max(split, wandbSplit(name, v))
		}
		r.inSplit(r.open, values, split)
		r.rows++
		r.stepped = c.Step != nil
		r.counter = ""
		if !r.stepped {
			r.counter = "calls"
		}
		if c.Commit || len(r.open) > 2*MaxKeys {
			r.emit(false, sink)
		}
		if c.Commit {
			r.step++
		}
	}
}
