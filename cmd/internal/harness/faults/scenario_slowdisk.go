package faults

import (
	"context"
	"fmt"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
)

// slowDiskScenarios returns the scenarios in which fsync on one disk is as slow as on a hard disk
// to which a job is writing a 20 GB checkpoint.
func slowDiskScenarios() []scenario {
	faulty := kind{nodes: 3, disks: lab.FaultyDisks}
	return []scenario{
		{id: "F75", does: "each fsync of the leader takes 15 s", figure: "slowest submission", on: faulty, run: func(ctx context.Context, b *bed, _ times) { b.slowSyncs(ctx, true) }},
		{id: "F76", does: "each fsync of a follower takes 15 s", figure: "slowest submission", on: faulty, run: func(ctx context.Context, b *bed, _ times) { b.slowSyncs(ctx, false) }},
	}
}

// slowSyncs runs scenarios F75 and F76: another node leads, no node exits, and the slow node
// remains a member throughout.
func (b *bed) slowSyncs(ctx context.Context, ofLeader bool) {
	b.jobs.StartOnEveryNode(ctx)
	leads, others := b.l.Leader(ctx)
	slow := others[0]
	t := trouble{ask: others[1], length: b.outage(time.Minute), slowest: time.Second}
	if ofLeader {
		slow = leads
		t.changes = 1
		t.slowest = 5 * time.Second
	}
	disk := b.l.Options.Disks.Of(slow)
	t.cut = func() error { disk.Inject(lab.DiskFaults{Slow: 15 * time.Second}); return nil }
	t.heal = func() error { disk.Inject(lab.DiskFaults{}); return nil }
	b.troubled(ctx, t)
	if slow.Exited() {
		b.Must(fmt.Errorf("%s exited because its disk was slow", slow.Name))
	}
	b.wholeAgain(ctx, healLimit)
}
