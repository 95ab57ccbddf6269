package worker

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// taskTable lists the attempts that the worker holds. Nothing slow happens under its mutex.
type taskTable struct {
	mu    sync.Mutex
	began time.Time           // when Run was called
	all   map[fsm.Token]*task // one per attempt that has a process or may get one
	kick  chan struct{}       // closed and made anew when an attempt comes under a lease
}

// task is one attempt in the worker's hands.
type task struct {
	// cancel asks for the attempt's end; it is closed once, after cancelWhy was set.
	cancel     chan struct{}
	cancelOnce sync.Once
	cancelWhy  message.Message
	// preempt asks for its end after a checkpoint; it is closed once, after why was set.
	preempt     chan struct{}
	preemptOnce sync.Once
	why         message.Message
	lease       lease
	about       identity // constant
	orphan      orphan
	frozen      *Frozen // guarded by taskTable.mu, as orphan
	begins      beginning
	port        int // at which its processes meet here, 0 if that is elsewhere; guarded by taskTable.mu
	// Only the task's own goroutine uses the remaining fields.
	gathers bool             // the launch waits until all parts of the attempt are ready
	rights  *account.Account // the account of its processes; nil for the node's own
}

// identity is what a machine knows by itself of an attempt, without the state.
type identity struct {
	experiment uint64
	number     int
	gpus       []string
	code       string // digest of its shipped code; not known of what was found on disk
	lease      time.Duration
	bootID     string
	created    time.Time
	known      bool // false if the record on disk was damaged
}

func (t *task) cancelRequested() bool {
	select {
	case <-t.cancel:
		return true
	default:
		return false
	}
}

func (t *task) requestCancel(why message.Message) {
	t.cancelOnce.Do(func() {
		t.cancelWhy = why
		close(t.cancel)
	})
}

func (t *task) requestPreempt(why message.Message) {
	t.preemptOnce.Do(func() {
		t.why = why
		close(t.preempt)
	})
}

// identityOf is what the record of an order will say.
func identityOf(o Order, boot string) identity {
	return identity{
		experiment: o.Attempt.Experiment, number: o.Attempt.Number, gpus: o.Attempt.GPUs, code: o.Spec.Code, lease: time.Duration(o.Attempt.Lease),
		bootID: boot, created: o.Attempt.AssignedAt, known: true,
	}
}

// foundIdentity is what was found on disk. A damaged record says neither when it was made nor which cards it holds.
func foundIdentity(f executor.Found) identity {
	return identity{
		experiment: f.Experiment, number: f.Attempt, gpus: f.GPUs, lease: f.Lease, bootID: f.BootID, created: f.CreatedAt,
		known: !f.CreatedAt.IsZero(),
	}
}

// task gives the task of an attempt, and whether it was made just now.
func (ts *taskTable) task(token fsm.Token, who identity) (*task, bool) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if t, ok := ts.all[token]; ok {
		return t, false
	}
	t := &task{cancel: make(chan struct{}), preempt: make(chan struct{}), about: who}
	ts.all[token] = t
	return t, true
}

func (ts *taskTable) drop(token fsm.Token) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	delete(ts.all, token)
}

// get returns the task of an attempt, or nil.
func (ts *taskTable) get(token fsm.Token) *task {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.all[token]
}

func (ts *taskTable) tokens() []fsm.Token {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return slices.AppendSeq(make([]fsm.Token, 0, len(ts.all)), maps.Keys(ts.all))
}

// codeExcept returns the code digests of all tasks but one.
func (ts *taskTable) codeExcept(ended fsm.Token) (digests []string) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for token, t := range ts.all {
		if token != ended {
			digests = append(digests, t.about.code)
		}
	}
	return digests
}

func (ts *taskTable) leaseKick() <-chan struct{} {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.kick
}

// kickLocked has the loop of renewals look for new attempts.
func (ts *taskTable) kickLocked() {
	close(ts.kick)
	ts.kick = make(chan struct{})
}
