package executor

import (
	"crypto/rand"
	"slices"
	"time"

	"github.com/deveronica/cvlab/executor/supervisor"
)

const (
	// warmKept is how many supervisors stand by at rest, and warmMost how many while short jobs come one after the other.
	warmKept = 1
	warmMost = 16
	// reuseBelow is how long a job has run at most whose supervisor gets the next one. Beside a longer job the start of a new one is nothing.
	reuseBelow = 10 * time.Second
	// restockAfter is how long after a launch the next ones are started: the start of the job comes first.
	restockAfter = 250 * time.Millisecond
)

// restock starts what is missing of the supervisors that stand by.
func (r *Runner) restock() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.warm) < warmKept {
		s, err := supervisor.StandBy(r.opts.Supervisor, rand.Text(), r.opts.AttemptsDir)
		if err != nil { // an attempt starts its own, and says what is wrong
			r.log.Debug("no supervisor stands by", "error", err)
			return
		}
		r.warm = append(r.warm, s)
	}
}

// reuseLocked lets the supervisor of an ended attempt stand by, if it was a short job that ended by itself.
func (r *Runner) reuseLocked(a *attempt) bool {
	if a.exit.Reason != supervisor.ReasonExited || a.rec.Terminal != nil || a.exit.EndedAt.Sub(a.exit.StartedAt) > reuseBelow || len(r.warm) >= warmMost {
		return false
	}
	r.warm = append(r.warm, a.child)
	return true
}

// trim ends the supervisors that short jobs have left.
func (r *Runner) trim() {
	r.mu.Lock()
	kept := min(warmKept, len(r.warm))
	spare := slices.Clone(r.warm[kept:])
	r.warm = r.warm[:kept]
	r.mu.Unlock()
	for _, s := range spare {
		r.sendHome(s)
	}
}

// takeWarmLocked gives an attempt that is not written down yet its supervisor. When none stands by, one is started now: it is up when the
// attempt may start.
func (r *Runner) takeWarmLocked(a *attempt) {
	if n := len(r.warm); n > 0 {
		a.warm, r.warm = r.warm[n-1], r.warm[:n-1]
		a.rec.Nonce = a.warm.Nonce()
	} else if s, err := supervisor.StandBy(r.opts.Supervisor, a.rec.Nonce, r.opts.AttemptsDir); err == nil {
		a.warm = s // without one, the launch tries again
	}
}

// superviseLocked has a supervisor stand over the attempt. One that stood by may have been killed since.
func (r *Runner) superviseLocked(a *attempt, l supervisor.Launch) error {
	for {
		fresh := a.warm == nil
		if fresh {
			s, err := supervisor.StandBy(r.opts.Supervisor, a.rec.Nonce, r.opts.AttemptsDir)
			if err != nil {
				return err
			}
			a.warm = s
		}
		err := a.warm.Start(l)
		if err == nil {
			a.child, a.warm = a.warm, nil
			return nil
		}
		r.dismissLocked(a)
		if fresh {
			return err
		}
		r.log.Info("the supervisor that stood by is gone, starting another one", "token", a.token, "error", err)
	}
}

// dismissLocked ends the supervisor that was to stand over the attempt, if there is one.
func (r *Runner) dismissLocked(a *attempt) {
	if a.warm != nil {
		r.sendHome(a.warm)
		a.warm = nil
	}
}

// dismissAll ends all that stand over nothing.
func (r *Runner) dismissAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.attempts {
		r.dismissLocked(a)
	}
	for _, s := range r.warm {
		r.sendHome(s)
	}
	r.warm = nil
}

func (r *Runner) sendHome(s *supervisor.Warm) {
	if err := s.End(); err != nil {
		r.log.Warn("a warm supervisor", "error", err)
	}
}
