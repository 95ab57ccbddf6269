package results

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/metrics"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/saves"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/resume"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

const (
	// pastTimeout bounds reading the earlier attempts and committing a verdict, during which the
	// other runs of the machine are not looked at.
	pastTimeout = 5 * time.Second
	// pastRetry is the interval between tries if either fails. For reading, it doubles up to
	// maxPastRetry.
	pastRetry    = 10 * time.Second
	maxPastRetry = 10 * time.Minute
	// maxSilent is how many attempts without progress are skipped to find the one that is continued.
	maxSilent = 4
)

// continuation relates a running attempt to the attempts that it continues.
type continuation struct {
	mu      sync.Mutex
	past    *past // nil until it has been read
	retryAt time.Time
	backoff time.Duration
}

// past is what the earlier attempts have reported.
type past struct {
	first, last *recording
	// saved is set if the last attempt has certainly passed on a checkpoint of most of its work.
	// Otherwise, starting over is not the program's fault.
	saved bool
}

// recording is the progress of one ended attempt.
type recording struct {
	attempt *fsm.Attempt
	output  metrics.Tracker
	logged  curves.Curves
}

// pastOf returns the past of an attempt, or nil if it has none or that cannot be read now.
func (c *Charts) pastOf(ctx context.Context, v fsm.View, a *fsm.Attempt, o *opened) *past {
	k := &o.continuation
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.past != nil || v.Predecessor(a) == nil || time.Now().Before(k.retryAt) {
		return k.past
	}
	ctx, cancel := context.WithTimeout(ctx, pastTimeout)
	defer cancel()
	p, err := c.readPast(ctx, v, a, o.observation.totalsOf(v, a).epochs)
	if err != nil {
		k.backoff = min(max(pastRetry, 2*k.backoff), maxPastRetry)
		k.retryAt = time.Now().Add(k.backoff)
		c.Logger.DebugContext(ctx, "could not read the progress of earlier attempts", "token", a.Token.String(), "error", err)
		return nil
	}
	k.past = p
	o.said.restart(metrics.Continuing(&p.first.output, &p.last.output))
	return p
}

func (c *Charts) readPast(ctx context.Context, v fsm.View, a *fsm.Attempt, epochs int) (*past, error) {
	chain := []*fsm.Attempt{a} // newest first
	for old := v.Predecessor(a); old != nil; old = v.Predecessor(old) {
		chain = append(chain, old)
	}
	first, err := c.record(ctx, chain[len(chain)-1], epochs, metrics.Tracker{})
	if err != nil {
		return nil, err
	}
	p := &past{first: first, last: first}
	for i := 1; i < len(chain)-1; i++ {
		if p.last, err = c.record(ctx, chain[i], epochs, metrics.Continuing(&first.output, &first.output)); err != nil {
			return nil, err
		}
		if _, reports := p.last.output.Now(); reports || len(p.last.logged.Series) > 0 || i > maxSilent {
			break
		}
		p.last = first
	}
	for _, later := range chain[:slices.Index(chain, p.last.attempt)] {
		if r := later.Restored; r != nil && !r.Missing.IsZero() && !slices.Contains([]string{"resume.held_back", "resume.file_reverted"}, r.Missing.Code()) {
			return p, nil
		}
	}
	p.saved, err = c.savedLate(ctx, p.last.attempt)
	return p, err
}

// record reads the beginning and the end of an attempt's output, and its metrics.
func (c *Charts) record(ctx context.Context, a *fsm.Attempt, epochs int, tracker metrics.Tracker) (*recording, error) {
	output := said{tracker: tracker}
	if err := output.read(ctx, c.filesOf(a), epochs); err != nil && !isGone(err) {
		return nil, fmt.Errorf("read the output of attempt %d: %w", a.Number, err)
	}
	logged, err := c.Metrics(ctx, curves.MetricsRequest{Attempt: a, From: math.Inf(-1), To: math.Inf(1)})
	if err != nil && !isGone(err) {
		return nil, fmt.Errorf("read the metrics of attempt %d: %w", a.Number, err)
	}
	logged.Series = slices.DeleteFunc(logged.Series, func(s api.MetricSeries) bool { return s.File == curves.SystemFile })
	return &recording{attempt: a, output: output.tracker, logged: logged}, nil
}

// savedLate reports whether an attempt has left a checkpoint from the second half of its run time.
func (c *Charts) savedLate(ctx context.Context, a *fsm.Attempt) (bool, error) {
	if a.SavesElsewhere() {
		return a.Node == c.Self, nil
	}
	half := a.StartedAt.Add(a.EndedAt.Sub(a.StartedAt) / 2)
	for after, more := "", true; more; more = after != "" {
		page, err := c.Files.List(ctx, runs.Of(a), after, 10_000)
		if isGone(err) {
			break
		}
		if err != nil {
			return false, fmt.Errorf("list the files of attempt %d: %w", a.Number, err)
		}
		if slices.ContainsFunc(page.Files, func(f runs.File) bool {
			return saves.MayResume(f.Path) && (f.Modified.After(half) || a.Class == fsm.ClassPaused)
		}) {
			return true, nil
		}
		after = page.Next
	}
	return a.Class == fsm.ClassPaused && len(c.Member.State().View().Checkpoints(a.Experiment)) > 0, nil
}

// progress returns how far the earlier attempts got.
func (p *past) progress(epochs int) metrics.Progress {
	if at, ok := p.last.output.Now(); ok {
		return at
	}
	var series []metrics.Series
	for _, s := range p.last.logged.Series {
		series = append(series, metrics.Series{Key: s.Key, All: metrics.Bucket{Min: float64(s.Least), Max: float64(s.Most), To: float64(s.LastStep)}})
	}
	return fromMetrics(series, p.last.output.Planned(), epochs)
}

