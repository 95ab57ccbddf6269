package node

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/doctor"
)

// retryTrialAfter is the first pause before a failed self-test is repeated. A busy machine can miss
// its time limits. The pause doubles up to retryTrialAtMost.
const (
	retryTrialAfter  = 5 * time.Second
	retryTrialAtMost = 10 * time.Minute
)

// tryProcesses checks whether experiments can be started, stopped and frozen on this machine. If
// not, an attempt could keep running after its end was reported, alongside the next attempt, so the
// machine accepts no experiments and reports why.
func (n *Node) tryProcesses(ctx context.Context, program []string) {
	if n.o.NoExec {
		return
	}
	means, err := supervisor.Try(ctx, program)
	if err != nil {
		n.unable.Store(new(message.New("plan.node_cannot_end", "problem", message.Of(err))))
		n.o.Logger.ErrorContext(ctx, "this machine cannot run experiments", "problem", err)
		return
	}
	n.unable.Store(nil)
	n.o.Logger.DebugContext(ctx, "experiments can be stopped and frozen", "how", means)
}

// repeatTrial repeats a failed self-test until it passes or ctx is done.
func (n *Node) repeatTrial(ctx context.Context, program []string, pause time.Duration) {
	for ; n.unable.Load() != nil && backoff.Sleep(ctx, pause) == nil; pause = min(2*pause, retryTrialAtMost) {
		n.tryProcesses(ctx, program)
	}
}

// tryAccess checks whether experiments under users' accounts can reach the data directory.
func (n *Node) tryAccess() {
	if !n.o.NoExec {
		n.noAccess = message.Of(doctor.CheckAccess(n.o.DataDir))
	}
}

// cannotRun returns why this machine runs no experiments, or the zero message if it does or if its
// settings are the cause. Access to the data directory matters only under the rule that experiments
// run as their users, which can change at any time.
func (n *Node) cannotRun() message.Message {
	if unable := n.unable.Load(); unable != nil {
		return *unable
	}
	if n.noAccess.IsZero() {
		return n.noAccess
	}
	n.memberMu.Lock()
	member := n.member
	n.memberMu.Unlock()
	rule := n.o.Accounts
	if member != nil && member.State().View().Node(member.ID()) != nil {
		rule = member.State().View().Accounts().Rule
	}
	if rule != fsm.AccountOfPerson {
		return message.Message{}
	}
	return n.noAccess
}

// watchAccess announces whether the machine runs experiments: once it passes a self-test that it
// had failed, and whenever the cluster's rule for accounts makes access to the data directory
// matter or stop mattering.
func (n *Node) watchAccess(ctx context.Context) error {
	hadFailed := n.unable.Load() != nil
	n.repeatTrial(ctx, n.runner.Supervisor(), retryTrialAfter)
	for logged := false; hadFailed || !n.noAccess.IsZero(); {
		changed := n.member.State().Changed()
		why := n.cannotRun()
		if !why.IsZero() && !logged {
			n.o.Logger.ErrorContext(ctx, "this machine cannot run experiments", "problem", why.String())
		}
		logged = !why.IsZero()
		var again <-chan time.Time
		if self := n.member.State().View().Node(n.member.ID()); self != nil && self.NoExec == why.IsZero() {
			if err := n.member.Announce(ctx); err != nil {
				again = time.After(time.Second)
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		case <-again:
		}
	}
	<-ctx.Done()
	return ctx.Err()
}
