package history

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/deveronica/cvlab/fsm"
)

// ErrNotLinearizable marks a history that was refused and drawn into a file.
var ErrNotLinearizable = errors.New("the history is not linearizable")

// What clients do to one experiment, named by its key.
const (
	OpSubmit = "submit"
	OpCancel = "cancel"
	OpGet    = "get" // a consistent read
)

// Request is what a client asked for.
type Request struct{ Op, Key string }

// Response is what it was told. Nothing of an unknown outcome is known: it may have happened, or happen later, or never.
type Response struct {
	Unknown      bool
	Missing      bool // a read found nothing
	AlreadyEnded bool // a cancel came too late: it has ended
	State        State
}

// State is an experiment as far as the model looks at it.
type State struct {
	ID        uint64 // 0 when only an unknown submission has made it
	Attempt   int
	Stage     Stage
	Cancelled bool // or about to be
}

// Stage only grows within an attempt.
type Stage int

const (
	waiting Stage = iota
	running
	ended
)

// StageOf returns the stage of an experiment with status s.
func StageOf(s fsm.Status) Stage {
	switch {
	case s.Ended():
		return ended
	case s == fsm.Running:
		return running
	}
	return waiting
}

// Operations is the history of all clients of a scenario, on one clock.
type Operations struct {
	mu    sync.Mutex
	began time.Time
	all   []porcupine.Operation
}

// Record notes one call.
func (o *Operations) Record(client int, w Request, called time.Time, r Response) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.began.IsZero() {
		o.began = called
	}
	back := time.Since(o.began).Nanoseconds()
	if r.Unknown {
		back = math.MaxInt64
	}
	o.all = append(o.all, porcupine.Operation{ClientId: client, Input: w, Call: called.Sub(o.began).Nanoseconds(), Output: r, Return: back})
}

// model is what one experiment may do, G5. What the system does by itself (assign, start, end) is a step forward that any
// read may see; no read may see a step back.
func model() porcupine.Model {
	return porcupine.Model{
		Partition: partition,
		Init:      func() any { return (*State)(nil) },
		Step: func(state, input, output any) (bool, any) {
			s, _ := state.(*State)
			return step(s, input.(Request), output.(Response))
		},
		Equal: func(x, y any) bool {
			a, b := x.(*State), y.(*State)
			return a == b || a != nil && b != nil && *a == *b
		},
		DescribeOperation: func(input, output any) string { return fmt.Sprintf("%+v → %+v", input, output) },
		DescribeState: func(state any) string {
			if s := state.(*State); s != nil {
				return fmt.Sprintf("%+v", *s)
			}
			return "absent"
		},
	}
}

func partition(history []porcupine.Operation) [][]porcupine.Operation {
	byKey := map[string][]porcupine.Operation{}
	var keys []string
	for _, o := range history {
		k := o.Input.(Request).Key
		if byKey[k] == nil {
			keys = append(keys, k)
		}
		byKey[k] = append(byKey[k], o)
	}
	var out [][]porcupine.Operation
	for _, k := range keys {
		out = append(out, byKey[k])
	}
	return out
}

// step says whether an answer is possible in a state, and the state after it.
func step(s *State, w Request, r Response) (bool, *State) {
	switch w.Op {
	case OpSubmit:
		switch {
		case r.Unknown && s == nil:
			return true, &State{}
		case r.Unknown:
			return true, s
		case s == nil:
			return true, &State{ID: r.State.ID}
		case s.ID == 0:
			next := *s
			next.ID = r.State.ID
			return true, &next
		}
		return s.ID == r.State.ID, s
	case OpCancel:
		if s == nil {
			return r.Unknown, s
		}
		next := *s
		if r.AlreadyEnded {
			next.Stage = ended
			return true, &next
		}
		next.Cancelled = next.Cancelled || next.Stage != ended
		return true, &next
	}
	if s == nil || r.Missing {
		return s == nil && r.Missing, s
	}
	return s.mayBecome(r.State), &r.State
}

// mayBecome says whether a read that follows may see k.
func (s *State) mayBecome(k State) bool {
	forward := cmp.Or(cmp.Compare(k.Attempt, s.Attempt), cmp.Compare(k.Stage, s.Stage)) >= 0
	// A job may have completed before a cancel reached it; but nobody else cancels, and a cancel is not undone.
	cancelled := k.Cancelled == s.Cancelled || s.Cancelled && k.Stage == ended
	return (s.ID == 0 || s.ID == k.ID) && forward && cancelled && (s.Stage != ended || k.Stage == ended && k.Attempt == s.Attempt)
}

// checkTime bounds the search for an order; histories of one key are short.
const checkTime = 30 * time.Second

// Check is G5. If the history is not linearizable, it writes a diagram to the file named picture.
func (o *Operations) Check(picture string) error {
	o.mu.Lock()
	all := slices.Clone(o.all)
	o.mu.Unlock()
	result, info := porcupine.CheckOperationsVerbose(model(), all, checkTime)
	switch result {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return fmt.Errorf("G5: checking %d operations timed out after %v", len(all), checkTime)
	}
	f, err := os.Create(picture)
	if err == nil {
		err = errors.Join(porcupine.Visualize(model(), info, f), f.Close())
	}
	return errors.Join(fmt.Errorf("G5: %w: %d operations; see the diagram in %s", ErrNotLinearizable, len(all), picture), err)
}
