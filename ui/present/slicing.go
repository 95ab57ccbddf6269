package present

import (
	"cmp"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// pauses returns the pause of a pending experiment, and the pause request of a running one.
func (s *Presenter) pauses(e *fsm.Experiment) (paused, pausing *api.Pause) {
	switch {
	case e.IsPaused():
		reason := message.New("api.paused")
		if other := s.View.Experiment(e.Paused.For); other != nil {
			reason = message.New("api.paused_for", "experiment", other.ID, "user", other.User)
		}
		paused = &api.Pause{Since: e.Paused.Since, For: e.Paused.For}
		paused.Reason = paused.Codes.Say("reason", cmp.Or(s.View.BlockedByData(e), reason))
	case e.Status == fsm.Running && !e.Cancelling:
		if a := s.View.Attempt(e.Token); a != nil && a.Pause != nil {
			pausing = &api.Pause{Since: a.Pause.At, For: a.Pause.For}
			pausing.Reason = pausing.Codes.Say("reason", message.New("api.pausing_for", "experiment", a.Pause.For))
		}
	}
	return paused, pausing
}

// requeued explains why an experiment is pending again. It is zero for a paused experiment, and
// for one that has not run since it was submitted or retried by a user.
func (s *Presenter) requeued(e *fsm.Experiment) message.Message {
	if e.Status != fsm.Pending || (e.Class == "" && !e.Excused) || e.IsPaused() {
		return message.Message{}
	}
	a := s.View.Attempt(e.Token)
	if a == nil || a.Class == fsm.ClassPaused {
		return message.Message{}
	}
	why := ending(a, s.place(a))
	switch {
	case a.Class == fsm.ClassNodeLost && !a.StartedAt.IsZero():
		why = message.New("api.went_offline", "nodes", s.place(a))
	case (a.Class == fsm.ClassPreempted && !a.Message.IsZero()) || !a.Rejected.IsZero():
		why = cmp.Or(a.Rejected, a.Message)
	case !a.Message.IsZero() && (a.Fault || a.Class == fsm.ClassUserError || a.Class == fsm.ClassStartFailed):
		why = message.New("api.ended_because", "outcome", why, "reason", a.Message)
	}
	return message.New("api.requeued", "reason", why)
}

func (s *Presenter) resumable(e *fsm.Experiment) api.Resumable {
	b := s.batch(e.Batch)
	r := s.View.Resumable(e)
	x := api.Resumable{Value: r.OK(), Option: api.Auto}
	switch e.ResumableOption(&b.Spec) {
	case fsm.ResumableYes:
		x.Option = api.Yes
	case fsm.ResumableNo:
		x.Option = api.No
	}
	if record := s.View.ResumeRecord(e.User, b.For(e).ResumeKey); record != nil && !e.Hidden {
		x.Record = verdict(record.Verdict)
	}
	x.Reason = x.Codes.Say("reason", r.Message())
	return x
}

func verdict(v fsm.Verdict) string {
	switch v {
	case fsm.VerdictResumed:
		return api.Resumed
	case fsm.VerdictStartedOver:
		return api.StartedOver
	}
	return ""
}

// ResumeRecords returns the resume records of a user, or of all users if user is empty.
func (s *Presenter) ResumeRecords(user string) []api.ResumeRecord {
	records := []api.ResumeRecord{}
	for r := range s.View.ResumeRecords(user) {
		// The stored name comes from the command, which may contain secrets.
		program := s.Spec(s.View.Experiment(r.Experiment)).ResumeProgram()
		records = append(records, api.ResumeRecord{User: r.User, Program: program, Verdict: verdict(r.Verdict), Experiment: r.Experiment, At: r.At})
	}
	slices.SortStableFunc(records, func(a, b api.ResumeRecord) int { return cmp.Or(cmp.Compare(a.User, b.User), b.At.Compare(a.At)) })
	return records
}
