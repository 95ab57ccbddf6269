package api

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
)

// TypeOutcomeUnknown is the problem type of a write of which nobody knows whether it happened. Repeating it with the
// same key is harmless and gives the answer.
const TypeOutcomeUnknown = "urn:cvlab:outcome-unknown"

// TypeNotReady is the problem type of an answer that a machine cannot give yet: it is catching up, or has never known the queue.
const TypeNotReady = "urn:cvlab:not-ready"

// TypeSnapshotPending marks the 503 response to a submission whose environment is still being read.
// Repeating the request with the same idempotency key continues to wait for that snapshot.
const TypeSnapshotPending = "urn:cvlab:snapshot-pending"

// Error is a refusal as RFC 9457 writes it, and what every Client method returns when a server answered with one.
type Error struct {
	Type   string `json:"type"`
	Title  string `json:"title"`
	Status int    `json:"status"`
	Detail string `json:"detail"`
	// Hint says what to do next.
	Hint string `json:"hint,omitempty"`
	// Help is the place of the manual that says more, such as "network#firewall": /help/network#firewall on every node.
	Help string `json:"help,omitempty"`
	// Problems are the places of a config that are wrong.
	Problems []Problem `json:"errors,omitempty"`
	// Key is the idempotency key the write was made under, when a repeat needs it.
	Key string `json:"key,omitempty"`
	// RetryAfter is the seconds to wait before the next try, 0 when waiting does not help.
	RetryAfter int   `json:"-"`
	Codes      Codes `json:"codes,omitzero"`
	// Stale is set where a machine without a leader has refused.
	Stale *Stale `json:"-"`
	// Scan is the running scan of a TypeSnapshotPending error.
	Scan *Scan `json:"scan,omitempty"`
}

// Error gives detail, places and hint as lines for people.
func (e *Error) Error() string {
	var b strings.Builder
	problems := e.Problems
	// The detail and hint of an error with a single problem repeat it, so only its place is added.
	if len(problems) == 1 && strings.HasSuffix(e.Detail, problems[0].Message) && e.Hint == problems[0].Hint {
		b.WriteString(Problem{Line: problems[0].Line, Column: problems[0].Column}.String())
		problems = nil
	}
	b.WriteString(e.Detail)
	if e.Detail == "" {
		b.WriteString(strings.ToLower(e.Title))
	}
	for _, p := range problems {
		if p.Message == e.Detail && p.Line == 0 {
			continue
		}
		fmt.Fprintf(&b, "\n  %s", p)
	}
	if e.Hint != "" {
		fmt.Fprintf(&b, "\n%s", e.Hint)
	}
	return b.String()
}

// NewProblem makes a Problem of a key of the request.
func NewProblem(key string, m message.Message, hint ...message.Message) Problem {
	p := Problem{Key: key}
	p.Message = p.Codes.Say("message", m)
	for _, h := range hint {
		p.Hint = p.Codes.Say("hint", h)
	}
	return p
}

// String gives "line 3, column 5: message (hint)".
func (p Problem) String() string {
	var b strings.Builder
	switch {
	case p.Line > 0 && p.Column > 0:
		fmt.Fprintf(&b, "line %d, column %d: ", p.Line, p.Column)
	case p.Line > 0:
		fmt.Fprintf(&b, "line %d: ", p.Line)
	}
	b.WriteString(p.Message)
	if p.Hint != "" {
		fmt.Fprintf(&b, " (%s)", p.Hint)
	}
	return b.String()
}

// NotAllowed says whether the caller is unknown or lacks the role (exit code 4).
func (e *Error) NotAllowed() bool {
	return e.Status == http.StatusUnauthorized || e.Status == http.StatusForbidden
}

// OutcomeUnknown says whether the write may or may not have happened (exit code 5).
func (e *Error) OutcomeUnknown() bool { return e.Type == TypeOutcomeUnknown }

// NotReady says whether the machine that was asked could not answer yet (exit code 3).
func (e *Error) NotReady() bool { return e.Type == TypeNotReady }

// ErrUnreachable marks a call that no server answered (exit code 3).
var ErrUnreachable = message.Err("api.unreachable")

// unreachable says where nobody answers and why, without the request that was tried.
type unreachable struct {
	at  string
	err error
}

// Unreachable wraps ErrUnreachable and the reason why nobody answers there.
func Unreachable(at string, err error) error { return &unreachable{at: at, err: err} }

// Error leaves out the layers of the network that say nothing to people.
func (u *unreachable) Error() string {
	why := u.err
	if x, ok := errors.AsType[*url.Error](why); ok {
		why = x.Err
	}
	text := why.Error()
	if x, ok := errors.AsType[*net.OpError](why); ok {
		if call, ok := errors.AsType[*os.SyscallError](x); ok {
			text = strings.Replace(text, x.Error(), call.Err.Error(), 1)
		}
	}
	return fmt.Sprintf("%v at %s: %s", ErrUnreachable, u.at, text)
}

// Unwrap gives both errors.
func (u *unreachable) Unwrap() []error { return []error{ErrUnreachable, u.err} }

// NewError makes an Error with the title that belongs to its status; a hint says what to do next.
func NewError(status int, detail message.Message, hint ...message.Message) *Error {
	e := &Error{Type: "about:blank", Title: statusTitle(status), Status: status}
	e.Detail, e.Help = e.Codes.Say("detail", detail), detail.Help()
	for _, h := range hint {
		e.Hint, e.Help = e.Codes.Say("hint", h), cmp.Or(e.Help, h.Help())
	}
	return e
}

func statusTitle(status int) string {
	if t := http.StatusText(status); t != "" {
		return t
	}
	return "Error"
}

// ProblemsOf shows what is wrong in a config.
func ProblemsOf(in []spec.Problem) []Problem {
	var out []Problem
	for _, p := range in {
		x := Problem{Line: p.Line, Column: p.Column, Key: p.Key}
		x.Message, x.Hint = x.Codes.Say("message", p.Message), x.Codes.Say("hint", p.Hint)
		out = append(out, x)
	}
	return out
}

// NewOutcomeUnknown is the error of a write of which nobody knows whether it happened.
func NewOutcomeUnknown(key string, detail message.Message) *Error {
	e := NewError(http.StatusServiceUnavailable, detail, message.New("api.repeat_with_key", "header", HeaderKey))
	e.Type, e.Key, e.RetryAfter = TypeOutcomeUnknown, key, 1
	e.Title = e.Codes.Say("title", message.New("api.outcome_unknown"))
	return e
}

// ErrConflict marks an error of the backend that is a refusal, to be told as it is.
var ErrConflict = errors.New("refused")

// What a client wants to be asked about.
const (
	AskMistakes = "mistakes"
	AskAll      = "all"
)

// StatusAsk is the status of a refusal that a person's yes overcomes.
const StatusAsk = http.StatusPreconditionRequired

// Problem is one error or warning at a place of a config; Line and Column count from 1, 0 when there is no place.
type Problem struct {
	Line    int    `json:"line"`
	Column  int    `json:"column"`
	Key     string `json:"key"`
	Message string `json:"message"`
	Hint    string `json:"hint,omitempty"`
	Codes   Codes  `json:"codes,omitzero"`
}
