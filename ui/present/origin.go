package present

import (
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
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
		return message.New("resume.started_with_some_files", "attempt", r.Attempt, "missing", a.Restored.Missing)
	}
	return message.New("resume.started_with_files", "attempt", r.Attempt)
}
