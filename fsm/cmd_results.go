package fsm

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/deveronica/cvlab/fsm/message"
)

// Results are what an attempt has told of itself, small enough for the log: lists show, sort and search by them, also when
// its machine is gone. The whole series and all output are files.
type Results struct {
	Metrics []Metric `json:"metrics,omitempty"` // each name once
	// Rows holds the result rows for the goals by which the run is likely to be ranked.
	Rows []Row `json:"rows,omitempty" since:"17"`
	// Epoch of Epochs is under way or was the last; both are 0 where nobody counts. Fraction is of the whole run, 0 to 1.
	Epoch    int     `json:"epoch,omitempty"`
	Epochs   int     `json:"epochs,omitempty"`
	Fraction float64 `json:"fraction,omitempty"`
	// Tail is the end of the output of one that failed.
	Tail string `json:"tail,omitempty"`
	// Rules is the RulesTag of the reading rules with which the output was read.
	Rules string `json:"rules,omitempty" since:"18"`
	// Incomplete is set if the values of an earlier attempt are lost.
	Incomplete bool `json:"incomplete,omitempty" since:"19"`
	// Trainings is empty unless the run has several, or a script's only one did not finish. With
	// several, Metrics and Rows are means, or empty if the trainings are not repetitions. A
	// program's own summary takes their place if it has the goal.
	Trainings []Training `json:"trainings,omitempty" since:"19"`
	// Goal is the project's metric at the time when Metrics were derived from several trainings.
	Goal string `json:"goal,omitempty" since:"19"`
	// Shared holds, for each program, the parameters that all its trainings have in common. They
	// have the form of Experiment.Received.
	Shared []string `json:"shared,omitempty" since:"19"`
	// Former holds metrics of single trainings under the names that earlier releases gave them in
	// the whole run, such as fold1/acc, and the program's summary. Nothing is ranked by them.
	Former []Metric `json:"former,omitempty" since:"19"`
	// Warning names the trainings that have a problem, and other programs that failed unnoticed.
	Warning message.Message `json:"warning,omitzero" since:"19"`
	// Caveat is the part of Warning that is not the Problem of a training. Doubts about the values of
	// a single training are here before the run has a Warning.
	Caveat message.Message `json:"caveat,omitzero" since:"19"`
}

// Metric is the last and the extreme values of one series. One that has diverged has none of them: what it was once ranks nowhere.
type Metric struct {
	Name string `json:"name"`
	Last Real   `json:"last"`
	Min  Real   `json:"min"`
	Max  Real   `json:"max"`
	// Diverged is the step from which on all values are NaN or infinite; nil while the last one is a number.
	Diverged *float64 `json:"diverged,omitempty" since:"3"`
	// Unmeasured reports that a diverged series never had a finite value.
	Unmeasured bool `json:"unmeasured,omitempty" since:"17"`
	// Pattern is set if the values suggest that the series does not measure the model.
	Pattern Pattern `json:"pattern,omitempty" since:"18"`
	// Former holds the names under which releases before Version19 reported the same series. From
	// Version20 on, it has only those of goals that could not be migrated.
	Former []string `json:"former,omitempty" since:"19"`
}

// Limits of Results.
const (
	MaxMetrics    = 20
	MaxRows       = 4
	MaxFormer     = 4       // names of one metric
	MaxMetricName = 100     // bytes
	MaxSourceFile = 1 << 10 // bytes
	MaxTail       = 4 << 10 // bytes
	maxMeasured   = 256     // attempts in one Measure
)

// Real is a number that may be missing: NaN and the infinities are null in the log.
type Real float64

// MarshalJSON writes a number or null.
func (r Real) MarshalJSON() ([]byte, error) {
	if math.IsNaN(float64(r)) || math.IsInf(float64(r), 0) {
		return []byte("null"), nil
	}
	return strconv.AppendFloat(nil, float64(r), 'g', -1, 64), nil
}

