package present

import (
	"cmp"
	"fmt"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
)

func (s *Presenter) restored(r *fsm.Restored) *api.Restored {
	if r == nil {
		return nil
	}
	x := &api.Restored{At: r.At}
	if a := s.View.Attempt(r.Token); a != nil {
		x.Attempt = a.Number
	}
	x.Missing = x.Codes.Say("missing", r.Missing)
	return x
}

// Origin describes with which files a later attempt started. It returns zero if that is not
// recorded.
func (s *Presenter) Origin(a *fsm.Attempt) message.Message {
	r := s.restored(a.Restored)
	switch {
	case !a.Clean.IsZero() && a.Resumed != nil:
		return message.New("resume.started_with_checkpoint", "why", a.Clean)
	case !a.Clean.IsZero():
		return message.New("resume.started_clean", "why", a.Clean)
	case r == nil:
		return message.Message{}
	case !a.Restored.Missing.IsZero():
		return message.New("resume.started_with_some_files", "how", howStarted(a), "attempt", r.Attempt, "missing", a.Restored.Missing)
	}
	return message.New("resume.started_with_files", "how", howStarted(a), "attempt", r.Attempt)
}

// howStarted returns "resumed" after proof, and otherwise "restarted".
func howStarted(a *fsm.Attempt) message.Message {
	if a.Verdict == fsm.VerdictResumed {
		return message.New("resume.how_resumed")
	}
	return message.New("resume.how_restarted")
}

// Restart describes how the newest attempt that has started relates to the earlier ones. It returns
// nil if it is the first, or if nothing was interrupted or left to continue.
func (s *Presenter) Restart(e *fsm.Experiment) *api.Restart {
	if e.Attempts < 2 || e.Hidden {
		return nil
	}
	a := s.View.Attempt(e.Token)
	for a != nil && a.StartedAt.IsZero() {
		a = s.View.Attempt(a.Previous)
	}
	if a == nil || !a.Clean.IsZero() && a.Resumed == nil {
		return nil
	}
	earlier, x := s.View.Predecessor(a), &api.Restart{State: cmp.Or(verdict(a.Verdict), api.Restarted), Doubtful: true}
	if earlier != nil && a.Continues() && x.State != api.Resumed {
		x.Fetch = fmt.Sprintf("cvlab get %d --attempt %d", e.ID, earlier.Number)
	}
	if all := s.View.Ancestors(a); earlier == nil && len(all) > 0 && all[0].Class.Infrastructure() && !all[0].Lacks {
		earlier = all[0]
	}
	var parts []message.Message
	switch {
	case earlier == nil:
		return nil
	case x.State == api.Resumed:
		parts, x.Doubtful = append(parts, message.New("resume.state_resumed", "evidence", a.Evidence)), len(a.Caveats) > 0
	case x.State == api.StartedOver:
		parts = append(parts, message.New("resume.state_started_over", "evidence", a.Evidence))
	default:
		parts = append(parts, message.New("resume.state_restarted", "attempt", earlier.Number))
	}
	parts = append(parts, a.Caveats...)
	if x.Fetch != "" {
		parts = append(parts, message.New("resume.fetch_earlier", "command", x.Fetch))
	}
	if own := s.View.Spec(e); x.State == api.StartedOver && own.OnResume == "" && !own.NeedsKit() && s.View.Version() >= fsm.Version18 {
		try := cmp.Or(cmp.Or(a.Addition, &fsm.Addition{}).Try, fsm.UsualOnResume)
		parts = append(parts, message.New("resume.try_on_resume", "experiment", e.ID, "args", cmdline.ShellWord(try)))
	}
	x.Sentence = x.Codes.Say("sentence", message.All(parts))
	return x
}

// Outside returns the places outside the run directory that an attempt has written to.
func (s *Presenter) Outside(a *fsm.Attempt) (places []string) {
	for _, path := range a.Outside {
		places = append(places, cmp.Or(s.NodeName(a.Node), a.Node)+":"+path)
	}
	return places
}
