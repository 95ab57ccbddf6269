package present

import (
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// WithCancellation prefixes the description of an experiment's newest attempt with who cancelled
// the experiment or why, which the attempt does not record. It adds nothing if the owner has
// stopped that attempt herself.
func (s *Presenter) WithCancellation(e *fsm.Experiment, attempt message.Message) message.Message {
	a := s.View.Attempt(e.Token)
	cancelled := e.Status == fsm.Cancelled || e.Cancelling
	if !cancelled || a == nil || e.Message.IsZero() || e.Message == a.Message || e.StoppedEarly() {
		return attempt
	}
	byOwner := e.CancelCause() == fsm.CancelByOwner
	if byOwner && (a.Open() || a.Class == fsm.ClassCancelled) {
		return attempt
	}
	return message.All([]message.Message{e.Message, attempt})
}
