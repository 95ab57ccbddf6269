package resume

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// Progress is what an attempt's output and metrics show, compared with the earlier attempts.
type Progress struct {
	Verdict  fsm.Verdict // empty while undecided
	Evidence message.Message
	// Longer is set instead of a verdict if the attempt counts to a higher total than the first.
	Longer bool
}

// Finding is a conclusion about an attempt. The zero value means that it is too early for one.
type Finding struct {
	Verdict  fsm.Verdict
	Evidence message.Message
	// Rejected and Caveat are as in fsm.Observe.
	Rejected, Caveat message.Message
}

// Judge decides whether an attempt has resumed. That takes restored optimizer state, where the
// hooks can observe it, and continued progress.
func (f *Facts) Judge(a *fsm.Attempt, p Progress) Finding {
	steps := slices.DeleteFunc(f.of(kindStep, false), func(s Fact) bool { return s.Later })
	if len(steps) > 0 { // a wrapper's later trainings start from scratch
		steps = slices.DeleteFunc(slices.Clone(steps), func(s Fact) bool { return s.PID != steps[0].PID })
	}
	restored := len(steps) > 0 && !slices.ContainsFunc(steps, func(s Fact) bool { return !f.isRestored(s, a) })
	if why := f.rejection(a, p, steps, restored); !why.IsZero() {
		return Finding{Rejected: why}
	}
	switch {
	case restored && steps[0].Done > 0:
		return Finding{Verdict: fsm.VerdictResumed, Evidence: message.New("resume.proof_framework")}
	case p.Verdict == fsm.VerdictStartedOver:
		return Finding{Verdict: p.Verdict, Evidence: p.Evidence}
	case len(steps) > 0 && !restored && !steps[0].Weights && slices.ContainsFunc(f.saves, func(s Fact) bool { return s.Present }):
		return Finding{Verdict: fsm.VerdictStartedOver, Evidence: message.New("resume.loaded_nothing")}
	case p.Longer:
		return Finding{Caveat: p.Evidence}
	case p.Verdict == "":
	case restored:
		return Finding{Verdict: p.Verdict, Evidence: message.New("resume.proof_optimizer", "progress", p.Evidence)}
	case len(steps) > 0:
		return Finding{Caveat: message.New("resume.without_optimizer")}
	case f.training() == nil:
		return Finding{Verdict: p.Verdict, Evidence: p.Evidence}
	}
	return Finding{}
}

// isRestored reports whether an optimizer had its own state at its first step. A file that the
// hooks do not know counts if the earlier attempt loaded no such file, because the record of its
// save may have been lost with a machine.
func (f *Facts) isRestored(step Fact, a *fsm.Attempt) bool {
	if f.applied(a) {
		return step.Origin == originOwn
	}
	fineTunes := slices.ContainsFunc(f.of(kindStep, true), func(s Fact) bool { return s.Origin == originForeign })
	return step.Origin != "" && (step.Origin != originForeign || !fineTunes)
}

// applied reports whether the program has received an automatic addition.
func (f *Facts) applied(a *fsm.Attempt) bool {
	return a.Addition.IsAutomatic() && len(f.of(kindApplied, false)) > 0
}

// rejection returns why an automatic addition has led to another training than the submitted one.
func (f *Facts) rejection(a *fsm.Attempt, p Progress, steps []Fact, restored bool) message.Message {
	switch {
	case !f.applied(a) || len(steps) == 0:
	case !restored:
		return message.New("resume.rejected_optimizer")
	case slices.ContainsFunc(f.of(kindRestored, false), func(r Fact) bool { return r.Later && r.Origin == originOwn && r.PID == steps[0].PID }):
		return message.New("resume.rejected_second_training")
	case steps[0].Done == 0 && (p.Verdict == fsm.VerdictStartedOver || p.Longer):
		return p.Evidence
	}
	return message.Message{}
}

// Exit describes how the program of a later attempt has ended by itself.
type Exit struct {
	Failed bool
	// Saved is set if it has written something that may hold progress.
	Saved bool
	// Repeated is set if the attempt before it had failed too, so that the cause is likely the
	// same.
	Repeated bool
	Epoch    int // the last that it has reported
}

// JudgeExit returns why an attempt's tentative addition is rejected, or a warning about its result.
func (f *Facts) JudgeExit(a *fsm.Attempt, x Exit) (rejected, warning message.Message) {
	t, stepped := f.training(), len(f.of(kindStep, false)) > 0
	tentative := f.applied(a) || a.Addition != nil && a.Addition.Tentative && !a.Addition.Automatic
	switch {
	case x.Failed && tentative && !stepped && !x.Saved:
		return message.New("resume.rejected_failed"), warning
	case x.Failed && f.applied(a) && (!stepped || !x.Saved && !x.Repeated && a.Verdict == ""):
		return message.New("resume.rejected_failed"), warning
	case x.Failed || t == nil:
	case !stepped && f.applied(a) && len(f.of(kindRestored, false)) == 0:
		return message.New("resume.rejected_idle"), warning
	case !stepped:
		return rejected, message.New("resume.unverified")
	case f.applied(a) && t.option().Total > 0 && x.Epoch > t.option().Total+1 && !t.several:
		return rejected, message.New("resume.overran", "epoch", x.Epoch, "epochs", t.option().Total)
	}
	return rejected, warning
}
