package hook

import (
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// notHere is an error meaning that this machine lacks something that another machine may have.
type notHere struct{ error }

// Is implements errors.Is for ErrUnavailable.
func (notHere) Is(target error) bool { return target == ErrUnavailable }

// Unwrap returns the cause.
func (e notHere) Unwrap() error { return e.error }

// Said returns the message.
func (e notHere) Said() message.Message { return message.Of(e.error) }

// NotHere returns an error with the text of err that matches ErrUnavailable.
func NotHere(err error) error { return notHere{err} }

// ErrUnavailable means that an attempt cannot start on this machine although it could on others.
var ErrUnavailable = layout.ErrUnavailable
