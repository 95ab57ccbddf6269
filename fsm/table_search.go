package fsm

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// Search is a sweep whose values are chosen from ranges. Its trials are created up front, by Submit
// or ExtendSearch, so they are counted, held and cancelled like those of a grid. Each trial gets
// its values with its first Assign.
type Search struct {
	Method SearchMethod `json:"method"`
	Trials int          `json:"trials"`
	// Added is how many of the trials were added by ExtendSearch.
	Added int `json:"added,omitempty" since:"17"`
	// Seed is nil in a submission that specifies none. The sweep's ID is then stored as the seed.
	Seed   *uint64 `json:"seed,omitempty"`
	Ranges []Range `json:"ranges"`

	// Metric and Goal determine which trial is better. If the submission omits them, a ScoreTrial
	// sets them and Guessed.
	Metric  string `json:"metric,omitempty"`
	Goal    Goal   `json:"goal,omitempty"`
	Guessed bool   `json:"guessed,omitempty"`

	// Stop is the early stopping rule, or "" for none. Trials are first compared when they have
	// written FirstCheck values of the metric; if the submission omits FirstCheck, a ScoreTrial
	// sets it. Halving keeps one in Factor trials at each check.
	Stop       StopRule `json:"stop,omitempty"`
	FirstCheck int      `json:"first_check,omitempty"`
	Factor     int      `json:"factor,omitempty"`

	// Points holds the trials' values by ordinal, with nil for a trial that has none yet.
	Points []Point `json:"points,omitempty"`
}

// SearchMethod specifies how a trial's values are chosen.
type SearchMethod string

// Values of SearchMethod. TPE, the tree-structured Parzen estimator, prefers values near those of
// the best trials so far.
const (
	SearchTPE    SearchMethod = "tpe"
	SearchRandom SearchMethod = "random"
)

// StopRule decides which trials are stopped early.
type StopRule string

// Values of StopRule: asynchronous successive halving and the median rule.
const (
	StopHalving StopRule = "halving"
	StopMedian  StopRule = "median"
)

// Point holds one number for each range of a search: the value itself, or the index of a choice.
type Point []float64

// Range specifies the values that a search may assign to one config key: its choices if it has any,
// and numbers from Min to Max otherwise.
type Range struct {
	Key     string            `json:"key"`
	Choices []json.RawMessage `json:"choices,omitempty"`
	Min     float64           `json:"min,omitempty"`
	Max     float64           `json:"max,omitempty"`
	// Step is the distance between values, starting at Min. 0 means continuous.
	Step    float64 `json:"step,omitempty"`
	Log     bool    `json:"log,omitempty"`
	Integer bool    `json:"integer,omitempty"`
}

// MaxRangeNumber bounds the endpoints of a range, so that integers are exact and no sum overflows.
const MaxRangeNumber = 1e15

// Size returns the number of distinct values, which is infinite for a continuous range.
func (r *Range) Size() float64 {
	switch {
	case len(r.Choices) > 0:
		return float64(len(r.Choices))
	case r.Step > 0:
		return math.Floor((r.Max-r.Min)/r.Step+1e-9) + 1
	}
	return math.Inf(1)
}

// Has reports whether a coordinate of a Point is in the range.
func (r *Range) Has(x float64) bool {
	if len(r.Choices) > 0 {
		return x >= 0 && x < r.Size() && x == math.Trunc(x)
	}
	return x >= r.Min && x <= r.Max && (!r.Integer || x == math.Trunc(x))
}

// Value returns the config value for a coordinate of a Point. A float always contains a dot,
// because YAML 1.1 reads 1e-05 as a string.
func (r *Range) Value(x float64) json.RawMessage {
	switch {
	case len(r.Choices) > 0:
		return r.Choices[int(x)]
	case r.Integer:
		return strconv.AppendInt(nil, int64(x), 10)
	}
	format := byte('f')
	if x != 0 && math.Abs(x) < 1e-4 {
		format = 'e'
	}
	digits, exponent, has := strings.Cut(strconv.FormatFloat(x, format, -1, 64), "e")
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	if has {
		digits += "e" + exponent
	}
	return json.RawMessage(digits)
}

