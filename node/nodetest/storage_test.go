//go:build full

package nodetest_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
)

// BenchmarkStorageReport measures GET /api/storage with 100,000 runs. On a single machine, all of
// them are at risk. Their files are not created; BenchmarkOnlyOn in the archive's catalog measures
// what their copies add.
func BenchmarkStorageReport(b *testing.B) {
	for _, machines := range []int{1, 3} {
		l := nodetest.Start(b, machines)
		leader := l.Leader()
		now := time.Now()
		var adding sync.WaitGroup
		for worker := range 200 {
			adding.Go(func() {
				sizes := &fsm.ReportSizes{Node: l.Nodes[worker%machines].ID()}
				for i := range 500 {
					r := leader.Propose(fmt.Sprint("user", worker%20), &fsm.Import{
						Node: sizes.Node, Origin: fmt.Sprint(worker, "/", i), Spec: fsm.Spec{Project: fmt.Sprint("project", worker)}, StartedAt: now, EndedAt: now, Class: fsm.ClassCompleted,
					})
					sizes.Runs = append(sizes.Runs, fsm.RunSize{Token: leader.View().Experiment(r.Experiments[0]).Token, Bytes: 1 << 20})
				}
				leader.Propose(sizes.Node, sizes)
			})
		}
		adding.Wait()
		b.Run(fmt.Sprint(machines, "-machines"), func(b *testing.B) {
			for b.Loop() {
				if s, err := leader.Client().Storage(b.Context(), ""); err != nil || len(s.Machines) != machines || len(s.Users) == 0 || s.Machines[machines-1].Disk == nil {
					b.Fatal(s.Users, err)
				}
			}
		})
		for _, m := range l.Nodes {
			m.Stop()
		}
	}
}
