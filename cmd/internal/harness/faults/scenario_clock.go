package faults

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

const (
	clockAhead = 11 * 365 * 24 * time.Hour
	// clockSlack is how far an event's timestamp may differ from the current time.
	clockSlack = 30 * time.Second
	// clockTries is the maximum number of leaders to kill until the machine with the wrong clock
	// leads.
	clockTries = 5
)

func clockScenarios() []scenario {
	on := kind{series: "clock", nodes: 3}
	return []scenario{
		{id: "F71", does: "a clock is 11 years ahead; its machine submits, then leads", figure: "leader kill to next acknowledged submission", on: on, run: wrongClock},
	}
}

// wrongClock runs scenario F71: whatever the machine's role, events get correct timestamps, and no
// token or session expires.
func wrongClock(ctx context.Context, b *bed, _ times) {
	s, err := b.l.Status(ctx, b.l.Nodes[0])
	b.Must(err)
	// When a leader dies, the node with the lowest ID starts the election.
	first := slices.MinFunc(s.Nodes, func(a, b api.ClusterNode) int { return cmp.Compare(a.ID, b.ID) })
	wrong := b.l.Nodes[slices.IndexFunc(b.l.Nodes, func(m *lab.Node) bool { return m.Name == first.Name })]
	right := wrong.Env
	wrong.Env = append(slices.Clone(right), "CVLAB_TEST_CLOCK="+clockAhead.String())
	b.nodes.reboot(ctx, wrong)
	// Create login codes on the machine with the wrong clock and on those with a correct one.
	var codes []string
	for _, by := range b.l.Nodes {
		c := b.l.Client(by)
		for range len(b.l.Nodes) {
			code, err := c.CreateToken(ctx, api.TokenRequest{Kind: fsm.AccessLogin, User: "ana", Role: fsm.Member})
			b.Mustf(err, "create a login code on %s", by.Name)
			codes = append(codes, code.Token)
		}
	}
	b.Mustf(b.rightDates(ctx, wrong, codes[:len(codes)/2]), "while %s follows", wrong.Name)
	b.got.add(b.lead(ctx, wrong))
	b.Mustf(b.rightDates(ctx, wrong, codes[len(codes)/2:]), "while %s leads", wrong.Name)
	wrong.Env = right
	b.nodes.reboot(ctx, wrong)
}

// lead kills leaders until m is the leader, and returns how long a client waited during the last
// failover.
func (b *bed) lead(ctx context.Context, m *lab.Node) (took time.Duration) {
	c := b.l.FailoverClient(m)
	for range clockTries {
		leads, _ := b.l.Leader(ctx)
		if leads == m {
			return took
		}
		b.Must(leads.Kill())
		took = b.clients.TimeToAck(ctx, c)
		now, _ := b.l.Leader(ctx)
		b.l.Restart(leads)
		b.l.WaitHealthy(ctx)
		if now == m {
			return took
		}
	}
	b.Must(fmt.Errorf("%s did not become leader after %d leaders were killed", m.Name, clockTries))
	return 0
}

// rightDates submits and signs in through every node, and checks what each node reports about the
// machine with the wrong clock.
func (b *bed) rightDates(ctx context.Context, wrong *lab.Node, codes []string) error {
	for i, code := range codes {
		if err := b.signIn(ctx, b.l.Nodes[i%len(b.l.Nodes)], code); err != nil {
			return err
		}
	}
	for _, m := range b.l.Nodes {
		c := b.l.Client(m)
		id := b.jobs.SubmitVia(ctx, c, "", 0.1, 0)
		b.jobs.WaitRunning(ctx, id)
		e, err := c.Get(ctx, id)
		if err != nil {
			return fmt.Errorf("request to %s for experiment %d: %w", m.Name, id, err)
		}
		if off := time.Until(e.CreatedAt).Abs(); off > clockSlack {
			return fmt.Errorf("experiment %d, submitted to %s, is dated %v", id, m.Name, e.CreatedAt)
		}
		b.named(ctx, m, wrong)
	}
	return nil
}

// signIn redeems a login code at a node.
func (b *bed) signIn(ctx context.Context, m *lab.Node, code string) error {
	status, _, err := b.l.Request(ctx, m, http.MethodPost, "/login", []byte(`{"code":"`+code+`"}`))
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("status %d", status)
	}
	if err != nil {
		return fmt.Errorf("sign in at %s: %w", m.Name, err)
	}
	return nil
}

// named waits until m reports wrong as the only node with a wrong clock.
func (b *bed) named(ctx context.Context, m, wrong *lab.Node) {
	b.Until(ctx, healLimit, m.Name+" to report the wrong clock", func() bool {
		b.Sleep(ctx, 100*time.Millisecond)
		s, err := b.l.Status(ctx, m)
		return err == nil && !slices.ContainsFunc(s.Nodes, func(n api.ClusterNode) bool {
			return (n.ClockAhead > clockAhead.Seconds()/2) != (n.Name == wrong.Name)
		})
	})
}
