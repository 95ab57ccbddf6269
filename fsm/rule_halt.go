package fsm

import (
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// haltFor is how long the rest of a failing sweep is held. The hold must end by itself, because
// scripts wait for the sweep.
const haltFor = 10 * time.Minute

var numberInText = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`-?\d[\d.]*(?:e[-+]?\d+)?`) })

// ErrorKey returns a text that is equal for errors that differ only in numbers, such as a swept
// value or a process ID. It is empty for the zero message.
func ErrorKey(m message.Message) string {
	if m.IsZero() {
		return ""
	}
	return numberInText().ReplaceAllString(m.Encode(), "0")
}

// haltSweep holds the pending experiments of a sweep, once, if the attempt has failed like another
// experiment of the sweep on another machine and none is known to work.
func (t *tx) haltSweep(e *Experiment, a *Attempt) {
	v := t.view()
	b := *t.batches.get(e.Batch)
	isOwnFailure := a.Class == ClassUserError || a.Class == ClassStartFailed
	if t.meta.version() < Version18 || b.Count == 1 || b.Halted || a.Message.IsZero() || !isOwnFailure {
		return
	}
	other := v.failedAlike(e, a)
	if other == nil {
		return
	}
	var pending []uint64
	for id := range b.Members() {
		switch sibling := v.Experiment(id); {
		case v.works(sibling):
			return
		case sibling.Status == Pending:
			pending = append(pending, id)
		}
	}
	b.Halted = true
	t.put(&b)
	why := message.New("exit.sweep_halted", "nodes", []string{other.Name, t.nameOf(a.Node)}, "delay", haltFor, "sweep", b.ID, "error", a.Message)
	for _, id := range pending {
		sibling := t.experiment(id)
		sibling.Status = Held
		sibling.Halted = true
		sibling.Message = why
		sibling.NotBefore = t.now.Add(haltFor)
		t.putExperiment(sibling)
	}
}

// failedAlike returns another machine on which another experiment of e's sweep has failed with the
// attempt's error, or nil.
func (v View) failedAlike(e *Experiment, a *Attempt) *Node {
	key := ErrorKey(a.Message)
	for n := range v.Nodes() {
		if n.ID != a.Node && slices.ContainsFunc(n.Strikes, func(s Strike) bool {
			return s.Batch == e.Batch && s.Experiment != e.ID && ErrorKey(v.StrikeError(n.ID, s)) == key
		}) {
			return n
		}
	}
	return nil
}

// works reports whether an experiment has completed, or has run for longer than an early failure
// takes.
func (v View) works(e *Experiment) bool {
	a := v.Attempt(e.Token)
	hasRunLong := a != nil && a.State == AttemptStarted && v.Time().Sub(a.StartedAt) > SoonFailed
	return e.Status == Completed || (a != nil && !a.endedSoon()) || hasRunLong
}
