package message

import "errors"

// Error is a user-facing error whose text comes from the catalog.
type Error struct {
	Message
	cause error
}

// Err returns an error with a message from the catalog.
func Err(code string, args ...any) *Error { return &Error{Message: New(code, args...)} }

// Because returns a copy of e with a cause, for errors.Is and errors.As. The error text does not
// change.
func (e *Error) Because(cause error) *Error { return &Error{Message: e.Message, cause: cause} }

// Error implements error, in English.
func (e *Error) Error() string { return e.String() }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.cause }

// Said returns the message.
func (e *Error) Said() Message { return e.Message }

// Of returns an error's message if it has one, and its text as a plain message otherwise.
func Of(err error) Message {
	if err == nil {
		return Message{}
	}
	if said, ok := err.(interface{ Said() Message }); ok {
		return said.Said()
	}
	// A wrapper that adds no text uses the message of the wrapped error.
	if inner := errors.Unwrap(err); inner != nil && inner.Error() == err.Error() {
		return Of(inner)
	}
	return Plain(err.Error())
}

// Within returns the first message that err wraps, without the text that its wrappers have added.
func Within(err error) Message {
	if inner, ok := errors.AsType[*Error](err); ok {
		return inner.Message
	}
	return Of(err)
}
