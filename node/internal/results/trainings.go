package results

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/node/internal/trainings"
	"github.com/deveronica/cvlab/ui/curves"
)

// joining is the state of joining the trainings of an attempt with those of the earlier ones.
type joining struct {
	mu      sync.Mutex
	earlier map[fsm.Token]*trainings.Attempt
	retry   retry
	err     error // why some of them are missing
	set     atomic.Pointer[trainings.Set]
}

// trainings returns what the latest call of join has found.
func (o *opened) trainings() *trainings.Set { return cmp.Or(o.joining.set.Load(), &trainings.Set{}) }

// read reads what is new in the files of one attempt.
func (c *Charts) read(ctx context.Context, v fsm.View, a *fsm.Attempt, o *opened, complete bool) error {
	e := v.Experiment(a.Experiment)
	if e == nil || v.Spec(e).Interactive {
		_, err := o.run.Update(ctx, time.Now(), complete)
		return err
	}
	status := trainings.Status{
		Attempt: describe(a), Over: complete, Class: a.Class, Script: trainings.IsScript(v.Spec(e)), Saved: math.NaN(), Rules: rulesOf(v, a),
		Gang: len(a.Gang) > 1,
	}
	if a.Addition != nil {
		status.Added = a.Addition.Args
	}
	if a.Number > 1 {
		saved, _ := o.files.newestSave(ctx)
		status.Saved = metrics.Seconds(saved)
	}
	return o.reader.Update(ctx, status)
}

// join finds the trainings of a run up to an attempt that has been read.
func (c *Charts) join(ctx context.Context, v fsm.View, a *fsm.Attempt, o *opened) {
	j := &o.joining
	e := v.Experiment(a.Experiment)
	j.mu.Lock()
	defer j.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, pastTimeout)
	defer cancel()
	attempts := []*trainings.Attempt{o.reader.Last()}
	isDue := j.retry.due()
	var unread error
	hadSeveral := e != nil && e.Earlier.HasSeveral()
	hadDoubts := e != nil && e.Earlier != nil && !e.Earlier.Caveat.IsZero()
	// The Run of a plain training has its own copy of the past.
	needsEarlier := !attempts[0].IsSimple() || hadSeveral || hadDoubts
	for old := continued(v, a); old != nil && needsEarlier; old = continued(v, old) {
		known := j.earlier[old.Token]
		if isDue && (known == nil || !slices.Equal(known.Rules, attempts[0].Rules)) {
			var err error
			known, err = c.readEarlier(ctx, v, old)
			j.earlier[old.Token] = known
			j.err = cmp.Or(err, j.err)
		}
		if known == nil {
			unread = j.err
		} else {
			attempts = append(attempts, known)
		}
	}
	if unread != nil && isDue && ctx.Err() == nil {
		j.retry.failed()
	}
	slices.Reverse(attempts)
	set := trainings.Join(ctx, attempts)
	if set.HasSeveral() || hadSeveral { // link knows what one training lacks
		set.Missing = cmp.Or(unread, set.Missing)
	}
	j.set.Store(set)
}

func (c *Charts) readEarlier(ctx context.Context, v fsm.View, a *fsm.Attempt) (*trainings.Attempt, error) {
	o, err := c.openAttempt(a)
	if err == nil {
		_, err = o.files.Find(ctx) // read takes a missing run for an empty one
	}
	if err == nil {
		err = c.read(ctx, v, a, o, true)
	}
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return nil, fmt.Errorf("read attempt %d: %w", a.Number, err)
	}
	return o.reader.Last(), nil
}

// addTrainings adds the trainings of an attempt to its results, which may be nil, unless the run is
// as good as one training.
func (c *Charts) addTrainings(ctx context.Context, v fsm.View, a *fsm.Attempt, set *trainings.Set, r *fsm.Results) *fsm.Results {
	e := v.Experiment(a.Experiment)
	if e == nil {
		return r
	}
	all := *cmp.Or(r, &fsm.Results{})
	masks, _ := c.Masks(e) // they have all secrets that this machine knows
	set.Describe(&all, masks.All, func(text string) string { return string(c.masked(e, []byte(text))) })
	if !set.HasSeveral() {
		// The status of any other run says what has become of its training.
		if all.Warning.IsZero() || a.Class != fsm.ClassCompleted {
			if r != nil && set.HasDoubtfulValues() {
				r.Caveat = all.Caveat
			}
			return r
		}
		all.Shared = nil
		if len(all.Trainings) == 0 || all.Trainings[0].Problem.IsZero() {
			all.Trainings = nil
		} else if r != nil {
			all.Trainings[0].Results = new(*r)
		}
		return &all
	}
	for i, t := range set.List {
		own := &all.Trainings[i]
		own.Results = c.summarize(ctx, v, a, t, printed.Progress{})
		if t.Run != nil {
			h, _ := t.Run.History() // summarize has logged the error
			own.Interrupted = len(h.Attempts) > 1
		}
	}
	all.Goal = v.ScoringOf(e).Metric
	whole := all.Metrics
	summary := set.SummaryKeys()
	goals := goalsOf(v, e)
	if len(goals) > 0 && slices.Contains(summary, metricname.Match(goals[0].Metric, all.Names())) {
		keepMetrics(&all, summary) // the program has summed up its trainings itself
	} else {
		set.Average(&all, goals)
	}
	all.Former = formerMetrics(whole, summary, &all)
	return &all
}

