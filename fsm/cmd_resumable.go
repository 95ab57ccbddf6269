package fsm

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Resumability specifies whether an experiment may be paused, and why.
type Resumability string

// Values of Resumability. Only the first three allow a pause.
const (
	ResumableDeclared Resumability = "declared" // its owner says so
	ResumableObserved Resumability = "observed" // the same program has been seen to resume
	ResumableRetained Resumability = "retained" // its owner opted out after it got its GPUs

	ResumableUnknown     Resumability = "unknown" // neither declared nor observed
	ResumableOptedOut    Resumability = "opted-out"
	ResumableStartedOver Resumability = "started-over"
	ResumableInteractive Resumability = "interactive"
	ResumableClean       Resumability = "clean"          // it has resume: clean
	ResumableOld         Resumability = "before-upgrade" // it predates Version17
)

// OK reports whether the experiment may be paused.
func (r Resumability) OK() bool {
	return r == ResumableDeclared || r == ResumableObserved || r == ResumableRetained
}

// Message explains r to users.
func (r Resumability) Message() message.Message {
	switch r {
	case ResumableDeclared:
		return message.New("state.resumable_declared")
	case ResumableObserved:
		return message.New("state.resumable_observed")
	case ResumableRetained:
		return message.New("state.resumable_retained")
	case ResumableOptedOut:
		return message.New("state.resumable_opted_out")
	case ResumableStartedOver:
		return message.New("state.resumable_started_over")
	case ResumableInteractive:
		return message.New("state.resumable_interactive")
	case ResumableClean:
		return message.New("state.resumable_clean")
	case ResumableOld:
		return message.New("state.resumable_old")
	}
	return message.New("state.resumable_unknown")
}

// ResumableChoice is a change of an experiment's resumable option.
type ResumableChoice string

// Values of ResumableChoice. Empty means no change.
const (
	ResumableYes  ResumableChoice = "true"
	ResumableNo   ResumableChoice = "false"
	ResumableAuto ResumableChoice = "auto" // as if the option were unset
)

// ResumableOption returns the effective value of an experiment's resumable option.
func (e *Experiment) ResumableOption(s *Spec) ResumableChoice {
	switch {
	case e.Resumable != "":
		return e.Resumable
	case s.Resumable == nil:
		return ResumableAuto
	case *s.Resumable:
		return ResumableYes
	}
	return ResumableNo
}

// Resumable reports whether an experiment can be paused and resumed, regardless of whether
// time-slicing is on. It returns ResumableUnknown for a hidden experiment.
func (v View) Resumable(e *Experiment) Resumability { return v.ResumableIn(e, v.Batch(e.Batch)) }

// ResumableIn is like Resumable for callers that have the batch, which need not be in the state.
func (v View) ResumableIn(e *Experiment, b *Batch) Resumability {
	switch {
	case e.Hidden || b == nil:
		return ResumableUnknown
	case b.Spec.Interactive:
		return ResumableInteractive
	case v.Version() < Version17 || e.ID <= v.meta.Unsliced:
		return ResumableOld
	case e.ResumeMode(&b.Spec) == ResumeClean:
		return ResumableClean
	}
	var seen Verdict
	if p := v.programs.get(ProgramName{e.User, b.For(e).ResumeKey}); p != nil {
		seen = p.Verdict
	}
	switch option := e.ResumableOption(&b.Spec); {
	case seen == VerdictStartedOver:
		return ResumableStartedOver
	case option == ResumableYes:
		return ResumableDeclared
	case option == ResumableAuto && seen == VerdictResumed && (b.Spec.Fingerprint != "" || v.batchResumed(e)):
		return ResumableObserved
	case e.StaysResumable:
		return ResumableRetained
	case option == ResumableNo:
		return ResumableOptedOut
	}
	return ResumableUnknown
}

// programOf returns the name under which the state records whether e's program resumes.
func (v View) programOf(e *Experiment) ProgramName {
	return ProgramName{e.User, v.batches.get(e.Batch).For(e).ResumeKey}
}

// verdictOn returns the recorded verdict on e's program.
func (v View) verdictOn(e *Experiment) Verdict {
	if r := v.programs.get(v.programOf(e)); r != nil {
		return r.Verdict
	}
	return ""
}

