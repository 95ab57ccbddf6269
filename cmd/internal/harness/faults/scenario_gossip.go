package faults

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
)

// shortForget is how long gossip keeps a dead member in clusters of the forgetful kind; usually it is a minute.
const shortForget = 4 * time.Second

func gossipScenarios() []scenario {
	on := kind{nodes: 5, net: true, forgetful: true}
	return []scenario{
		{id: "F28", does: "5 nodes partitioned 3/2 until gossip has forgotten the other side", figure: "partition end to cluster healthy", on: on, run: forgotten},
	}
}

// forgotten is F28. Nobody is restarted: the two sides must find each other by themselves.
func forgotten(ctx context.Context, b *bed, _ times) {
	b.jobs.StartOnEveryNode(ctx)
	b.Must(lab.Partition(ctx, b.l.Nodes[:2], b.l.Nodes[2:]))
	// A member is declared dead some seconds after it fell silent.
	b.Sleep(ctx, 3*shortForget+10*time.Second)
	began := time.Now()
	b.Must(b.l.HealNetwork(ctx))
	b.wholeAgain(ctx, 15*time.Second)
	b.got.add(time.Since(began))
}