// UnmarshalJSON reads a number; null becomes NaN.
func (r *Real) UnmarshalJSON(data []byte) error {
	if string(data) == "null" {
		*r = Real(math.NaN())
		return nil
	}
	v, err := strconv.ParseFloat(string(data), 64)
	if err != nil {
		return fmt.Errorf("read number: %w", err)
	}
	*r = Real(v)
	return nil
}

// Equal says whether both tell the same; either may be nil.
func (r *Results) Equal(o *Results) bool {
	if r == nil || o == nil {
		return r == o
	}
	if r.Rules != o.Rules || r.Goal != o.Goal || r.Incomplete != o.Incomplete || r.Warning != o.Warning || r.Caveat != o.Caveat {
		return false
	}
	if !slices.EqualFunc(r.Trainings, o.Trainings, Training.equal) || !slices.Equal(r.Shared, o.Shared) {
		return false
	}
	return r.Epoch == o.Epoch && r.Epochs == o.Epochs && r.Fraction == o.Fraction && r.Tail == o.Tail &&
		slices.EqualFunc(r.Rows, o.Rows, func(a, b Row) bool {
			return a.Metric == b.Metric && a.Goal == b.Goal && a.Step.equal(b.Step) && a.Epoch.equal(b.Epoch) && a.Final == b.Final &&
				a.Source == b.Source && slices.EqualFunc(a.Values, b.Values, Real.equal)
		}) &&
		slices.EqualFunc(r.Metrics, o.Metrics, Metric.equal) && slices.EqualFunc(r.Former, o.Former, Metric.equal)
}

func (m Metric) equal(o Metric) bool {
	sameDivergence := (m.Diverged == nil) == (o.Diverged == nil) && (m.Diverged == nil || *m.Diverged == *o.Diverged)
	sameNames := m.Name == o.Name && slices.Equal(m.Former, o.Former)
	return sameNames && sameDivergence && m.SameValues(o) && m.Unmeasured == o.Unmeasured && m.Pattern == o.Pattern
}

// SameValues reports whether two metrics have the same last and extreme values.
func (m Metric) SameValues(o Metric) bool {
	return m.Last.equal(o.Last) && m.Min.equal(o.Min) && m.Max.equal(o.Max)
}

// equal takes all that is missing for the same.
func (r Real) equal(o Real) bool {
	missing := func(v Real) bool { return math.IsNaN(float64(v)) || math.IsInf(float64(v), 0) }
	return r == o || missing(r) && missing(o)
}

// begins makes room for the results and files of a new attempt.
func (e *Experiment) begins(version int) {
	if version >= Version3 && e.Invalid.IsZero() && e.Results != nil && (len(e.Results.Metrics) > 0 || e.Results.HasSeveral()) {
		e.Earlier = &Results{Metrics: e.Results.Metrics, Rows: e.Results.Rows, Trainings: e.Results.Trainings, Caveat: e.Results.Caveat}
	}
	e.Results, e.FilesDeleted = nil, nil
}

// InvalidMetricName reports whether Results cannot hold a name.
func InvalidMetricName(name string) bool {
	return name == "" || len(name) > MaxMetricName || !utf8.ValidString(name)
}

// malformed says what is wrong with results, "" if nothing is.
func (r *Results) malformed() message.Message {
	switch {
	case len(r.Metrics) > MaxMetrics:
		return message.New("state.too_many_metrics", "most", MaxMetrics, "given", len(r.Metrics))
	case len(r.Former) > MaxMetrics:
		return message.New("state.too_many_metrics", "most", MaxMetrics, "given", len(r.Former))
	case len(r.Tail) > MaxTail || !utf8.ValidString(r.Tail):
		return message.New("state.tail_too_long", "most", MaxTail)
	case r.Epoch < 0 || r.Epochs < 0 || !(r.Fraction >= 0 && r.Fraction <= 1):
		return message.New("state.progress_invalid")
	case len(r.Trainings) > MaxTrainings || slices.ContainsFunc(r.Trainings, Training.isMalformed):
		return message.New("training.invalid", "most", MaxTrainings)
	}
	seen := map[string]bool{}
	for _, m := range r.Metrics {
		badFormer := len(m.Former) > MaxFormer || slices.ContainsFunc(m.Former, InvalidMetricName)
		if InvalidMetricName(m.Name) || seen[m.Name] || badFormer {
			return message.New("state.metric_name_invalid", "most", MaxMetricName)
		}
		seen[m.Name] = true
	}
	if len(r.Rows) > MaxRows || slices.ContainsFunc(r.Rows, func(row Row) bool {
		return !seen[row.Metric] || row.Goal != Min && row.Goal != Max || len(row.Values) != len(r.Metrics) ||
			len(row.Source.File) > MaxSourceFile
	}) {
		return message.New("state.result_rows_invalid", "most", MaxRows)
	}
	return message.Message{}
}

