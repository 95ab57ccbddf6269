package node

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// freezeLimit bounds how long a stopping node waits for its supervisors.
const freezeLimit = 10 * time.Second

// freezeUnleased freezes the local attempts that have no lease. This machine no longer belongs to a
// cluster, and the recovered cluster may run the same experiments. Attempts with a lease freeze on
// their own when it expires. cvlab join --as-new terminates both kinds.
func (n *Node) freezeUnleased() {
	ctx, cancel := context.WithTimeout(context.Background(), freezeLimit)
	defer cancel()
	v := n.member.State().View()
	why := message.New("cluster.frozen_outdated").Encode()
	for _, name := range n.runner.Running() {
		token, err := fsm.ParseToken(name)
		if err != nil {
			continue // unknown directory; quarantined at startup
		}
		if a := v.Attempt(token); a != nil && a.Lease > 0 {
			continue
		}
		if err := n.runner.Freeze(ctx, name, why); err != nil {
			n.o.Logger.Error("could not freeze an experiment that has no lease", "attempt", name, "error", err)
		}
	}
}
