package fsm

import "github.com/deveronica/cvlab/fsm/message"

// Code says how a command ended.
type Code string

// The codes. Everything but OK means that the command was applied and changed nothing.
const (
	OK        Code = "ok"
	NotFound  Code = "not found"
	Conflict  Code = "conflict"  // the state does not allow it (any more)
	Invalid   Code = "invalid"   // the command makes no sense in any state
	Forbidden Code = "forbidden" // not this one's to do
	Outdated  Code = "outdated"  // somebody else has changed it since it was read
)

// Result is the answer of the state machine to one command; it is the same on every replica.
type Result struct {
	Code Code `json:"code"`
	// Message says in one sentence why the code is not OK, or what happened to some of many.
	Message message.Message `json:"message,omitzero"`
	// Index is the log index of the entry that gave the answer. A repeated key answers with the first entry's index.
	Index uint64 `json:"index"`
	// Experiments are the numbers that a Submit made, or that a command on many changed.
	Experiments []uint64 `json:"experiments,omitempty"`
	// Token is the attempt that an Assign made.
	Token Token `json:"token,omitzero"`
	// Node is the name a node was admitted or updated under.
	Node string `json:"node,omitempty"`
	// Overtaken are the experiments that a Move put further back, at most maxOvertaken of them; Behind is how many.
	Overtaken []uint64 `json:"overtaken,omitempty"`
	Behind    int      `json:"behind,omitempty"`
	// Reservation is the number that Reserve has given out.
	Reservation uint64 `json:"reservation,omitempty"`
	// Saved is the number of the report or view that was saved.
	Saved uint64 `json:"saved,omitempty"`
	// Group has the answer to each submission of a Group.
	Group []Result `json:"group,omitempty"`
}

// Refused says whether the command changed nothing.
func (r Result) Refused() bool { return r.Code != OK }

func ok() Result { return Result{Code: OK} }

func refuse(code Code, why message.Message) Result { return Result{Code: code, Message: why} }