// setResumable changes the resumable option of e, or returns why it cannot be changed.
func (t *tx) setResumable(e *Experiment, choice ResumableChoice) message.Message {
	switch {
	case choice != ResumableYes && choice != ResumableNo && choice != ResumableAuto:
		return message.New("state.resumable_invalid", "value", message.Clip(string(choice), 50))
	case e.Status == Completed:
		return message.New("state.experiment_already", "experiment", e.ID, "status", message.Word(e.Status))
	}
	e.Resumable = choice
	switch r := t.view().Resumable(e); r {
	case ResumableStartedOver, ResumableInteractive, ResumableClean, ResumableOld:
		if choice == ResumableYes {
			return message.New("state.not_resumable", "experiment", e.ID, "reason", r.Message())
		}
	}
	return message.Message{}
}

// Verdict is what a program did when an attempt continued an earlier one.
type Verdict string

// Values of Verdict. Empty means that it is not known.
const (
	VerdictResumed     Verdict = "resumed"
	VerdictStartedOver Verdict = "started-over"
)

// ProgramName identifies a user's program. Program is as in Batch.ResumeKey.
type ProgramName struct {
	User    string `json:"user"`
	Program string `json:"program"`
}

func (n ProgramName) compare(o ProgramName) int {
	return cmp.Or(strings.Compare(n.User, o.User), strings.Compare(n.Program, o.Program))
}

// ResumeRecord records whether a user's program resumes.
type ResumeRecord struct {
	ProgramName
	Verdict Verdict `json:"verdict"`
	// Experiment is the experiment in which that was observed.
	Experiment uint64    `json:"experiment"`
	At         time.Time `json:"at"`
}

// MaxResumeRecords is the number of programs that the state remembers per user.
const MaxResumeRecords = 200

// ResumeRecord returns the record of a user's program, as in Batch.ResumeKey, or nil if there
// is none or it is hidden.
func (v View) ResumeRecord(user, program string) *ResumeRecord {
	if r := v.programs.get(ProgramName{user, program}); r != nil && !v.Hides(r.Experiment) {
		return r
	}
	return nil
}

// ResumeRecords iterates over the records of a user, or of all users if user is empty, by user and
// program. It omits those that come from hidden experiments.
func (v View) ResumeRecords(user string) iter.Seq[*ResumeRecord] {
	return func(yield func(*ResumeRecord) bool) {
		for name, r := range v.programs.from(ProgramName{User: user}) {
			if (user != "" && name.User != user) || (!v.Hides(r.Experiment) && !yield(r)) {
				return
			}
		}
	}
}

// ReportResume reports whether the program of an attempt continued from the earlier attempts' work.
// It is also accepted after the attempt has ended. An attempt's VerdictStartedOver is final.
type ReportResume struct {
	Token   Token   `json:"token"`
	Node    string  `json:"node"` // of rank 0
	Verdict Verdict `json:"verdict"`
	// Evidence is one sentence on what was observed, for the owner.
	Evidence message.Message `json:"evidence,omitzero"`
}

// Kind implements Command.
func (*ReportResume) Kind() string { return "report-resume" }

func (c *ReportResume) apply(t *tx) Result {
	if c.Verdict != VerdictResumed && c.Verdict != VerdictStartedOver {
		return refuse(Invalid, message.New("state.verdict_unknown", "verdict", message.Clip(string(c.Verdict), 50)))
	}
	a, refused := t.attemptOf(c.Token, c.Node)
	switch {
	case a == nil:
		return refused
	case a.Rank(c.Node) > 0:
		return refuse(Forbidden, message.New("state.results_not_of_rank_0", "attempt", a.Token))
	case a.StartedAt.IsZero() || (!a.Continues() && t.view().Predecessor(a) == nil):
		return refuse(Conflict, message.New("state.attempt_not_continued", "attempt", a.Token))
	case a.Verdict == c.Verdict || a.Verdict == VerdictStartedOver:
		return ok() // a duplicate, which must not restore a record that its owner has cleared
	}
	a.Verdict = c.Verdict
	a.Evidence = c.Evidence
	a.Proven = a.Proven || (a.Discounted && a.Open() && c.Verdict == VerdictResumed)
	t.putAttempt(a)
	e := t.experiment(a.Experiment)
	if c.Verdict == VerdictStartedOver {
		t.notifyStartedOver(e, a)
		t.addShare(e, e.Discount) // a false claim does not pay
		e.Discount = 0
	}
	t.recordVerdict(e, c.Verdict)
	t.setBatchResumed(e, c.Verdict == VerdictResumed)
	t.putExperiment(e)
	t.releasePassed(e)
	t.reviewPauses()
	return ok()
}