// keepMetrics removes all but the named metrics from r.
func keepMetrics(r *fsm.Results, names []string) {
	old := *r
	r.Metrics = slices.DeleteFunc(slices.Clone(r.Metrics), func(m fsm.Metric) bool { return !slices.Contains(names, m.Name) })
	r.Rows = nil
	for _, row := range old.Rows {
		if slices.Contains(names, row.Metric) {
			r.Rows = append(r.Rows, curves.Expand(&row, old.Metrics).Compact(r.Metrics))
		}
	}
}

// formerMetrics returns the metrics of the whole run that r lacks, and that belong to one training
// or to their summary. Those that mix several trainings measure nothing.
func formerMetrics(whole []fsm.Metric, summary []string, r *fsm.Results) []fsm.Metric {
	var former []fsm.Metric
	for _, m := range whole {
		hasIt := func(t fsm.Training) bool {
			return t.Results != nil && slices.ContainsFunc(t.Results.Metrics, m.SameValues)
		}
		isUnmixed := slices.Contains(summary, m.Name) || slices.ContainsFunc(r.Trainings, hasIt)
		if isUnmixed && !slices.Contains(r.Names(), m.Name) {
			former = append(former, m)
		}
	}
	return former
}

// lacksRecords reports whether the files of an imported run no longer show the trainings that its
// results list. e may be nil.
func lacksRecords(e *fsm.Experiment, set *trainings.Set) bool {
	isImported := e != nil && (e.Origin != "" || e.ImportedAttempt != 0)
	if !isImported || e.Results == nil || len(e.Results.Trainings) == 0 {
		return false
	}
	return len(set.List) != len(e.Results.Trainings) || set.List[0].Name() != e.Results.Trainings[0].Program
}

// masked returns a text of a run as all its readers may see it, or nil if its secrets are unknown.
func (c *Charts) masked(e *fsm.Experiment, text []byte) []byte {
	masks, err := c.Masks(e)
	if err != nil {
		return nil
	}
	return []byte(masks.All.Text(string(text)))
}

// ErrorTail returns the masked end of the file to which the last program that has failed in an
// attempt has printed its errors. It returns nil if they are in the attempt's output.
func (c *Charts) ErrorTail(ctx context.Context, token fsm.Token, size int64) []byte {
	v := c.Member.State().View()
	a := v.Attempt(token)
	if a == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, resultsTime)
	defer cancel()
	o, err := c.openAttempt(a)
	if err != nil {
		return nil
	}
	_ = c.read(ctx, v, a, o, true) // Final logs the error
	if name := o.reader.Last().Errors; name != "" {
		return c.tailOf(ctx, v.Experiment(a.Experiment), o, name, size)
	}
	return nil
}

// LogTail returns the masked ends of the files that an attempt prints to in place of its output.
func (c *Charts) LogTail(ctx context.Context, token fsm.Token, size int64) (tails []byte) {
	v := c.Member.State().View()
	a := v.Attempt(token)
	if a == nil {
		return nil
	}
	o, err := c.openAttempt(a)
	if err != nil {
		return nil
	}
	for _, name := range a.Logs {
		tails = append(tails, c.tailOf(ctx, v.Experiment(a.Experiment), o, name, size)...)
	}
	return tails
}

// tailOf returns the masked end of a file of an attempt, or nil if it cannot be read.
func (c *Charts) tailOf(ctx context.Context, e *fsm.Experiment, o *opened, name string, size int64) []byte {
	f, err := o.files.Open(ctx, name)
	if err != nil {
		return nil
	}
	defer f.Close()
	text := make([]byte, min(f.Size, 2*size)) // a secret may cross the beginning of the tail
	n, _ := f.ReadAt(text, f.Size-int64(len(text)))
	text = c.masked(e, text[:n])
	return text[max(0, int64(len(text))-size):]
}

// curvesOf reads the requested series of an attempt, by training if it has several.
func (o *opened) curvesOf(ctx context.Context, q curves.MetricsRequest) (curves.Curves, error) {
	if set := o.trainings(); q.History && len(set.List) > 0 {
		return set.Metrics(ctx, q)
	}
	return curves.ReadSeries(o.run, q)
}

// current returns the Run whose progress is that of an attempt.
func (o *opened) current() *metrics.Run {
	if t := o.trainings().Current; t != nil && t.Run != nil {
		return t.Run
	}
	return o.run
}