func (r *Range) valid() bool {
	if len(r.Choices) > 0 {
		return true
	}
	whole := r.Min == math.Trunc(r.Min) && r.Step == math.Trunc(r.Step) && r.Step >= 1
	isInBounds := r.Min < r.Max && r.Min >= -MaxRangeNumber && r.Max <= MaxRangeNumber && r.Step >= 0
	fitsScale := !r.Log || r.Min > 0
	return isInBounds && fitsScale && (!r.Integer || whole)
}

// Size returns the number of distinct combinations of values.
func (s *Search) Size() float64 {
	n := 1.0
	for i := range s.Ranges {
		n *= s.Ranges[i].Size()
	}
	return n
}

// Point returns the values of the trial with the given ordinal, or nil if it has none yet.
func (s *Search) Point(ordinal int) Point {
	if ordinal < 0 || ordinal >= len(s.Points) {
		return nil
	}
	return s.Points[ordinal]
}

// With returns a copy of s in which the trial with the given ordinal has the values p.
func (s *Search) With(ordinal int, p Point) *Search {
	c := *s
	c.Points = make([]Point, max(len(s.Points), ordinal+1))
	copy(c.Points, s.Points)
	c.Points[ordinal] = p
	return &c
}

func (s *Search) params(ordinal int) []Param {
	var params []Param
	for i, x := range s.Point(ordinal) {
		params = append(params, Param{Key: s.Ranges[i].Key, Value: s.Ranges[i].Value(x)})
	}
	return params
}

// Has reports whether a point is within the ranges.
func (s *Search) Has(p Point) bool {
	if len(p) != len(s.Ranges) {
		return false
	}
	for i, x := range p {
		if !s.Ranges[i].Has(x) {
			return false
		}
	}
	return true
}

// valid reports whether a search may be submitted. Package spec reports detailed errors to the user
// before this check.
func (s *Search) valid() bool {
	isNew := s.Added == 0 && len(s.Points) == 0
	hasMethod := s.Method == SearchTPE || s.Method == SearchRandom
	hasStop := s.Stop == "" || s.Stop == StopMedian || (s.Stop == StopHalving && s.Factor >= 2)
	hasGoal := s.Goal == Min || s.Goal == Max || (s.Goal == "" && s.Metric == "")
	hasRanges := len(s.Ranges) > 0 && !slices.ContainsFunc(s.Ranges, func(r Range) bool { return !r.valid() })
	return s.Trials >= 1 && s.Trials <= MaxBatch && isNew && s.FirstCheck >= 0 &&
		hasMethod &&
		hasStop &&
		hasGoal &&
		hasRanges
}

// seeded returns the search as it is stored, with the sweep's ID as the default seed.
func (s *Search) seeded(sweep uint64) *Search {
	if s == nil || s.Seed != nil {
		return s
	}
	c := *s
	c.Seed = &sweep
	return &c
}

// Chosen reports whether the values of the experiment with the given ordinal are known. They are
// unknown only for a trial that was never assigned.
func (s *Spec) Chosen(ordinal int) bool { return s.Search == nil || s.Search.Point(ordinal) != nil }

// choose stores the values of a trial that has none. A trial keeps its first values, even if others
// are proposed later.
func (t *tx) choose(e *Experiment, p Point) message.Message {
	b := t.view().Batch(e.Batch)
	switch {
	case b.Spec.Chosen(e.Ordinal):
	case !b.Spec.Search.Has(p):
		return message.New("search.values_invalid", "experiment", e.ID)
	default:
		t.putSearch(b, b.Spec.Search.With(e.Ordinal, p))
	}
	return message.Message{}
}

// putSearch replaces the search of a batch. The queue and the open parts may still point to the old
// batch, so always read a search through View.Batch.
func (t *tx) putSearch(b *Batch, s *Search) {
	changed := *b
	changed.Spec.Search = s
	t.put(&changed)
}
