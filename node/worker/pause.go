package worker

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
)

const (
	// pausePoll is the interval between checks for the checkpoint of a pause.
	pausePoll = 100 * time.Millisecond
	// pauseGrace is the time between SIGTERM and SIGKILL, in which loggers flush. It is shorter
	// than the time after which a quiet snapshot accepts a file that has shrunk.
	pauseGrace = 3 * time.Second
	// confirmTimeout is how long a confirmation is retried. Then the run has moved on, and the
	// pause waits for another checkpoint.
	confirmTimeout = 5 * time.Second
	// agreeWait is how long a new checkpoint in the directory waits for its publication, if the run
	// publishes, and a publication for the directory to become quiet.
	agreeWait = 5 * time.Second
	// finishWait is how long a run may take to exit after a checkpoint of its last epoch.
	finishWait = 5 * time.Second
	// shardWait is how long after rank 0 another rank that has saved before may start to save.
	shardWait = 30 * time.Second
	// stampNoise covers the coarse clock of file timestamps.
	stampNoise = 20 * time.Millisecond
)

// pauser confirms a requested pause once the attempt has a new checkpoint. It stops nothing: the
// state commits the pause when all ranks have confirmed, and stopper carries that out.
type pauser struct {
	replica   *replica.Replica
	processes Processes
	saved     func(runs.Ref) saves.Saved         // Options.Saved
	progress  func() map[uint64]printed.Progress // Options.Progress
	logger    *slog.Logger
}

// mark identifies the checkpoints that an attempt had at some time.
type mark struct {
	at        time.Time
	published uint64
}

// pauseWait is the state of one request.
type pauseWait struct {
	request  fsm.Token
	since    mark      // only later checkpoints count
	signaled bool      // the supervisor has received the request for a checkpoint
	found    time.Time // when the first sign of a later checkpoint was seen
}

// follow serves the pause requests of an attempt until ctx ends.
func (p *pauser) follow(ctx context.Context, token fsm.Token, t *task) {
	var wait *pauseWait
	for {
		changed := p.replica.State().Changed()
		a := p.replica.View().Attempt(token)
		var poll <-chan time.Time
		if a != nil && t.asked.unanswered() {
			if published, written := p.newer(a, t.asked.mark); published || written {
				t.asked.answered = time.Now()
			}
			poll = time.After(time.Second)
		}
		if a == nil || a.Pause == nil || a.Pause.Committed() || slices.Contains(a.Pause.Ready, p.replica.ID()) {
			wait = nil
		} else {
			if wait == nil || wait.request != a.Pause.Made {
				p.logger.InfoContext(ctx, "pause requested; waiting for a checkpoint", "token", token.String(), "for", a.Pause.For)
				wait = &pauseWait{request: a.Pause.Made, since: p.mark(a)}
			}
			changed = nil
			poll = time.After(p.serve(ctx, a, t, wait))
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-poll:
		}
	}
}

// serve advances a request, and returns the time until it needs attention again.
func (p *pauser) serve(ctx context.Context, a *fsm.Attempt, t *task, w *pauseWait) time.Duration {
	if !w.signaled {
		asked := asked{mark: p.mark(a), progress: p.progressOf(a)}
		reached, err := p.processes.Signal(ctx, a.Token.String(), "SIGUSR1")
		if err != nil {
			p.logger.InfoContext(ctx, "supervisor unreachable; retrying", "token", a.Token.String(), "error", err)
			return time.Second
		}
		w.signaled = true
		if reached > 0 {
			t.asked = asked
		}
	}
	if !p.ready(a, w) {
		return pausePoll
	}
	saved := p.savedBy(a)
	t.protected.Store((saved.Protected && w.since.precedes(saved)) || (saved.Path == "" && a.Rank(p.replica.ID()) > 0))
	limited, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	r, err := p.replica.Propose(limited, &fsm.ConfirmPause{Token: a.Token, Node: p.replica.ID()})
	if err != nil || r.Refused() {
		p.logger.InfoContext(ctx, "pause not confirmed; the attempt continues", "token", a.Token.String(), "why", r.Message, "error", err)
		w.since = p.mark(a)
		w.found = time.Time{}
		return time.Second
	}
	p.logger.InfoContext(ctx, "pause confirmed", "token", a.Token.String(), "checkpoint", saved.Path)
	p.replica.CatchUp(ctx, r.Index)
	return 0
}

// ready reports whether this machine's part of the attempt has saved its work for a request.
func (p *pauser) ready(a *fsm.Attempt, w *pauseWait) bool {
	published, written := p.newer(a, w.since)
	follows := a.Rank(p.replica.ID()) > 0
	hasSaved := published || written
	if (follows && !slices.Contains(a.Pause.Ready, a.Node)) || (!follows && !hasSaved) {
		return false
	}
	if w.found.IsZero() {
		w.found = time.Now()
	}
	saved := p.savedBy(a)
	waited := time.Since(w.found)
	if follows { // most other ranks write nothing, but some write their own shards
		return written || (!saved.Saving && (saved.Written.Before(a.StartedAt) || waited >= shardWait))
	}
	if at := p.progressOf(a); at.Fraction >= 1 || (at.Epochs > 0 && at.Epoch == at.Epochs) {
		if waited < finishWait && (!written || time.Since(saved.Written) < finishWait) {
			return false
		}
	}
	// The next attempt prefers a published checkpoint. A publication alone may be the first file of
	// a larger save.
	return (written && (published || w.since.published == 0)) || waited >= agreeWait
}

func (p *pauser) mark(a *fsm.Attempt) mark {
	return mark{at: time.Now(), published: p.replica.LastPublished(a.Token, a.Experiment)}
}

func (m mark) precedes(s saves.Saved) bool { return s.Written.After(m.at.Add(-stampNoise)) }

// newer reports whether the attempt has published a checkpoint since m, and whether it has written
// one into its directory on this machine.
func (p *pauser) newer(a *fsm.Attempt, m mark) (published, written bool) {
	return p.replica.LastPublished(a.Token, a.Experiment) > m.published, m.precedes(p.savedBy(a))
}

func (p *pauser) savedBy(a *fsm.Attempt) saves.Saved {
	if p.saved == nil {
		return saves.Saved{}
	}
	return p.saved(runs.OfRank(a, a.Rank(p.replica.ID())))
}

func (p *pauser) progressOf(a *fsm.Attempt) printed.Progress {
	if p.progress == nil {
		return printed.Progress{}
	}
	return p.progress()[a.Experiment]
}

// pauseGrace returns the grace period of a pause. Without a snapshot there is none, because a
// SIGTERM handler might start to overwrite the only checkpoint.
func (t *task) pauseGrace() time.Duration {
	if t.protected.Load() {
		return pauseGrace
	}
	return 0
}

// reportRefusal reports that a program which refuses the files of its pause does not resume.
func (p *pauser) reportRefusal(ctx context.Context, token fsm.Token) {
	v := p.replica.View()
	a := v.Attempt(token)
	if a == nil || a.Restored == nil || a.Node != p.replica.ID() {
		return
	}
	if from := v.Attempt(a.Restored.Token); from == nil || from.Class != fsm.ClassPaused {
		return
	}
	verdict := &fsm.ReportResume{Token: token, Node: a.Node, Verdict: fsm.VerdictStartedOver, Evidence: message.New("pause.refused_files")}
	if _, err := p.replica.Propose(ctx, verdict); err != nil && ctx.Err() == nil {
		p.logger.InfoContext(ctx, "failed to report that the program does not resume", "token", token.String(), "error", err)
	}
}
