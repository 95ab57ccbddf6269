package fsm

import (
	"cmp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// The values of the resume option, which selects what a later attempt finds in its directory.
const (
	ResumeInPlace = "in-place" // the files of the earlier attempts; the default
	ResumeClean   = "clean"    // nothing
)

// Restored describes the files of earlier attempts with which an attempt started.
type Restored struct {
	// Token is the newest attempt that supplied files, and At is when the last of them was written.
	Token Token     `json:"token"`
	At    time.Time `json:"at"`
	// Missing explains which earlier files could not be restored, if any.
	Missing message.Message `json:"missing,omitzero"`
	// Furthest is set if Token was preferred to later attempts, which are then abandoned.
	Furthest bool `json:"furthest,omitempty" since:"19"`
	// NoSave is set if none of the files can be a checkpoint.
	NoSave bool `json:"no_save,omitempty" since:"19"`
}

// Takeover records whether an attempt continued from a save of the earlier ones. The run's curves,
// result, verdict and best checkpoint all follow from it.
type Takeover struct {
	Loaded bool `json:"loaded,omitempty"`
	// At is when the loaded save was written, or else the newest one that the attempt has ignored.
	// It is zero if no save is known.
	At time.Time `json:"at,omitzero"`
	// Inferred is set if the record rests on file times and logged values, not on the Python hooks.
	Inferred bool `json:"inferred,omitempty"`
}

// ResumeMode returns ResumeInPlace or ResumeClean.
func (e *Experiment) ResumeMode(s *Spec) string { return cmp.Or(e.Resume, s.Resume, ResumeInPlace) }

// Continues reports whether an attempt started with a checkpoint or the files of an earlier one.
func (a *Attempt) Continues() bool { return a.Resumed != nil || a.Restored != nil }

// Predecessor returns the attempt whose work a can continue: the one whose checkpoint or files it
// started with, or the last one if that has saved elsewhere on the same machine. It may return nil.
func (v View) Predecessor(a *Attempt) *Attempt {
	switch {
	case a.Resumed != nil:
		return v.Attempt(a.Resumed.Token)
	case a.Restored != nil:
		return v.Attempt(a.Restored.Token)
	case a.Number == 1 || !a.Clean.IsZero():
		return nil
	}
	if all := v.Ancestors(a); len(all) > 0 && all[0].SavesElsewhere() && all[0].Node == a.Node {
		return all[0]
	}
	return nil
}

// Ancestors returns the attempts from which a can inherit files, newest first. They end with the
// last clean start. Attempts that never started, refused to run, or were rejected or abandoned pass
// nothing on.
func (v View) Ancestors(a *Attempt) []*Attempt {
	var list []*Attempt
	for _, old := range slices.Backward(slices.Collect(v.Lineage(a.Experiment))) {
		passesNothing := old.StartedAt.IsZero() || old.Refused || !old.Rejected.IsZero() || old.Abandoned
		if old.Number >= a.Number || passesNothing {
			continue
		}
		list = append(list, old)
		if !old.Clean.IsZero() {
			break
		}
	}
	return list
}

// Refusal returns the attempt whose refusal of its restored files makes a start clean, or nil.
func (v View) Refusal(a *Attempt) *Attempt {
	for _, old := range slices.Backward(slices.Collect(v.Attempts(a.Experiment))) {
		if old.Number >= a.Number || old.StartedAt.IsZero() {
			continue
		}
		if v.getsCleanStart(old) {
			return old
		}
		break
	}
	return nil
}

// getsCleanStart reports whether an attempt is followed by a clean start that uses no retry. Once
// a clean start has failed in the same way, the restored files are known not to be the cause.
func (v View) getsCleanStart(a *Attempt) bool {
	if !a.Refused || !a.Rejected.IsZero() || a.Restored == nil || a.Class != ClassUserError {
		return false
	}
	for old := range v.Attempts(a.Experiment) {
		if old.Number < a.Number && old.Refused && !old.Clean.IsZero() {
			return false
		}
	}
	return true
}

// noteFiles records with which files an attempt starts. Rank 0 decides for a gang.
func (t *tx) noteFiles(a *Attempt, c *Start) Result {
	if c.Restored != nil {
		if !t.view().precedes(t.view().Attempt(c.Restored.Token), a) {
			return refuse(Invalid, message.New("state.resume_not_earlier", "attempt", c.Restored.Token))
		}
	}
	if a.Rank(c.Node) == 0 {
		a.Restored = c.Restored
		a.Clean = c.Clean
		a.Addition = c.Addition
		t.noteFurthest(a)
	}
	return ok()
}

// Superseded reports whether a later attempt than a has started.
func (v View) Superseded(a *Attempt) bool {
	for later := range v.Attempts(a.Experiment) {
		if later.Number > a.Number && !later.Parts()[0].StartedAt.IsZero() {
			return true
		}
	}
	return false
}

// Rebooted reports whether a node has booted again since it started its part of an attempt.
func (v View) Rebooted(a *Attempt, node string) bool {
	n := v.Node(node)
	p := a.On(node)
	return n != nil && p != nil && p.BootID != "" && n.BootID != "" && p.BootID != n.BootID
}
