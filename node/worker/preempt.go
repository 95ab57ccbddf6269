package worker

import (
	"context"
	"log/slog"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
)

// stopper delivers cancellations and preemptions to the supervisors of running attempts.
type stopper struct {
	replica   *replica.Replica
	processes Processes
	pauser    *pauser // decides whether an attempt has saved
	logger    *slog.Logger
}

// obey passes on a cancel, or stops the attempt after a checkpoint when it is to go on elsewhere.
func (s *stopper) obey(ctx context.Context, token fsm.Token, t *task) error {
	var how message.Message
	select {
	case <-ctx.Done():
		return nil
	case <-t.cancel:
	case <-t.preempt:
		if t.pauses {
			return s.insist(ctx, token, func() error {
				return s.processes.StopWithin(ctx, token.String(), stoppedForPause().Encode(), t.pauseGrace())
			})
		}
		how = s.untilCheckpoint(ctx, token, t)
		if ctx.Err() != nil {
			return nil // it has ended, or the daemon does
		}
	}
	if t.cancelRequested() {
		return s.stop(ctx, token, t.cancelWhy)
	}
	return s.stop(ctx, token, message.New("job.preempted_checkpoint", "why", t.why, "checkpoint", how))
}

func (s *stopper) stop(ctx context.Context, token fsm.Token, why message.Message) error {
	return s.insist(ctx, token, func() error { return s.processes.Stop(ctx, token.String(), why.Encode()) })
}

// insist repeats a stop request until the supervisor has received it. Wait sees the exit itself.
func (s *stopper) insist(ctx context.Context, token fsm.Token, request func() error) error {
	for {
		err := request()
		if err == nil || ctx.Err() != nil {
			return nil
		}
		s.logger.InfoContext(ctx, "supervisor unreachable; retrying", "token", token.String(), "error", err)
		if backoff.Sleep(ctx, time.Second) != nil {
			return nil
		}
	}
}

// preemptWait is how long a checkpoint may take that was asked for because the attempt is to go on elsewhere: time to write
// some tens of GB to a local disk, and no more than a person with a hand on the plug waits for.
const preemptWait = 60 * time.Second

// untilCheckpoint requests a checkpoint and describes the outcome. It waits until the attempt has
// saved one, as for a pause, until preemptWait has passed, or until a cancellation shortens that.
func (s *stopper) untilCheckpoint(ctx context.Context, token fsm.Token, t *task) message.Message {
	s.logger.InfoContext(ctx, "preempted; requesting a checkpoint", "token", token.String(), "why", t.why)
	limit := time.NewTimer(preemptWait)
	defer limit.Stop()
	wait := &pauseWait{since: mark{time.Now(), s.replica.LastPublished(token, t.about.experiment)}}
	for {
		reached, err := s.processes.Signal(ctx, token.String(), "SIGUSR1")
		if err == nil && reached == 0 && !s.follows(token) {
			return message.New("job.no_checkpoint_handler")
		}
		if err == nil {
			t.signaled.Store(reached > 0)
			break
		}
		s.logger.InfoContext(ctx, "supervisor unreachable; retrying", "token", token.String(), "error", err)
		select {
		case <-ctx.Done():
			return message.Message{}
		case <-t.cancel:
			return message.Message{}
		case <-limit.C:
			return message.New("job.no_checkpoint_supervisor")
		case <-time.After(time.Second):
		}
	}
	for {
		changed := s.replica.State().Changed()
		switch a := s.replica.View().Attempt(token); {
		case s.replica.LastPublished(token, t.about.experiment) > wait.since.published, a != nil && !s.follows(token) && s.pauser.ready(a, wait):
			return message.New("job.checkpoint_written")
		case s.follows(token) && s.rank0Ended(token):
			return message.New("job.rank_0_ended")
		}
		select {
		case <-ctx.Done():
			return message.Message{}
		case <-t.cancel:
			return message.Message{}
		case <-limit.C:
			return message.New("job.no_checkpoint_in_time", "limit", preemptWait)
		case <-changed:
		case <-time.After(pausePoll):
		}
	}
}

// follows says whether the attempt's checkpoints are written by another machine, rank 0 of its gang, which needs this one to
// go on until then.
func (s *stopper) follows(token fsm.Token) bool {
	a := s.replica.View().Attempt(token)
	return a != nil && a.Rank(s.replica.ID()) > 0
}

func (s *stopper) rank0Ended(token fsm.Token) bool {
	return !s.replica.View().Attempt(token).Parts()[0].Open()
}
