package mlflow

import (
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
)

// Opener opens a file of the run that has the store.
type Opener func(ctx context.Context, path string) (*runs.Reader, error)

// Value is one logged value of a metric.
type Value struct {
	Name        string
	Step, Value float64
	Time        time.Time
	// Counted reports that Step is the position of the value, because the script passed no steps.
	Counted bool
}

// ErrRestart means that values that were already returned have changed. The caller must discard
// them; the next Read starts from the beginning.
var ErrRestart = errors.New("the store must be read again")

// DamagedError describes a store that cannot be read beyond the values already returned.
type DamagedError struct {
	Err error
}

// Error implements error.
func (e *DamagedError) Error() string { return "damaged store: " + e.Err.Error() }

// Unwrap returns the cause.
func (e *DamagedError) Unwrap() error { return e.Err }

// Place is a line of a file.
type Place struct {
	File string
	Line int // starts at 1
}

// Reader reads one store incrementally.
type Reader struct {
	// Since is when the attempt began. Values that earlier runs logged before then are skipped.
	Since time.Time
	// Keep, if not nil, selects among the other values by the ID of their run and their time.
	Keep func(run string, at time.Time) bool
	// Skipped counts the earlier values, and Dropped the values of series beyond the limit.
	Skipped, Dropped int
	// BadLine is the first line of a file store that was skipped as malformed, if any.
	BadLine Place
	// Busy reports that the last Read met a transaction, whose end may not change the store's
	// version.
	Busy bool

	runs    map[string]*run
	series  map[seriesID]*series
	added   bool // series, since names were last assigned
	stale   bool // some values were returned with a wrong name or step
	emit    func(Value) error
	offsets map[string]position // of a file store's files
	cursor  cursor              // in a database
}

// run is an MLflow run.
type run struct {
	id, name string
	started  int64 // ms since 1970
	nested   bool
}

type seriesID struct {
	run *run
	key string
}

// series is one metric of one run.
type series struct {
	name    string
	count   int  // values returned
	stepped bool // the script passes steps; otherwise they are all 0
}

// Limits of what a Reader holds in memory.
const (
	maxRuns   = 100_000
	maxSeries = 5000
	maxName   = 500 // bytes
)

// Read passes the values that are new in a store to emit. If complete is false, it leaves what is
// being written for the next call. It can be called again after ctx has interrupted it.
func (r *Reader) Read(ctx context.Context, sqlite SQLite, open Opener, store *Store, complete bool, emit func(Value) error) error {
	if r.runs == nil {
		r.runs = map[string]*run{}
		r.series = map[seriesID]*series{}
	}
	r.emit = emit
	r.Busy = false
	var err error
	if store.isDatabase() {
		err = r.readDatabase(ctx, sqlite, open, store, complete)
	} else {
		err = r.readFiles(ctx, open, store)
	}
	if errors.Is(err, ErrRestart) { // the store was replaced
		*r = Reader{Since: r.Since}
		return err
	}
	if r.added {
		r.assignNames()
	}
	if r.stale {
		r.Rewind()
		return ErrRestart
	}
	return err
}

// Rewind makes the next Read start from the beginning. The Reader keeps what it has learned about
// names and steps.
func (r *Reader) Rewind() {
	*r = Reader{Since: r.Since, runs: r.runs, series: r.series}
	for _, s := range r.series {
		s.count = 0
	}
}

// earlier reports whether a value predates the attempt. Scripts can choose timestamps, so all
// values of a run that the attempt started count as its own.
func (r *Reader) earlier(of *run, timestamp int64) bool {
	return !r.Since.IsZero() && max(of.started, timestamp) < r.Since.UnixMilli()
}

