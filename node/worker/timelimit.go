package worker

import (
	"context"
	"errors"
	"time"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
)

// followLimit passes changes of an attempt's time limit on to its supervisor until ctx ends. After
// a restart it repeats the latest one, which the supervisor ignores if it already has it.
func (s *stopper) followLimit(ctx context.Context, token fsm.Token) {
	var sent fsm.Token
	for {
		changed := s.replica.State().Changed()
		var again <-chan time.Time
		if c, left := s.changedLimit(token); c != nil && c.Made != sent {
			err := s.processes.SetLimit(ctx, token.String(), supervisor.LimitChange{
				Limit: time.Duration(left), Epoch: c.Made.RecoveryEpoch, Index: c.Made.Index,
			})
			switch {
			case err == nil, ctx.Err() != nil:
				sent = c.Made
			case errors.Is(err, supervisor.ErrRefused):
				s.logger.WarnContext(ctx, "the supervisor keeps its old time limit", "token", token.String(), "error", err)
				sent = c.Made
			default:
				s.logger.InfoContext(ctx, "supervisor unreachable; retrying", "token", token.String(), "error", err)
				changed = nil
				again = time.After(time.Second)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-again:
		}
	}
}

// changedLimit returns the time limit that was set after the attempt was assigned, or nil, and
// what paused attempts have left of it. Earlier changes are part of the attempt's record.
func (s *stopper) changedLimit(token fsm.Token) (c *fsm.ChangedLimit, left fsm.Duration) {
	v := s.replica.View()
	a := v.Attempt(token)
	if a == nil {
		return nil, 0
	}
	if e := v.Experiment(a.Experiment); e != nil && e.TimeLimit != nil && token.Less(e.TimeLimit.Made) {
		return e.TimeLimit, a.LimitLeft(e.TimeLimit.Limit)
	}
	return nil, 0
}
