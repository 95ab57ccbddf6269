package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	consensus "github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// errRejected marks a command that the cluster will not accept however often it is proposed.
var errRejected = errors.New("the cluster cannot accept the command")

// warnEvery is how often a command that is still not committed is logged as a warning.
const warnEvery = time.Minute

// insist proposes a command until the cluster responds; Start and Finish are safe to repeat. It fails
// when ctx ends, or with errRejected.
func (w *Worker) insist(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	warnAt := time.Now().Add(warnEvery)
	for wait := 20 * time.Millisecond; ; wait = min(2*wait, time.Second) {
		entry := fsm.Entry{By: w.o.Cluster.ID(), At: time.Now().UTC(), Command: c}
		r, err := w.o.Cluster.Commit(ctx, entry)
		if err == nil {
			return r, nil
		}
		if ctx.Err() != nil {
			return fsm.Result{}, fmt.Errorf("propose %s: %w", c.Kind(), ctx.Err())
		}
		if permanent(entry, err) {
			w.o.Logger.ErrorContext(ctx, "the cluster rejected a command", "command", c.Kind(), "error", err)
			return fsm.Result{}, fmt.Errorf("%w %s: %w", errRejected, c.Kind(), err)
		}
		level := slog.LevelDebug
		if now := time.Now(); now.After(warnAt) {
			level, warnAt = slog.LevelWarn, now.Add(warnEvery)
		}
		w.o.Logger.Log(ctx, level, "not committed yet, trying again", "command", c.Kind(), "error", err)
		if backoff.Sleep(ctx, wait) != nil {
			return fsm.Result{}, fmt.Errorf("propose %s: %w", c.Kind(), ctx.Err())
		}
	}
}

// permanent reports whether a commit failed because of the entry and not because of the cluster.
func permanent(entry fsm.Entry, err error) bool {
	if errors.Is(err, consensus.ErrNotUnderstood) || errors.Is(err, fsm.ErrNotYet) {
		return true
	}
	_, err = fsm.Encode(entry) // Commit returns the same error for this as for a busy cluster
	return err != nil
}

// insistOnFinish is insist for the command that frees an attempt's GPUs. If the cluster rejects it,
// it is sent without the details. Nothing else can end the attempt, so that is repeated until an
// upgrade or another leader accepts it. It fails only when ctx ends.
func (w *Worker) insistOnFinish(ctx context.Context, c *fsm.Finish) (fsm.Result, error) {
	r, err := w.insist(ctx, c)
	bare := &fsm.Finish{Token: c.Token, Node: c.Node, Class: c.Class, ExitCode: c.ExitCode, Ran: c.Ran, Message: message.New("job.report_rejected")}
	for wait := time.Duration(0); errors.Is(err, errRejected); wait = min(2*wait+time.Second, warnEvery) {
		if err := backoff.Sleep(ctx, wait); err != nil {
			return fsm.Result{}, fmt.Errorf("propose %s: %w", c.Kind(), err)
		}
		r, err = w.insist(ctx, bare)
	}
	return r, err
}
