package worker

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
)

// followValidity calls judgeValidity while an attempt runs. The errors usually begin with the
// training, so the calls become rarer with the attempt's age.
func (w *Worker) followValidity(ctx context.Context, token fsm.Token, t *task) {
	const shortest, longest = 2 * time.Second, time.Minute
	for pause := shortest; len(t.about.gpus) > 0 && backoff.Sleep(ctx, pause) == nil; {
		w.judgeValidity(ctx, token, t)
		pause = max(shortest, min(time.Since(t.about.created)/10, longest))
	}
}

// judgeValidity reports an attempt that keeps running although its GPU cannot execute its code. The
// attempt is rejected if other hardware may, and otherwise only marked.
func (w *Worker) judgeValidity(ctx context.Context, token fsm.Token, t *task) {
	v := w.replica.View()
	a := v.Attempt(token)
	if a == nil || a.State != fsm.AttemptStarted || len(t.about.gpus) == 0 || t.invalid {
		return
	}
	kind, line := outcome.RepeatedMismatch(w.reporter.recentOutput(ctx, a), len(t.about.gpus))
	if kind == "" {
		return
	}
	seen := &fsm.Observe{Token: token, Node: w.replica.ID(), Mismatch: kind, Invalid: message.New("exit.invalid", "line", line)}
	r, err := w.replica.Propose(ctx, seen)
	if err != nil || r.Refused() {
		return // the attempt or the daemon has ended
	}
	w.replica.CatchUp(ctx, r.Index)
	if v = w.replica.View(); sched.HasOtherHardware(v, v.Attempt(token)) {
		w.observe(ctx, &fsm.Observe{Token: token, Node: w.replica.ID(), Rejected: message.New("exit.invalid_requeued", "line", line)})
	}
	t.invalid = ctx.Err() == nil
}
