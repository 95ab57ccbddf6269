package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/cmd/internal/harness/workload"
	"github.com/deveronica/cvlab/ui/api"
)

// refusedWithin bounds how long a join may try that cannot succeed: the joiner's own limit is 15 s.
const refusedWithin = 25 * time.Second

// wipeAtWorst is F54 at the worst moment: what was acknowledged is on the leader and on the voter
// that is wiped, and the leader dies before the wiped one is back. The third is alone with less
// than was acknowledged: it must not lead, the wiped one must not help it to, and when the leader
// is back nothing is lost.
func wipeAtWorst(ctx context.Context, b *bed, _ times) {
	leads, others := b.l.Leader(ctx)
	wiped, behind := others[0], others[1]
	old := b.nodes.idOf(ctx, leads, wiped)
	b.Must(behind.Kill())
	b.clients.Submit(ctx, b.l.FailoverClient(leads), workload.Held())
	b.l.Invite(ctx, wiped, leads) // which the third does not know either
	b.Must(errors.Join(wiped.Kill(), leads.Kill()))
	b.nodes.wipe(wiped)
	b.l.Restart(behind)
	b.refusedJoin(ctx, wiped, behind)
	began := time.Now()
	b.l.Restart(leads)
	b.Must(b.l.WaitForLeader(ctx, leads))
	b.l.Launch(wiped, "join", behind.Mesh, "--token-file", wiped.Dir+".token")
	b.forgotten(ctx, leads, wiped, old)
	b.got.add(time.Since(began))
	b.l.WaitHealthy(ctx)
}

// refusedJoin lets a wiped node join through one that is alone, and wants a sentence that says why
// it cannot, while the other one leads nobody.
func (b *bed) refusedJoin(ctx context.Context, wiped, alone *lab.Node) {
	b.Until(ctx, refusedWithin, alone.Name+" to respond", func() bool {
		_, err := b.l.Status(ctx, alone)
		return err == nil
	})
	before, err := os.ReadFile(wiped.LogFile())
	b.Must(err)
	b.l.Launch(wiped, "join", alone.Mesh, "--token-file", wiped.Dir+".token")
	b.Until(ctx, refusedWithin, wiped.Name+" to give up", func() bool {
		s, err := b.l.Status(ctx, alone)
		if err == nil && s.Leader != nil && s.Leader.ID == s.Answered.ID {
			b.Must(fmt.Errorf("%s became leader with the vote of wiped node %s", alone.Name, wiped.Name))
		}
		return wiped.Exited()
	})
	text, err := os.ReadFile(wiped.LogFile())
	b.Must(err)
	if said := string(text[len(before):]); !strings.Contains(said, "no leader") {
		b.Must(fmt.Errorf("%s did not report that there is no leader; its log is: %s", wiped.Name, said))
	}
}

// forgotten waits until a wiped node's new self votes under its plain name and the old self is no
// member any more.
func (b *bed) forgotten(ctx context.Context, ask, m *lab.Node, old string) {
	b.Until(ctx, healLimit, m.Name+" to replace its old identity", func() bool {
		b.l.RequireRunning(m)
		s, err := b.l.Status(ctx, ask)
		return err == nil && !slices.ContainsFunc(s.Nodes, func(n api.ClusterNode) bool { return n.ID == old }) &&
			slices.ContainsFunc(s.Nodes, func(n api.ClusterNode) bool { return n.HTTP == m.HTTP && n.Name == m.Name && n.Role != "learner" })
	})
}
