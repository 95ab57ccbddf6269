package fsm

import (
	"cmp"
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// The values of the on_resume option that are no arguments.
const (
	OnResumeAuto = "auto" // use the program's own option, if it was observed; the default
	OnResumeNone = "none" // add nothing
)

// UsualOnResume is suggested for a program whose options are unknown.
const UsualOnResume = "--resume {checkpoint}"

// Addition describes what is added to the command of a later attempt, so that it continues.
type Addition struct {
	// Via is ViaCommand, ViaOption, or the name of a framework. It is empty if nothing is added.
	Via  string   `json:"via,omitempty"`
	Args []string `json:"args,omitempty"`
	// Checkpoint is the path that a framework gets.
	Checkpoint string `json:"checkpoint,omitempty"`
	// Program identifies the Python process that has trained, if one was observed.
	Program string `json:"program,omitempty"`
	// Automatic is set if cvlab has chosen the addition. Tentative is set then, and also if the
	// user's arguments are added although no checkpoint was found.
	Automatic bool `json:"automatic,omitempty"`
	Tentative bool `json:"tentative,omitempty"`
	// Note states what is added, or why nothing is.
	Note message.Message `json:"note,omitzero"`
	// Try is a value of on_resume that may work, or "".
	Try string `json:"try,omitempty"`
}

// The ways to add arguments, besides a framework's.
const (
	ViaCommand = "command" // at the end of the command line
	ViaOption  = "option"  // in the program's argument parser
)

// IsAutomatic reports whether cvlab has chosen to add something. x may be nil.
func (x *Addition) IsAutomatic() bool { return x != nil && x.Automatic }

// Outlook describes what the attempt after a running one would get without an on_resume option.
// It names no checkpoint, so that it does not change with every save.
type Outlook struct {
	// Adds names the option, or the framework's parameter, that cvlab would add.
	Adds string `json:"adds,omitempty"`
	// Why explains why it would add nothing. Both are empty if cvlab-kit resumes by itself.
	Why message.Message `json:"why,omitzero"`
	// Try is as in Addition, and Advice says what to consider before using it.
	Try    string          `json:"try,omitempty"`
	Advice message.Message `json:"advice,omitzero"`
	// Observed is set if the Python hooks have seen the training, and so can pass it arguments.
	Observed bool `json:"observed,omitempty"`
}

// ResumedByItself reports whether an attempt was seen to resume without an addition.
func (a *Attempt) ResumedByItself() bool {
	return a.Verdict == VerdictResumed && (a.Addition == nil || a.Addition.Via == "")
}

// FallsBack returns the attempt whose rejected addition a must do without, or nil.
func (v View) FallsBack(a *Attempt) *Attempt {
	for old := v.Attempt(a.Previous); old != nil; old = v.Attempt(old.Previous) {
		if old.Discarded() { // its addition was not at fault
			continue
		}
		if !old.Rejected.IsZero() {
			return old
		}
		if !old.StartedAt.IsZero() {
			break
		}
	}
	return nil
}

// SavesElsewhere reports whether an attempt's checkpoints may be on its machine only.
func (a *Attempt) SavesElsewhere() bool { return len(a.Outside) > 0 || a.Unsaved }

// OutputHolder returns the attempt on whose machine an experiment should continue, because it has
// written outside its run directory there. It returns nil if there is none.
func (v View) OutputHolder(e *Experiment) *Attempt {
	for a := v.Attempt(e.Token); a != nil && len(a.Gang) == 0; a = v.Attempt(a.Previous) {
		if a.SavesElsewhere() && e.ResumeMode(v.Spec(e)) != ResumeClean {
			return a
		}
	}
	return nil
}

// MaxOutside is the number of paths that an attempt records.
const MaxOutside = 5

// maxFramework is the size limit of Attempt.Framework, in bytes.
const maxFramework = 32

// Ultralytics is a value of Attempt.Framework. It takes its settings from the checkpoint when it
// resumes, and strips the optimizer's state from the checkpoint when it ends.
const Ultralytics = "ultralytics"

// MaxReceived is the size limit of Experiment.Received, in bytes.
const MaxReceived = 8 << 10

// Observe records what a machine has observed of an attempt. Empty fields change nothing.
type Observe struct {
	Token Token  `json:"token"`
	Node  string `json:"node"`
	// Rejected explains why the attempt's tentative addition did not work. The attempt is stopped,
	// and the next one starts from the same files, without the addition and without using a retry.
	// It also applies to an attempt that has a Mismatch, whose successor keeps the addition.
	Rejected message.Message `json:"rejected,omitzero"`
	// Invalid explains why the attempt's results are wrong: it keeps running despite Mismatch.
	Invalid  message.Message `json:"invalid,omitzero" since:"19"`
	Mismatch Mismatch        `json:"mismatch,omitempty" since:"19"`
	// Caveat is a doubt about how the attempt has continued. It is added to the earlier ones.
	Caveat message.Message `json:"caveat,omitzero"`
	// Outside and Unsaved are as in Attempt.
	Outside []string `json:"outside,omitempty"`
	Unsaved bool     `json:"unsaved,omitempty"`
	// Received is as in Experiment. It is ignored if it is too long.
	Received string `json:"received,omitempty" since:"18"`
	// Takeover and Outlook replace those of the attempt.
	Takeover *Takeover `json:"takeover,omitempty" since:"19"`
	Outlook  *Outlook  `json:"outlook,omitempty" since:"19"`
	// Framework is as in Attempt. It is ignored if it is too long.
	Framework string `json:"framework,omitempty" since:"19"`
	// Logs replaces those of the attempt. It is ignored if it is too long.
	Logs []string `json:"logs,omitempty" since:"19"`
}

// Kind implements Command.
func (*Observe) Kind() string { return "observe" }

func (c *Observe) apply(t *tx) Result {
	a, refused := t.attemptOf(c.Token, c.Node)
	switch {
	case a == nil:
		return refused
	case !a.Open():
		return refuse(Conflict, message.New("state.attempt_ended", "attempt", a.Token))
	case a.State != AttemptStarted:
		return refuse(Conflict, message.New("state.attempt_not_started", "attempt", a.Token))
	}
	if c.Received != "" && len(c.Received) <= MaxReceived {
		e := t.experiment(a.Experiment)
		e.Received = c.Received
		t.putExperiment(e)
	}
	a.Takeover = cmp.Or(c.Takeover, a.Takeover)
	a.Outlook = cmp.Or(c.Outlook, a.Outlook)
	if c.Framework != "" && len(c.Framework) <= maxFramework {
		a.Framework = c.Framework
	}
	if len(c.Logs) > 0 && len(c.Logs) <= MaxLogs {
		a.Logs = c.Logs
	}
	a.Unsaved = a.Unsaved || c.Unsaved
	for _, path := range c.Outside {
		if len(a.Outside) < MaxOutside && !slices.Contains(a.Outside, path) {
			a.Outside = append(slices.Clip(a.Outside), path)
		}
	}
	if !c.Caveat.IsZero() && !slices.ContainsFunc(a.Caveats, c.Caveat.SameKind) {
		a.Caveats = append(slices.Clip(a.Caveats), c.Caveat)
	}
	if !c.Invalid.IsZero() {
		t.strikeMismatch(a, c.Node, c.Mismatch)
		t.setInvalid(a, c.Invalid)
	}
	mayReject := (a.Addition != nil && a.Addition.Tentative) || (a.Mismatch && !a.Invalid.IsZero())
	if !c.Rejected.IsZero() && a.Rejected.IsZero() && mayReject {
		a.Rejected = c.Rejected
		why := message.New("resume.stopping_to_fall_back")
		if a.Discarded() {
			why = c.Rejected
		}
		if a.Preempting.IsZero() {
			t.preemptAttempt(a, c.Node, why)
			return ok()
		}
	}
	t.putOpenAttempt(a)
	return ok()
}
