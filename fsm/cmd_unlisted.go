package fsm

import (
	"slices"

	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
)

// maxUnlisted is how many attempts of an experiment may find further data.
const maxUnlisted = 12

// RecordsReads reports whether a run may miss data of its terminal, at paths that the submission has not
// found.
func (s *Spec) RecordsReads() bool {
	return s.Terminal != nil && s.Terminal.Node != "" && !s.Terminal.NoSearch && !s.Interactive
}

// ComparesReads reports whether a run on a machine may also find other data at such paths. Another
// member has another home on any machine.
func (s *Spec) ComparesReads(node string) bool {
	return s.RecordsReads() && (s.Terminal.Node != node || s.Terminal.Borrowed)
}

// ReportUnlisted says that an attempt uses data that its machine lacks or has with other content than
// the submitting one. The attempt is stopped, and its whole batch gets that data from then on.
type ReportUnlisted struct {
	Token Token  `json:"token"`
	Node  string `json:"node"`
	// Path is one at which the machines differ.
	Path        string      `json:"path"`
	Directories []Directory `json:"directories,omitempty"`
	// Reached is added to Terminal.Reached.
	Reached []string `json:"reached,omitempty"`
	// Leftover is set if an earlier run has written what is there, and Aside is its new name, if any.
	Leftover bool   `json:"leftover,omitempty"`
	Aside    string `json:"aside,omitempty"`
	// Discard is set if the attempt's progress is invalid. It stays valid if the attempt has only
	// failed for lack of the data.
	Discard bool `json:"discard,omitempty"`
}

// Kind implements Command.
func (*ReportUnlisted) Kind() string { return "report-unlisted" }

func (c *ReportUnlisted) apply(t *tx) Result {
	a, refused := t.attemptOf(c.Token, c.Node)
	if a == nil {
		return refused
	}
	e := t.experiment(a.Experiment)
	s := t.view().Spec(e)
	isMalformed := func(d Directory) bool { return !validTreePath(d.Path) }
	isMisplaced := func(name string) bool { return !validTreePath(name) }
	switch {
	case a.State != AttemptStarted:
		return refuse(Conflict, message.New("state.attempt_ended", "attempt", a.Token))
	case !s.RecordsReads() || slices.ContainsFunc(c.Directories, isMalformed) || slices.ContainsFunc(c.Reached, isMisplaced):
		return refuse(Invalid, message.New("terminal.invalid"))
	}
	for _, d := range c.Directories {
		t.addUnlisted(e.ID, d)
	}
	if len(c.Reached) > 0 {
		t.addReached(e.Batch, c.Reached)
	}
	if a.Unlisted.IsZero() {
		a.Unlisted = t.stored(c.reason(t.nameOf(c.Node), t.nameOf(s.Terminal.Node)))
	}
	if c.Discard {
		a.Rejected = a.Unlisted
	}
	t.preemptAttempt(a, c.Node, a.Unlisted)
	return ok()
}

func (c *ReportUnlisted) reason(node, origin string) message.Message {
	switch {
	case c.Aside != "":
		return message.New("terminal.set_aside", "path", c.Path, "node", node, "origin", origin, "aside", c.Aside)
	case slices.Contains(c.Reached, c.Path):
		return message.New("terminal.not_shipped", "path", c.Path)
	case c.Leftover:
		return message.New("terminal.leftover", "path", c.Path, "node", node, "origin", origin)
	}
	return message.New("terminal.unlisted", "path", c.Path, "node", node, "origin", origin)
}

// addUnlisted adds a directory to an experiment's batch. If it is in a registered dataset, the
// experiment gets that dataset instead.
func (t *tx) addUnlisted(experiment uint64, found Directory) {
	e := t.experiment(experiment)
	b := *t.batches.get(e.Batch)
	terminal := *b.Spec.Terminal
	if d := t.view().Unrequested(e, found.Path); d != nil && d.Node == terminal.Node {
		t.chooseDataset(e, DatasetChoice{Dataset: d.DatasetName, Replaces: d.Path})
		t.storeExperiment(e)
		return
	}
	isListed := slices.ContainsFunc(terminal.Directories, func(d Directory) bool { return subpath.Within(found.Path, d.Path) })
	if isListed || len(terminal.Directories) >= MaxDirectories {
		return
	}
	others := slices.DeleteFunc(slices.Clone(terminal.Directories), func(d Directory) bool { return subpath.Within(d.Path, found.Path) })
	terminal.Directories = append(others, Directory{Path: found.Path, File: found.File})
	b.Spec.Terminal = &terminal
	b.Scan = Scan{Changed: t.index}
	t.replaceInputs(&b)
}

func (t *tx) addReached(batch uint64, paths []string) {
	b := *t.batches.get(batch)
	terminal := *b.Spec.Terminal
	terminal.Reached = slices.Compact(slices.Sorted(slices.Values(slices.Concat(terminal.Reached, paths))))
	terminal.Reached = terminal.Reached[:min(len(terminal.Reached), MaxDirectories)]
	b.Spec.Terminal = &terminal
	t.replaceInputs(&b)
}

// findsTooMuch reports whether maxUnlisted attempts in a row, ending with a, have found further data.
func (v View) findsTooMuch(a *Attempt) bool {
	count := 0
	for ; a != nil && !a.Unlisted.IsZero(); a = v.Attempt(a.Previous) {
		count++
	}
	return count >= maxUnlisted
}
