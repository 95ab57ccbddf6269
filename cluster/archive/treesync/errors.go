package treesync

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/deveronica/cvlab/cluster/archive/trees"
)

// ErrNoSource is returned when no peer can supply the rest of a tree. It is wrapped together with
// each peer's last error, which may be a *SourceError.
var ErrNoSource = errors.New("no reachable machine can supply the data")

var (
	errProtocol = errors.New("invalid message")
	errStalled  = errors.New("the transfer has stalled")
)

// SourceError reports that a machine's data no longer matches a tree, or cannot be read.
type SourceError struct {
	Node   string // empty for this machine
	Path   string // the file concerned, if known
	Reason string // the full description, including Path
	// Err is trees.ErrChanged, trees.ErrUnreadable or trees.ErrDamaged if the source found the
	// fault, and trees.ErrInvalid if it sent data that failed verification.
	Err error
}

// Error implements error.
func (e *SourceError) Error() string {
	if e.Node == "" {
		return e.Reason
	}
	return fmt.Sprintf("node %s: %s", e.Node, e.Reason)
}

// Unwrap returns Err.
func (e *SourceError) Unwrap() error { return e.Err }

func sourceError(node string, kind, err error) *SourceError {
	e := &SourceError{Node: node, Reason: err.Error(), Err: kind}
	if detail, ok := errors.AsType[*trees.Error](err); ok {
		e.Path = detail.Path
	}
	return e
}

// failure is the payload of a failure frame.
type failure struct {
	Code string `json:"code,omitempty"`
	Path string `json:"path,omitempty"`
	Text string `json:"text"`
}

const codeAbsent = "absent"

// faults lists the errors that disqualify a source, with their codes.
var faults = []struct {
	code string
	err  error
}{{"changed", trees.ErrChanged}, {"unreadable", trees.ErrUnreadable}, {"damaged", trees.ErrDamaged}}

// failureOf describes a local error for a peer. It also returns a SourceError if err is a fault of
// this machine's data.
func failureOf(err error) (failure, *SourceError) {
	for _, f := range faults {
		if errors.Is(err, f.err) {
			e := sourceError("", f.err, err)
			return failure{Code: f.code, Path: e.Path, Text: e.Reason}, e
		}
	}
	if errors.Is(err, trees.ErrNotFound) {
		return failure{Code: codeAbsent}, nil
	}
	return failure{Text: err.Error()}, nil
}

// decodeFailure returns the error that a peer has reported.
func decodeFailure(node string, payload []byte) error {
	var got failure
	if err := json.Unmarshal(payload, &got); err != nil {
		return fmt.Errorf("node %s: %w: %w", node, errProtocol, err)
	}
	text := fmt.Sprintf("%.5000s", got.Text)
	for _, f := range faults {
		if got.Code == f.code {
			return &SourceError{Node: node, Path: got.Path, Reason: text, Err: f.err}
		}
	}
	if got.Code == codeAbsent {
		return &absentError{node}
	}
	return fmt.Errorf("node %s: %s", node, text)
}

// absentError reports that a peer does not have the tree, or not yet. It does not wrap
// trees.ErrNotFound, which callers take to be about this machine.
type absentError struct{ node string }

func (e *absentError) Error() string { return fmt.Sprintf("node %s does not have the data", e.node) }