// add returns one row of the store to the caller.
func (r *Reader) add(of *run, key string, step, timestamp int64, value float64) error {
	if r.earlier(of, timestamp) {
		r.Skipped++
		return nil
	}
	if r.Keep != nil && !r.Keep(of.id, time.UnixMilli(timestamp)) {
		return nil
	}
	s := r.series[seriesID{of, key}]
	if s == nil {
		if len(r.series) >= maxSeries || len(key) > maxName {
			r.Dropped++
			return nil
		}
		s = &series{name: key}
		r.series[seriesID{of, key}] = s
		r.added = true
	}
	if step != 0 && !s.stepped {
		s.stepped = true
		r.stale = r.stale || s.count > 1
	}
	counted := !s.stepped && s.count > 0
	if counted {
		step = int64(s.count)
	}
	s.count++
	return r.emit(Value{Name: s.name, Step: float64(step), Value: value, Time: time.UnixMilli(timestamp), Counted: counted})
}

// assignNames gives each series a distinct name. The first top-level run that logs a metric keeps
// its name, as does a nested run that alone logs it. In other runs, it gets the run's label as a
// prefix.
func (r *Reader) assignNames() {
	owners := map[string]*run{}
	loggers := map[string]int{}
	active := map[*run]bool{}
	for id := range r.series {
		loggers[id.key]++
		active[id.run] = true
		if first := owners[id.key]; !id.run.nested && (first == nil || compareRuns(id.run, first) < 0) {
			owners[id.key] = id.run
		}
	}
	labels := labelRuns(slices.SortedFunc(maps.Keys(active), compareRuns))
	for id, s := range r.series {
		name := id.key
		if loggers[id.key] > 1 && owners[id.key] != id.run {
			name = labels[id.run] + "/" + id.key
			for loggers[name] > 0 { // another metric is really called that
				name = labels[id.run] + "/" + name
			}
		}
		s.name, r.stale = name, r.stale || (s.count > 0 && name != s.name)
	}
	r.added = false
}

// Run describes an MLflow run.
type Run struct {
	ID, Name string
	Started  time.Time
}

// Repeated returns the runs that log a metric of another one, in order. The parent of such runs
// only summarizes them.
func (r *Reader) Repeated() (list []Run) {
	for _, nested := range []bool{true, false} {
		first := map[string]*run{}
		repeats := map[*run]bool{}
		for id := range r.series {
			if other := first[id.key]; id.run.nested == nested && other != nil {
				repeats[other], repeats[id.run] = true, true
			} else if id.run.nested == nested {
				first[id.key] = id.run
			}
		}
		for _, x := range slices.SortedFunc(maps.Keys(repeats), compareRuns) {
			list = append(list, Run{x.id, x.name, time.UnixMilli(x.started)})
		}
		if len(list) > 0 {
			break
		}
	}
	return list
}

// randomName matches the names that MLflow makes up, such as bold-crab-123.
var randomName = regexp.MustCompile(`^[a-z]+-[a-z]+-\d{1,3}$`)

// labelRuns labels runs with their names. A name that is random or taken is replaced by the run's
// position, so that labels are the same in every experiment of a sweep.
func labelRuns(ordered []*run) map[*run]string {
	labels := map[*run]string{}
	taken := map[string]bool{}
	for i, x := range ordered {
		label := x.name
		if randomName.MatchString(label) {
			label = ""
		}
		for n := i + 1; label == "" || taken[label]; n++ {
			label = "run" + strconv.Itoa(n)
		}
		labels[x] = label
		taken[label] = true
	}
	return labels
}

const maxLabel = 100 // bytes

// runOf returns the run with an ID, and calls describe for a new one.
func (r *Reader) runOf(id string, describe func(*run) error) (*run, error) {
	if x := r.runs[id]; x != nil {
		return x, nil
	}
	x := &run{id: id}
	if err := describe(x); err != nil {
		return nil, err
	}
	if len(x.name) > maxLabel {
		x.name = ""
	}
	if len(r.runs) < maxRuns && len(id) <= maxLabel {
		r.runs[id] = x
	}
	return x, nil
}
