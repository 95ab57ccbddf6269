package present

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// ifInterrupted describes what the attempt after a running one would get. The machine reports only
// what it has observed, so that a change of the experiment's options shows at once.
func (s *Presenter) ifInterrupted(e *fsm.Experiment) *api.IfInterrupted {
	a := s.View.Attempt(e.Token)
	if a == nil || a.Outlook == nil || !a.Rejected.IsZero() {
		return nil
	}
	x := &api.IfInterrupted{}
	parts, needsArguments := s.nextAttempt(e, a)
	if a.SavesElsewhere() && e.ResumeMode(s.View.Spec(e)) != fsm.ResumeClean {
		parts = append(parts, message.New("resume.outlook_outside", "node", cmp.Or(s.NodeName(a.Node), a.Node)))
	}
	if needsArguments {
		try := tryOnResume(e, a.Outlook.Try)
		parts = append(parts, a.Outlook.Advice, try)
		x.Command = fmt.Sprintf("cvlab resumable %d --on-resume %s", e.ID, try.Text("args"))
	}
	x.Sentence = x.Codes.Say("sentence", message.All(slices.DeleteFunc(parts, message.Message.IsZero)))
	return x
}

// nextAttempt follows the order in which the worker chooses an addition.
func (s *Presenter) nextAttempt(e *fsm.Experiment, a *fsm.Attempt) (parts []message.Message, needsArguments bool) {
	own := s.View.Spec(e)
	outlook := a.Outlook
	ancestors := s.View.Ancestors(&fsm.Attempt{Experiment: e.ID, Number: a.Number + 1})
	itself := slices.IndexFunc(ancestors, (*fsm.Attempt).ResumedByItself)
	addsNothing := func(why message.Message) []message.Message {
		return []message.Message{message.New("resume.outlook_nothing", "why", why)}
	}
	switch {
	case e.ResumeMode(own) == fsm.ResumeClean:
		return []message.Message{message.New("resume.outlook_clean")}, false
	case outlook.Adds == "" && outlook.Why.IsZero():
		return []message.Message{message.New("resume.outlook_kit")}, false
	case !own.NeedsKit() && own.OnResume != "" && own.OnResume != fsm.OnResumeNone:
		experience, _ := s.experience(e, func(old *fsm.Attempt) bool { return old.OnResume == own.OnResume })
		return append(describeOnResume(own, outlook), experience), false
	case itself >= 0:
		return []message.Message{message.New("resume.outlook_itself", "attempt", ancestors[itself].Number)}, false
	case !own.NeedsKit() && own.OnResume == "" && outlook.Adds != "":
		experience, failed := s.experience(e, func(old *fsm.Attempt) bool { return old.Addition.IsAutomatic() })
		return []message.Message{message.New("resume.outlook_adds", "option", outlook.Adds), experience}, failed
	case len(s.View.Checkpoints(e.ID)) > 0:
		return []message.Message{message.New("resume.outlook_published")}, false
	case own.NeedsKit():
		return addsNothing(message.New("resume.unknown_agent")), false
	case own.OnResume == fsm.OnResumeNone:
		return addsNothing(message.New("resume.set_to_none")), false
	}
	return addsNothing(outlook.Why), true
}

// describeOnResume states a user's own arguments, and what may keep them from the program.
func describeOnResume(own *fsm.Spec, outlook *fsm.Outlook) []message.Message {
	parts := []message.Message{message.New("resume.outlook_declared", "args", own.OnResume)}
	if strings.Contains(own.OnResume, "{checkpoint:") {
		parts = append(parts, message.New("resume.outlook_glob"))
	}
	command := own.Shell + strings.Join(own.Command, " ")
	placesThem := strings.Contains(command, "CVLAB_RESUME_ARGS") || strings.Contains(command, "$@")
	if !outlook.Observed && !placesThem && strings.ContainsAny(command, ";&|#\n") {
		parts = append(parts, message.New("resume.outlook_compound"))
	}
	return parts
}

// experience says how the newest attempt that got the same addition has fared, if that is known.
func (s *Presenter) experience(e *fsm.Experiment, gotSame func(*fsm.Attempt) bool) (m message.Message, failed bool) {
	for a := s.View.Attempt(e.Token); a != nil; a = s.View.Attempt(a.Previous) {
		switch {
		case !gotSame(a) || a.Discarded():
		case !a.Rejected.IsZero() || a.IgnoredSave():
			return message.New("resume.outlook_failed", "attempt", a.Number), true
		case a.Verdict == fsm.VerdictResumed:
			return message.New("resume.outlook_worked", "attempt", a.Number), false
		}
	}
	return message.Message{}, false
}
