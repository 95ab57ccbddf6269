package node

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// freezeLimit bounds how long a node that ends waits for its supervisors.
const freezeLimit = 10 * time.Second

// freezeUnleased lets nothing execute here any more that no lease would end: this machine is in no cluster now, and the recovered one may
// run the same experiments. What has a lease freezes by itself when that runs out. cvlab join --as-new ends both.
func (n *Node) freezeUnleased() {
	ctx, cancel := context.WithTimeout(context.Background(), freezeLimit)
	defer cancel()
	v := n.member.State().View()
	why := message.New("cluster.frozen_outdated").Encode()
	for _, name := range n.runner.Running() {
		token, err := fsm.ParseToken(name)
		if err != nil {
			continue // a directory that nobody knows; it is set aside at the start
		}
		if a := v.Attempt(token); a != nil && a.Lease > 0 {
			continue
		}
		if err := n.runner.Freeze(ctx, name, why); err != nil {
			n.o.Logger.Error("could not freeze an experiment that has no lease", "attempt", name, "error", err)
		}
	}
}
