package results

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/node/internal/resume"
)

// maxSilent is how many attempts without progress are skipped to find the one that is continued.
const maxSilent = 4

// continuation relates a running attempt to the attempts that it continues.
type continuation struct {
	mu    sync.Mutex
	past  *past // nil until it has been read
	retry retry
}

func (k *continuation) forget() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.past = nil
	k.retry = retry{}
}

// past is the progress that the outputs of the earlier attempts show.
type past struct {
	first, last *recording
	// saved is set if the last attempt has certainly passed on a checkpoint of most of its work.
	// Otherwise, starting over is not the program's fault.
	saved bool
}

// recording is the progress of one ended attempt.
type recording struct {
	attempt *fsm.Attempt
	output  printed.Tracker
}

// pastOf returns the past of an attempt, or nil if it has none or that cannot be read now.
func (c *Charts) pastOf(ctx context.Context, v fsm.View, a *fsm.Attempt, o *opened) *past {
	k := &o.continuation
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.past != nil || v.Predecessor(a) == nil || !k.retry.due() {
		return k.past
	}
	ctx, cancel := context.WithTimeout(ctx, pastTimeout)
	defer cancel()
	p, err := c.readPast(ctx, v, a, o.observation.totalsOf(v, a).epochs)
	if err != nil {
		k.retry.failed()
		c.Logger.DebugContext(ctx, "could not read the progress of earlier attempts", "token", a.Token.String(), "error", err)
		return nil
	}
	k.past = p
	o.said.restart(printed.Continuing(&p.first.output, &p.last.output))
	return p
}

func (c *Charts) readPast(ctx context.Context, v fsm.View, a *fsm.Attempt, epochs int) (*past, error) {
	chain := []*fsm.Attempt{a} // newest first
	for old := v.Predecessor(a); old != nil; old = v.Predecessor(old) {
		chain = append(chain, old)
	}
	first, err := c.record(ctx, chain[len(chain)-1], epochs, printed.Tracker{})
	if err != nil {
		return nil, err
	}
	p := &past{first: first, last: first}
	for i := 1; i < len(chain)-1; i++ {
		if p.last, err = c.record(ctx, chain[i], epochs, printed.Continuing(&first.output, &first.output)); err != nil {
			return nil, err
		}
		if _, reports := p.last.output.Now(); reports || i > maxSilent {
			break
		}
		p.last = first
	}
	if _, reports := p.last.output.Now(); !reports {
		p.last = &recording{attempt: chain[1]}
	}
	for _, later := range chain[:slices.Index(chain, p.last.attempt)] {
		if r := later.Restored; r != nil && !runs.GapOf(r).HasSave() {
			return p, nil
		}
	}
	p.saved, err = c.savedLate(ctx, p.last.attempt)
	return p, err
}

// record reads the beginning and the end of an attempt's output.
func (c *Charts) record(ctx context.Context, a *fsm.Attempt, epochs int, tracker printed.Tracker) (*recording, error) {
	output := said{tracker: tracker}
	files := c.filesOf(a)
	open := func(ctx context.Context) (*runs.Reader, error) { return files.Open(ctx, runs.Output) }
	if len(a.Logs) > 0 {
		o, err := c.openAttempt(a)
		if err != nil {
			return nil, err
		}
		open = o.run.OpenOutput
	}
	if err := output.read(ctx, open, epochs); err != nil && !isGone(err) {
		return nil, fmt.Errorf("read the output of attempt %d: %w", a.Number, err)
	}
	return &recording{attempt: a, output: output.tracker}, nil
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

// plannedEpochs returns the total to which a continuation may count although its original has not,
// or 0 for any other run.
func plannedEpochs(v fsm.View, a *fsm.Attempt) int {
	e := v.Experiment(a.Experiment)
	if v.Continued(e) == nil {
		return 0
	}
	epochs, _ := spec.Totals(v.Spec(e), e.Ordinal, spec.DecodeReceived(e.Received))
	return cmp.Or(epochs, math.MaxInt)
}

// compare returns what the progress of an attempt proves about the takeover that its history has.
func (o *opened) compare(a *fsm.Attempt, planned int) resume.Progress {
	k := &o.continuation
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.past == nil || a.Verdict != "" {
		return resume.Progress{}
	}
	h, _ := o.run.History() // it shows nothing after an error
	bar := o.said.bars()
	first := k.past.first.attempt
	bar.Took = first.EndedAt.Sub(first.StartedAt)
	found, scale := history.Confirm(h.Scale, bar, time.Since(a.StartedAt))
	// A higher total must be noticed before the first checkpoint proves the resume.
	continues := found == history.Continued || (found == history.Undecided && h.Scale.Now.Start() > 1)
	if total, before := h.Scale.Now.Total(), h.Scale.First.Total(); continues && before > 0 && total > max(before, planned) {
		return resume.Progress{Longer: true, Evidence: message.New("resume.longer", "total", total, "before", max(before, planned))}
	}
	// A counter may start again although the values go on. The hooks warn of epochs that do.
	isObserved := a.Takeover != nil && !a.Takeover.Inferred
	namesEpochs := isObserved && scale.Epochs
	onlyCountsAgain := h.Continuation == history.Continued && !namesEpochs
	if found == history.StartedOver && (onlyCountsAgain || !k.past.saved) {
		return resume.Progress{}
	}
	return verdict(found, scale, k.past.last.attempt.Number)
}

func verdict(found history.Continuation, s history.Scale, earlier int) (p resume.Progress) {
	number := func(x float64) string { return strconv.FormatFloat(math.Round(x*100)/100, 'f', -1, 64) }
	switch end := number(s.End()); {
	case found == history.Continued && s.Epochs:
		p.Verdict = fsm.VerdictResumed
		p.Evidence = message.New("pause.passed_epoch", "attempt", earlier, "end", end)
	case found == history.Continued:
		p.Verdict = fsm.VerdictResumed
		p.Evidence = message.New("pause.passed_step", "attempt", earlier, "end", end)
	case found == history.StartedOver && s.Epochs:
		p.Verdict = fsm.VerdictStartedOver
		p.Evidence = message.New("pause.restarted_epochs", "attempt", earlier, "end", end, "start", number(s.Now.Start()))
	case found == history.StartedOver:
		p.Verdict = fsm.VerdictStartedOver
		p.Evidence = message.New("pause.restarted_steps", "attempt", earlier, "end", end)
	}
	return p
}
