package executor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/supervisor"
)

// Stop asks for the end of an attempt: SIGTERM to all of it, SIGKILL after its grace. It returns when the supervisor has
// heard it, not when the job has ended; see Wait. Stopping again, or what has ended, does nothing. why goes into the exit
// record.
func (r *Runner) Stop(ctx context.Context, token string, why string) error {
	if err := r.end(ctx, token, supervisor.Request{Op: supervisor.OpStop, Why: why}); err != nil {
		return fmt.Errorf("stop attempt %s: %w", token, err)
	}
	return nil
}

// StopWithin is like Stop with another grace period. 0 kills the job at once.
func (r *Runner) StopWithin(ctx context.Context, token, why string, grace time.Duration) error {
	if err := r.end(ctx, token, supervisor.Request{Op: supervisor.OpStop, Why: why, GraceS: new(grace.Seconds())}); err != nil {
		return fmt.Errorf("stop attempt %s: %w", token, err)
	}
	return nil
}

// Signal gives a signal ("SIGUSR1") to those processes of the job that have a handler for it, and says how many did.
func (r *Runner) Signal(ctx context.Context, token, signal string) (reached int, err error) {
	a, err := r.lookup(token)
	if err != nil {
		return 0, fmt.Errorf("signal attempt %s: %w", token, err)
	}
	answer, err := supervisor.Ask(ctx, a.dir, a.rec.Nonce, supervisor.Request{Op: supervisor.OpSignal, Signal: signal})
	if err != nil {
		return 0, fmt.Errorf("signal attempt %s: %w", token, err)
	}
	return answer.Reached, nil
}

// SetLimit changes the time limit of a running attempt. A supervisor of an earlier release responds
// with supervisor.ErrRefused. Changing the limit of an attempt that has ended does nothing.
func (r *Runner) SetLimit(ctx context.Context, token string, c supervisor.LimitChange) error {
	a, err := r.lookup(token)
	if err == nil {
		_, err = supervisor.Ask(ctx, a.dir, a.rec.Nonce, supervisor.Request{Op: supervisor.OpLimit, Limit: &c})
		err = r.unlessEnded(a, err)
	}
	if err != nil {
		return fmt.Errorf("change the time limit of attempt %s: %w", token, err)
	}
	return nil
}

func (r *Runner) end(ctx context.Context, token string, req supervisor.Request) error {
	a, err := r.lookup(token)
	if err != nil {
		return err
	}
	r.mu.Lock()
	state, pidfd := a.state, a.pidfd
	r.mu.Unlock()
	switch state {
	case Ended, Lost:
		return nil
	case Prepared, unsettled:
		return fmt.Errorf("%w: it was never launched, discard it", ErrState)
	}
	_, err = supervisor.Ask(ctx, a.dir, a.rec.Nonce, req)
	if err == nil || ctx.Err() != nil || errors.Is(err, supervisor.ErrRefused) {
		return r.unlessEnded(a, err)
	}
	// No socket, or nobody answers. A signal needs neither.
	sig := unix.SIGTERM
	if req.GraceS != nil && *req.GraceS == 0 {
		sig = unix.SIGKILL
	}
	r.log.Warn("supervisor is not responding; sending a signal", "token", token, "signal", unix.SignalName(sig), "error", err)
	if pidfd != nil {
		return r.unlessEnded(a, supervisor.SignalProcess(pidfd, sig))
	}
	life, lifeErr := supervisor.ReadLife(a.dir) // Linux before 5.3, or it could not be identified at the start
	if lifeErr == nil {
		lifeErr = supervisor.SignalSupervisor(life, sig)
	}
	if lifeErr != nil {
		err = errors.Join(err, lifeErr)
	} else {
		err = nil
	}
	return r.unlessEnded(a, err)
}

// unlessEnded forgives an error that comes from the attempt ending at the same time.
func (r *Runner) unlessEnded(a *attempt, err error) error {
	if err == nil {
		return nil
	}
	if _, exitErr := supervisor.ReadExit(a.dir); exitErr == nil {
		return nil
	}
	select {
	case <-a.done:
		return nil
	default:
		return err
	}
}

func (r *Runner) lookup(token string) (*attempt, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.attempts[token]
	if a == nil {
		return nil, ErrUnknown
	}
	return a, nil
}

// Wait returns how the attempt ended, as soon as it has, or the context's error. It needs Run to be running. An attempt
// that is prepared is waited for through its launch.
func (r *Runner) Wait(ctx context.Context, token string) (Exit, error) {
	a, err := r.lookup(token)
	if err != nil {
		return Exit{}, fmt.Errorf("wait for attempt %s: %w", token, err)
	}
	select {
	case <-ctx.Done():
		return Exit{}, fmt.Errorf("wait for attempt %s: %w", token, ctx.Err())
	case <-a.done:
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if a.state != Ended && a.state != Lost {
		return Exit{}, fmt.Errorf("wait for attempt %s: %w", token, ErrUnknown) // discarded
	}
	return a.exit, nil
}

// Running lists the tokens a supervisor stands over, in order.
func (r *Runner) Running() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var tokens []string
	for token, a := range r.attempts {
		if a.state == Running {
			tokens = append(tokens, token)
		}
	}
	slices.Sort(tokens)
	return tokens
}

// Forget settles an ended attempt once everybody who must know its end does: a tombstone is written, synced, and the token
// can never be used again. Its records and output stay readable. Forgetting twice does nothing.
func (r *Runner) Forget(ctx context.Context, token string) error {
	r.mu.Lock()
	a, err := r.getLocked(token, Ended)
	if a == nil && errors.Is(err, ErrState) && r.attempts[token].state == Lost {
		a, err = r.attempts[token], nil
	}
	r.mu.Unlock()
	if errors.Is(err, ErrTombstone) {
		return nil
	}
	if err == nil {
		err = r.bury(a, supervisor.SocketFile, supervisor.TerminalFile, supervisor.LifeFile, supervisor.PlanFile, supervisor.GroupsFile)
	}
	if err != nil {
		return fmt.Errorf("forget attempt %s: %w", token, err)
	}
	return ctx.Err()
}

// Discard settles an attempt that was prepared and never launched. Only its tombstone stays. Discarding twice does nothing.
func (r *Runner) Discard(ctx context.Context, token string) error {
	r.mu.Lock()
	a, err := r.getLocked(token, Prepared)
	if err == nil {
		a.state = unsettled // from here on nobody can launch it
	}
	r.mu.Unlock()
	if errors.Is(err, ErrTombstone) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("discard attempt %s: %w", token, err)
	}
	if err := r.bury(a, supervisor.RecordFile, supervisor.ExitFile, supervisor.LifeFile, supervisor.OwnLogFile, supervisor.PlanFile); err != nil {
		r.mu.Lock()
		a.state = Prepared
		r.mu.Unlock()
		return fmt.Errorf("discard attempt %s: %w", token, err)
	}
	close(a.done)
	return ctx.Err()
}

// bury writes the tombstone first, so that whatever happens afterwards can only leave too much on disk. It does not hold
// the mutex while it syncs.
func (r *Runner) bury(a *attempt, rubbish ...string) error {
	if err := supervisor.Bury(a.dir); err != nil {
		return err
	}
	r.mu.Lock()
	delete(r.attempts, a.token)
	r.mu.Unlock()
	for _, name := range rubbish {
		if err := os.Remove(filepath.Join(a.dir, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			r.log.Warn("clean up attempt", "token", a.token, "error", err)
		}
	}
	return nil
}
