package faults

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
)

// addressScenarios returns the scenarios in which machines lose or change their addresses, or a
// machine never starts its attempts.
func addressScenarios() []scenario {
	moving, stuck := kind{nodes: 3, net: true, finds: true}, kind{series: "stuck", nodes: 3, disks: lab.FaultyDisks}
	return []scenario{
		{id: "F72", does: "one machine boots without an address, then all do and get new ones", figure: "address assigned to cluster healthy", on: moving, run: lateAddress},
		{id: "F73", does: "the address of a follower changes, then the leader's, then two together", figure: "address change to cluster healthy", on: moving, run: changedAddress},
		{id: "F74", does: "a machine never starts its assigned attempts", figure: "submission to last start on another machine", on: stuck, run: neverStarts},
	}
}

// addressLimit is the time within which the other nodes must find a machine at its new address.
const addressLimit = 15 * time.Second

// lateAddress runs scenario F72.
func lateAddress(ctx context.Context, b *bed, _ times) {
	_, others := b.l.Leader(ctx)
	for _, boot := range [][]*lab.Node{others[:1], b.l.Nodes} {
		for _, m := range boot {
			b.Must(m.Kill())
		}
		for _, m := range boot {
			b.Must(m.DropAddress(ctx))
			b.l.Restart(m)
		}
		b.Sleep(ctx, 3*time.Second)
		// After a power loss the first machine keeps its old address. Otherwise no node could find
		// any other.
		for i, m := range boot {
			b.Must(m.AssignAddress(ctx, len(boot) == 1 || i > 0))
		}
		b.foundAgain(ctx, boot)
	}
	b.within(b.got.worst, addressLimit, "the time to find a machine that got its address late")
}

// changedAddress runs scenario F73.
func changedAddress(ctx context.Context, b *bed, _ times) {
	b.jobs.StartOnEveryNode(ctx)
	leads, others := b.l.Leader(ctx)
	for _, move := range [][]*lab.Node{others[:1], {leads}, others} {
		for _, m := range move {
			b.Must(errors.Join(m.DropAddress(ctx), m.AssignAddress(ctx, true)))
		}
		b.foundAgain(ctx, move)
	}
	b.within(b.got.worst, addressLimit, "the time to find a machine at its new address")
}

// foundAgain waits until all nodes know the new addresses of the moved machines, then checks that
// those machines run jobs.
func (b *bed) foundAgain(ctx context.Context, moved []*lab.Node) {
	began := time.Now()
	b.l.WaitHealthy(ctx)
	for _, m := range b.l.Nodes {
		b.Until(ctx, healLimit, m.Name+" to know the new addresses", func() bool {
			s, err := b.l.Status(ctx, m)
			known := 0
			for _, n := range s.Nodes {
				for _, x := range moved {
					if n.Name == x.Name && n.Mesh == x.Mesh && n.Gossip == x.Gossip && n.HTTP == x.HTTP {
						known++
					}
				}
			}
			return err == nil && known == len(moved)
		})
	}
	b.got.add(time.Since(began))
	for _, m := range moved {
		b.jobs.Start(ctx, m.Name, 0.2, 0)
	}
}

// neverStarts runs scenario F74: a machine's disk hangs only in the directory where attempts are
// prepared. The machine stays reachable, follows the log and has the least loaded GPUs.
func neverStarts(ctx context.Context, b *bed, _ times) {
	_, others := b.l.Leader(ctx)
	disk := b.l.Options.Disks.Of(others[0])
	disk.Inject(lab.DiskFaults{Path: "attempts/", Hang: true})
	defer disk.Inject(lab.DiskFaults{})
	began := time.Now()
	var jobs []uint64
	for range b.l.Options.Nodes * b.l.Options.GPUs {
		jobs = append(jobs, b.jobs.Submit(ctx, "", 0.5, 0))
	}
	b.Until(ctx, 3*time.Minute, "all experiments to run", func() bool {
		b.Sleep(ctx, 200*time.Millisecond)
		h := b.jobs.History()
		return !slices.ContainsFunc(jobs, func(id uint64) bool { return len(h.Attempts(id)) == 0 })
	})
	b.got.add(time.Since(began))
	// Attempts that were blocked on the disk now proceed, and must not run a second time.
	disk.Inject(lab.DiskFaults{})
	b.Sleep(ctx, 2*time.Second)
	b.within(b.got.worst, 75*time.Second, "the time until the stuck attempts ran elsewhere")
}
