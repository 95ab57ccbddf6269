package worker

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/fsm"
)

// beginning is how an attempt gets on that is in hand and not started; guarded by taskTable.mu.
type beginning struct {
	gotOn  time.Time // zero before and after; it may lie ahead, when a step was expected to take its time
	others bool      // it waits for rank 0 of its gang, which is watched by itself
}

// Waits is what Begins says of a part of a gang that waits for rank 0.
const Waits = -time.Second

// Begins says of each attempt in hand that is not started how long ago it got on: with a step, or with a piece of the code, the files or the
// checkpoint that are brought here. One that does not get on is better off elsewhere. It is nil while this worker has not run for a minute:
// what it has not in hand yet may come.
func (w *Worker) Begins() map[fsm.Token]time.Duration {
	w.tasks.mu.Lock()
	defer w.tasks.mu.Unlock()
	now := time.Now()
	if w.tasks.began.IsZero() || now.Sub(w.tasks.began) < time.Minute {
		return nil
	}
	idle := map[fsm.Token]time.Duration{}
	for token, t := range w.tasks.all {
		switch b := t.begins; {
		case b.gotOn.IsZero():
		case b.others:
			idle[token] = Waits
		default:
			idle[token] = max(0, now.Sub(b.gotOn))
		}
	}
	return idle
}

// getsOn gives a context in which an attempt that begins is seen to get on.
func (ts *taskTable) getsOn(ctx context.Context, token fsm.Token) context.Context {
	return archive.WithProgress(ctx, func(quiet time.Duration) {
		ts.noteBeginning(token, func(b *beginning) { b.gotOn = time.Now().Add(quiet) })
	})
}

// noteBeginning changes how an attempt in hand gets on.
func (ts *taskTable) noteBeginning(token fsm.Token, change func(*beginning)) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if t := ts.all[token]; t != nil {
		change(&t.begins)
	}
}

// begun ends the watch: the attempt is started.
func (ts *taskTable) begun(token fsm.Token) {
	ts.noteBeginning(token, func(b *beginning) { *b = beginning{} })
}

// awaitOthers marks the time in which a part of a gang waits for rank 0.
func (ts *taskTable) awaitOthers(token fsm.Token) (done func()) {
	ts.noteBeginning(token, func(b *beginning) { b.others = true })
	return func() { ts.noteBeginning(token, func(b *beginning) { b.others, b.gotOn = false, time.Now() }) }
}
