package node

import (
	"context"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm/message"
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
