package replica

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

// ErrRejected marks a command that the cluster will never accept, no matter how often it is
// proposed.
var ErrRejected = errors.New("the cluster cannot accept the command")

// warnEvery is how often a command that is still not committed is logged as a warning.
const warnEvery = time.Minute

// Propose proposes a command until the cluster responds; Start and Finish are idempotent. It fails
// when ctx is done, or with ErrRejected.
func (r *Replica) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	warnAt := time.Now().Add(warnEvery)
	for wait := 20 * time.Millisecond; ; wait = min(2*wait, time.Second) {
		entry := fsm.Entry{By: r.ID(), At: time.Now().UTC(), Command: c}
		result, err := r.Commit(ctx, entry)
		if err == nil {
			return result, nil
		}
		if ctx.Err() != nil {
			return fsm.Result{}, fmt.Errorf("propose %s: %w", c.Kind(), ctx.Err())
		}
		if permanent(entry, err) {
			r.Logger.ErrorContext(ctx, "the cluster rejected a command", "command", c.Kind(), "error", err)
			return fsm.Result{}, fmt.Errorf("%w %s: %w", ErrRejected, c.Kind(), err)
		}
		level := slog.LevelDebug
		if now := time.Now(); now.After(warnAt) {
			level = slog.LevelWarn
			warnAt = now.Add(warnEvery)
		}
		r.Logger.Log(ctx, level, "command not committed yet; retrying", "command", c.Kind(), "error", err)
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
	_, err = fsm.Encode(entry) // Commit's error does not distinguish this from a busy cluster
	return err != nil
}

// ProposeFinish is Propose for the command that frees an attempt's GPUs. If the cluster rejects it,
// it is sent without the details. Nothing else can end the attempt, so that is repeated until an
// upgrade or another leader accepts it. It fails only when ctx ends.
func (r *Replica) ProposeFinish(ctx context.Context, c *fsm.Finish) (fsm.Result, error) {
	result, err := r.Propose(ctx, c)
	bare := &fsm.Finish{Token: c.Token, Node: c.Node, Class: c.Class, ExitCode: c.ExitCode, Ran: c.Ran, Message: message.New("job.report_rejected")}
	for wait := time.Duration(0); errors.Is(err, ErrRejected); wait = min(2*wait+time.Second, warnEvery) {
		if err := backoff.Sleep(ctx, wait); err != nil {
			return fsm.Result{}, fmt.Errorf("propose %s: %w", c.Kind(), err)
		}
		result, err = r.Propose(ctx, bare)
	}
	return result, err
}