// compare returns what the output and the metrics of an attempt show about its continuation.
func (o *opened) compare(ctx context.Context, a *fsm.Attempt) resume.Progress {
	k := &o.continuation
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.past == nil || a.Verdict != "" {
		return resume.Progress{}
	}
	inherited := func(file string) bool { return o.files.Inputs(ctx)[file].Origin == runs.FromAttempt }
	own := o.said.courses()
	verdict, evidence := k.past.judge(own, seriesOf(o.run), inherited, time.Since(a.StartedAt))
	// A higher total must be noticed before the first checkpoint proves the resume.
	continues := verdict == fsm.VerdictResumed || (verdict == "" && own.Epochs.Start() > 1)
	total, before := own.Epochs.Total(), k.past.first.output.Courses().Epochs.Total()
	if continues && before > 0 && total > before {
		return resume.Progress{Longer: true, Evidence: message.New("resume.longer", "total", total, "before", before)}
	}
	return resume.Progress{Verdict: verdict, Evidence: evidence}
}

// scale is one measure of progress in the earlier attempts and in the current one.
type scale struct {
	metrics.Past
	now   metrics.Course
	epoch bool // it counts epochs rather than steps
}

// judge returns the verdict on an attempt, or "" if in doubt. The output takes precedence over the
// metrics, because programs rewrite their whole history in metrics files.
func (p *past) judge(own metrics.Courses, logged curves.Curves, inherited func(file string) bool, elapsed time.Duration) (fsm.Verdict, message.Message) {
	took := p.first.attempt.EndedAt.Sub(p.first.attempt.StartedAt)
	first, last := p.first.output.Courses(), p.last.output.Courses()
	epochs := scale{metrics.Past{First: first.Epochs, Last: last.Epochs, Took: took}, own.Epochs, true}
	bar := scale{metrics.Past{First: first.Bar, Last: last.Bar, Took: took}, own.Bar, false}
	byEpochs, byBar := epochs.Judge(own.Epochs, elapsed), bar.Judge(own.Bar, elapsed)
	switch {
	case byEpochs != metrics.Undecided:
		return p.verdict(epochs, byEpochs)
	case byBar == metrics.Continued, byBar == metrics.StartedOver && (!first.Epochs.Known() || epochs.AtBeginning(own.Epochs)):
		return p.verdict(bar, byBar)
	case first.Epochs.Known():
		return "", message.Message{}
	}
	return p.judgeMetrics(logged, inherited, took, elapsed)
}

// judgeMetrics judges by the logged epochs, or else by the steps of a loss.
func (p *past) judgeMetrics(logged curves.Curves, inherited func(file string) bool, took, elapsed time.Duration) (fsm.Verdict, message.Message) {
	for _, key := range append([]string{"epoch"}, losses(p.first.logged.Series)...) {
		first, last, own := findSeries(p.first.logged, key), findSeries(p.last.logged, key), findSeries(logged, key)
		if first == nil || last == nil || own == nil {
			continue
		}
		s := scale{metrics.Past{First: courseOf(first), Last: courseOf(last), Took: took}, courseOf(own), key == "epoch"}
		found := s.Judge(s.now, elapsed)
		if found == metrics.StartedOver && s.now.End() > s.End() {
			found = metrics.Undecided // it may have written its history anew
		}
		// Some programs count steps from 0 in every process, and the rows that a program appends to a
		// table without steps always continue. The loss must confirm the steps in both cases.
		began, now := p.first.logged.First[key], logged.First[key]
		if !s.epoch && len(began) > 0 && len(now) > 0 {
			toStart, toEnd := math.Abs(now[0]-began[0]), math.Abs(now[0]-float64(last.Last))
			appended := found == metrics.Continued && inherited(own.File) && !s.AtBeginning(s.now)
			if found == metrics.StartedOver && !(2*toStart < toEnd) || appended && !(2*toEnd < toStart) {
				found = metrics.Undecided
			}
		} else if !s.epoch {
			found = metrics.Undecided
		}
		return p.verdict(s, found)
	}
	return "", message.Message{}
}

func findSeries(c curves.Curves, key string) *api.MetricSeries {
	if i := slices.IndexFunc(c.Series, func(s api.MetricSeries) bool { return s.Key == key }); i >= 0 {
		return &c.Series[i]
	}
	return nil
}

func courseOf(s *api.MetricSeries) metrics.Course {
	if s.Key == "epoch" {
		return metrics.Span(float64(s.Least), float64(s.Most), s.Count)
	}
	return metrics.Span(float64(s.FirstStep), float64(s.LastStep), s.Count)
}

func (p *past) verdict(s scale, found metrics.Continuation) (fsm.Verdict, message.Message) {
	number := func(x float64) string { return strconv.FormatFloat(math.Round(x*100)/100, 'f', -1, 64) }
	earlier, end := p.last.attempt.Number, number(s.End())
	switch {
	case found == metrics.Continued && s.epoch:
		return fsm.VerdictResumed, message.New("pause.passed_epoch", "attempt", earlier, "end", end)
	case found == metrics.Continued:
		return fsm.VerdictResumed, message.New("pause.passed_step", "attempt", earlier, "end", end)
	case found == metrics.Undecided || !p.saved:
		return "", message.Message{}
	case s.epoch:
		return fsm.VerdictStartedOver, message.New("pause.restarted_epochs", "attempt", earlier, "end", end, "start", number(s.now.Start()))
	}
	return fsm.VerdictStartedOver, message.New("pause.restarted_steps", "attempt", earlier, "end", end)
}