// notifyStartedOver notifies the owner of an attempt that started over. Before Version18 it
// does so only if pauses are concerned. It must be called before the verdict is recorded.
func (t *tx) notifyStartedOver(e *Experiment, a *Attempt) {
	v := t.view()
	if v.Version() < Version18 && !v.FollowsPause(a) && (!t.meta.Scheduling.TimeSlicing || !v.Resumable(e).OK()) {
		return
	}
	// Following a run in the terminal does not show this, so its owner never counts as watching.
	for _, c := range t.channelsOf(e, false, EventFailed.wanted) {
		if c.user == e.User {
			t.notifyEvent(c, Happening{Event: EventStartedOver, Experiment: e.ID, Attempt: a.Token, Node: a.Node, At: t.now})
		}
	}
}

// dropResumeRecordsOf drops a removed user's records and defaults, which the next user of that name
// would get.
func (t *tx) dropResumeRecordsOf(user string) {
	var projects []Project
	for _, p := range t.projects.all() {
		if p.Defaults[user] != (Defaults{}) {
			projects = append(projects, *p)
		}
	}
	for _, p := range projects {
		p.setDefaults(user, &SetProject{OnResume: new(""), Environment: new("")}) // shared code stays shared
		t.put(&p)
	}
	for _, r := range slices.Collect(t.view().ResumeRecords(user)) {
		if r.User == user {
			t.drop(r)
		}
	}
}

// recordVerdict updates the record of e's program. Only its owner can undo VerdictStartedOver.
func (t *tx) recordVerdict(e *Experiment, verdict Verdict) {
	name := t.view().programOf(e)
	switch old := t.programs.get(name); {
	case old == nil:
		t.makeRoomForRecord(e.User)
	case old.Verdict == VerdictStartedOver:
		return
	}
	t.put(&ResumeRecord{ProgramName: name, Verdict: verdict, Experiment: e.ID, At: t.now})
}

// makeRoomForRecord drops a user's oldest record if the user has the maximum. Records of programs
// that started over go last, because forgetting one can cost its owner work.
func (t *tx) makeRoomForRecord(user string) {
	records := slices.Collect(t.view().ResumeRecords(user))
	if len(records) < MaxResumeRecords {
		return
	}
	t.drop(slices.MinFunc(records, func(a, b *ResumeRecord) int {
		return cmp.Or(cmp.Compare(a.Verdict, b.Verdict), a.At.Compare(b.At)) // "resumed" sorts first
	}))
}

// ForgetResume clears the record of an experiment's program, for example after its owner has fixed
// the program. It names an experiment so that the audit log does not reveal a private program.
type ForgetResume struct {
	Experiment uint64 `json:"experiment"`
}

// Kind implements Command.
func (*ForgetResume) Kind() string { return "forget-resume" }

func (c *ForgetResume) apply(t *tx) Result {
	e := t.experiment(c.Experiment)
	if e == nil {
		return refuse(NotFound, message.New("state.experiment_not_found", "experiment", c.Experiment))
	}
	record := t.programs.get(t.view().programOf(e))
	for other := range t.view().ResumeRecords(e.User) { // from before a change of on_resume
		if record == nil && other.Experiment == e.ID {
			record = other
		}
	}
	if record == nil {
		return refuse(NotFound, message.New("state.resume_record_not_found", "experiment", e.ID))
	}
	t.drop(record)
	t.setBatchResumed(e, false)
	t.putExperiment(e)
	t.reviewPauses()
	r := ok()
	r.Experiments = []uint64{e.ID}
	return r
}
