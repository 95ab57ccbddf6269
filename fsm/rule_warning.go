package fsm

import (
	"cmp"

	"github.com/deveronica/cvlab/fsm/message"
)

// NewWarning returns the final message of an attempt that completed although its output shows a
// problem.
func NewWarning(problem message.Message) message.Message {
	return message.New("exit.warning", "problem", problem)
}

// warning returns r.Warning. r may be nil.
func (r *Results) warning() message.Message {
	if r == nil {
		return message.Message{}
	}
	return r.Warning
}

// completionMessage returns the message of an experiment that an attempt has completed: the warning
// about its results, followed by the attempt's own message. Either may be zero.
func completionMessage(r *Results, a *Attempt) message.Message {
	warning := cmp.Or(a.Invalid, r.warning())
	if warning.IsZero() {
		return a.Message
	}
	if !a.Message.IsZero() {
		warning = message.All([]message.Message{warning, a.Message})
	}
	return message.New("training.warning", "problem", warning)
}

// warningMessages affects apply, so its entries must never change.
var warningMessages = message.Causes[bool]{
	"exit.warning":     true,
	"layer.warning":    true,
	"training.warning": true,
}

// IsWarning reports whether a message is a warning about a completed run.
func IsWarning(m message.Message) bool { return warningMessages.Of(m) }

// Warned reports whether an experiment completed with a warning, which is then its Message.
func (e *Experiment) Warned() bool { return e.Status == Completed && IsWarning(e.Message) }

// withWarning returns the message of a completed gang: the warning of its first rank that has one,
// or else m.
func (a *Attempt) withWarning(m message.Message) message.Message {
	for _, p := range a.Gang {
		if IsWarning(p.Message) {
			return p.Message
		}
	}
	return m
}
