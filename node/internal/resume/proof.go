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

// Judge decides whether an attempt has resumed. The hooks' facts come first. Printed progress can
// confirm them, but it neither overrules a restored optimizer nor stops an attempt by itself, since
// some programs count their epochs from the start of each process.
func (f *Facts) Judge(a *fsm.Attempt, p Progress) Finding {
	switch rejected, failed := f.JudgeStart(a); {
	case !rejected.IsZero():
		return Finding{Rejected: rejected}
	case !failed.IsZero():
		return Finding{Caveat: message.New("resume.ranks_differ", "rank", f.strayRank(a))}
	}
	steps := f.steps()
	if len(steps) == 0 {
		return f.judgeOutput(p)
	}
	if why := f.rejection(a, p, steps); !why.IsZero() {
		return Finding{Rejected: why}
	}
	if f.repeatsWork(a, p, steps) {
		return Finding{Verdict: fsm.VerdictStartedOver, Evidence: p.Evidence}
	}
	if f.hadCheckpoint() && f.loadedNothing(a, steps) {
		return Finding{Verdict: fsm.VerdictStartedOver, Evidence: message.New("resume.loaded_nothing")}
	}
	restored := f.countRestored(a, steps) == len(steps)
	moved := f.movement(steps[0])
	continues := p.Verdict != "" || steps[0].Done > 0 || moved.rose || f.applied(a)
	switch {
	case restored && steps[0].Done > 0:
		return resumed("resume.proof_framework")
	case p.Longer:
		return Finding{Caveat: p.Evidence}
	case !restored && continues:
		return Finding{Caveat: message.New("resume.without_optimizer")}
	case !restored:
		return Finding{}
	case p.Verdict == fsm.VerdictResumed:
		return resumed("resume.proof_optimizer", "progress", p.Evidence)
	case moved.rose && !moved.fell:
		return resumed("resume.proof_framework")
	case p.Verdict == fsm.VerdictStartedOver:
		var found Finding
		if moved.rose {
			found = resumed("resume.proof_framework")
		}
		found.Caveat = message.New("resume.counts_again", "progress", p.Evidence)
		return found
	}
	return Finding{}
}

func resumed(code string, args ...any) Finding {
	return Finding{Verdict: fsm.VerdictResumed, Evidence: message.New(code, args...)}
}

// judgeOutput judges an attempt in which no optimizer has taken a step so far.
func (f *Facts) judgeOutput(p Progress) Finding {
	switch {
	case p.Longer:
		return Finding{Caveat: p.Evidence}
	case p.Verdict == fsm.VerdictResumed && f.training() != nil: // its optimizers have yet to show it
		return Finding{}
	}
	return Finding{Verdict: p.Verdict, Evidence: p.Evidence}
}

// steps returns the first step of each optimizer of this attempt's first training. A wrapper's
// later trainings start from scratch.
func (f *Facts) steps() (list []Fact) {
	for _, step := range f.of(kindStep, false) {
		if !step.Later && (len(list) == 0 || step.PID == list[0].PID) {
			list = append(list, step)
		}
	}
	return list
}

// countRestored returns how many optimizers had their own state at their first step. A file that
// the hooks do not know counts if the earlier attempt loaded no such file, because the record of
// its save may have been lost with a machine. A file that cvlab has chosen is always known.
func (f *Facts) countRestored(a *fsm.Attempt, steps []Fact) (n int) {
	for _, step := range steps {
		isOthers := step.Origin == originForeign && f.applied(a)
		if f.mayBeRestored(step) && !isOthers {
			n++
		}
	}
	return n
}

// mayBeRestored reports whether an optimizer had other state than that of a pretrained model.
func (f *Facts) mayBeRestored(step Fact) bool {
	isForeign := func(s Fact) bool { return s.Origin == originForeign }
	fineTunes := slices.ContainsFunc(f.of(kindStep, true), isForeign)
	return step.Origin != "" && (!isForeign(step) || !fineTunes)
}

// hadCheckpoint reports whether an attempt started with a save of the earlier ones.
func (f *Facts) hadCheckpoint() bool {
	return slices.ContainsFunc(f.saves, func(s Fact) bool { return s.Present })
}

// applied reports whether the program has received an automatic addition.
func (f *Facts) applied(a *fsm.Attempt) bool {
	return a.Addition.IsAutomatic() && len(f.of(kindApplied, false)) > 0
}

// loadedNothing reports whether an attempt began to train without any of its earlier work.
func (f *Facts) loadedNothing(a *fsm.Attempt, steps []Fact) bool {
	return f.countRestored(a, steps) == 0 && !steps[0].Weights && steps[0].Done == 0
}

// movement compares the counters in an attempt's first checkpoint with those in the one that it has
// loaded. Unlike a printed epoch, they are the program's own record of its position.
type movement struct{ rose, fell bool }

// movement returns the zero value until the training that began with step has saved.
func (f *Facts) movement(step Fact) (m movement) {
	i := slices.IndexFunc(f.saves, func(s Fact) bool { return !s.Earlier && s.Rank == 0 && s.Optimizer })
	hasLaterTraining := len(f.of(kindStep, false)) > len(f.steps()) // the save may be its own
	if i < 0 || hasLaterTraining {
		return m
	}
	for name, before := range step.Counters {
		if now, saved := f.saves[i].Counters[name]; saved {
			m.rose = m.rose || now > before
			m.fell = m.fell || now < before
		}
	}
	return m
}

// repeatsWork reports whether the hooks confirm output which shows a start from the beginning: no
// optimizer was restored, or the position in the checkpoints went back.
func (f *Facts) repeatsWork(a *fsm.Attempt, p Progress, steps []Fact) bool {
	if p.Verdict != fsm.VerdictStartedOver || steps[0].Done > 0 {
		return false
	}
	moved := f.movement(steps[0])
	lostState := f.countRestored(a, steps) == 0 && !f.wasStateless()
	return !moved.rose && (moved.fell || lostState || f.loadedNothing(a, steps))
}

// rejection returns why an automatic addition has led to another training than the submitted one.
func (f *Facts) rejection(a *fsm.Attempt, p Progress, steps []Fact) message.Message {
	first := steps[0]
	repeatsLoad := func(s Fact) bool {
		return s.Later && s.PID == first.PID && s.Origin == originOwn && s.Source == first.Source
	}
	switch {
	case !f.applied(a):
	case slices.ContainsFunc(f.of(kindStep, false), repeatsLoad):
		return message.New("resume.rejected_second_training")
	case f.repeatsWork(a, p, steps):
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
	t := f.training()
	stepped := len(f.of(kindStep, false)) > 0
	tentative := f.applied(a) || (a.Addition != nil && a.Addition.Tentative && !a.Addition.Automatic)
	showsNoWork := !stepped || (!x.Saved && !x.Repeated && a.Verdict == "")
	switch {
	case x.Failed && tentative && !stepped && !x.Saved:
		return message.New("resume.rejected_failed"), warning
	case x.Failed && f.applied(a) && showsNoWork:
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