// Measure tells how far the attempts of one node are, and what they have reached. A node sends one for all that runs there,
// seldom: only forecasts depend on it.
type Measure struct {
	Node string     `json:"node"`
	Runs []Measured `json:"runs"`
	// Again says that the files of attempts that have ended were read anew.
	Again bool `json:"again,omitempty"`
}

// Measured is the part of one attempt.
type Measured struct {
	Token   Token   `json:"token"`
	Results Results `json:"results"`
}

// Kind implements Command.
func (*Measure) Kind() string { return "measure" }

// apply takes what belongs to current attempts that run; it refuses when nothing does.
func (c *Measure) apply(t *tx) Result {
	if len(c.Runs) == 0 || len(c.Runs) > maxMeasured {
		return refuse(Invalid, message.New("state.too_many_results", "most", maxMeasured))
	}
	r, firstNo := ok(), Result{}
	var others []message.Message
	for i := range c.Runs {
		m := &c.Runs[i]
		if no := t.measured(c, m); no.Refused() {
			if others = append(others, no.Message); firstNo.Code == "" {
				firstNo = no
			}
			continue
		}
		r.Experiments = append(r.Experiments, t.view().Attempt(m.Token).Experiment)
	}
	if len(r.Experiments) == 0 {
		return firstNo
	}
	if len(others) > 0 {
		r.Message = message.New("state.results_refused", "messages", others)
	}
	return r
}

func (t *tx) measured(c *Measure, m *Measured) Result {
	node := c.Node
	if why := m.Results.malformed(); !why.IsZero() {
		return refuse(Invalid, why)
	}
	a, refused := t.attemptOf(m.Token, node)
	switch {
	case a == nil:
		return refused
	case a.Rank(node) > 0:
		return refuse(Forbidden, message.New("state.results_not_of_rank_0", "attempt", a.Token))
	case c.Again && !a.Open() && t.view().Experiment(a.Experiment).Token != a.Token:
		return refuse(Conflict, message.New("state.attempt_not_newest", "attempt", a.Token))
	case c.Again && !a.Open():
	case a.State != AttemptStarted || !a.On(node).Open():
		return refuse(Conflict, message.New("state.results_of_ended_attempt", "attempt", a.Token, "state", message.Word(a.State)))
	}
	t.tell(a, &m.Results)
	t.notePace(a, &m.Results)
	return ok()
}

// tell notes the results of an attempt, if it is the current one of its experiment.
func (t *tx) tell(a *Attempt, r *Results) {
	if e := t.experiment(a.Experiment); e.Token == a.Token {
		told := *r
		t.texts.ofResults(&told)
		if e.Results != nil && told.Tail == "" {
			told.Tail = e.Results.Tail
		}
		// An imported run keeps the message that it came with.
		if e.Status == Completed && e.Origin == "" && told.Warning != e.Results.warning() {
			e.Message = completionMessage(&told, a)
		}
		old := e.Results
		e.Results = &told
		if t.meta.version() >= Version20 {
			e.Results = t.withOneName(e, e.Results)
			t.noteLostMetrics(e, old)
		}
		t.putExperiment(e)
	}
}
