package node

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/doctor"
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
		n.unable = message.New("plan.node_cannot_end", "problem", message.Of(err))
		n.o.Logger.ErrorContext(ctx, "this machine cannot run experiments", "problem", err)
		return
	}
	n.o.Logger.DebugContext(ctx, "experiments can be stopped and frozen", "how", means)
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
	if !n.unable.IsZero() || n.noAccess.IsZero() {
		return n.unable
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

// watchAccess logs and announces that the machine runs no experiments, whenever the cluster's rule
// for accounts makes access to the data directory matter or stop mattering.
func (n *Node) watchAccess(ctx context.Context) error {
	for logged := false; !n.noAccess.IsZero() && n.unable.IsZero(); {
		changed, why := n.member.State().Changed(), n.cannotRun()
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
