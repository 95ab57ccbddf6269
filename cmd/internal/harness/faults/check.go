package faults

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/history"
	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/cmd/internal/harness/workload"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// checker verifies the guarantees G1 to G8 against what the clients and jobs have observed.
type checker struct {
	l       *lab.Cluster
	clients *workload.Clients
	jobs    *workload.Jobs
	id      string // of the scenario
	line    func(format string, args ...any)
	slack   time.Duration // as in bed
	// requeues is set if the faults may end running attempts. Attempts then only must not overlap.
	requeues bool
	before   holdings // of the nodes, before the first fault
}

// steady is G8: within 30 s all nodes are whole and ready, and then leader and term stay for 3 s.
func (ck *checker) steady(ctx context.Context) {
	var term uint64
	since := time.Now()
	ck.l.Until(ctx, healLimit+steadyFor, "G8: one leader, all ready, and a steady term", func() bool {
		s, err := ck.l.Status(ctx, ck.l.Nodes[0])
		well := err == nil && ck.l.Healthy(ctx)
		for _, m := range ck.l.Nodes {
			ck.l.RequireRunning(m)
			well = well && ck.l.Ready(ctx, m)
		}
		if !well || s.Term != term {
			term = s.Term
			since = time.Now()
			return false
		}
		ck.l.Sleep(ctx, 100*time.Millisecond)
		return time.Since(since) >= steadyFor
	})
}

// checkAll ends the witnesses and makes all checks.
func (ck *checker) checkAll(ctx context.Context) {
	ck.steady(ctx)
	ck.jobs.StopAll(ctx)
	ck.l.WaitHealthy(ctx)
	h := ck.jobs.History()
	diagram := filepath.Join(ck.l.Options.Dir, "linear-"+ck.id+".html")
	all := []error{h.CheckAttempts(), ck.clients.Ops.Check(diagram), ck.sameState(ctx), ck.noBrokenRule(), ck.noLeak(ctx)}
	for _, m := range ck.l.Nodes {
		listed, err := ck.list(ctx, m)
		all = append(all, err, history.CheckKeys(m.Name, ck.clients.Acknowledged(), listed))
	}
	for _, id := range ck.jobs.Tracked() {
		all = append(all, ck.checkJob(ctx, h, id))
	}
	ck.l.Must(errors.Join(all...))
}

// checkJob checks one witness: the attempt recorded last ran last, and no other ran unless faults
// may end attempts or it was excused. It also checks G3, and G4 on a node that did not run it.
func (ck *checker) checkJob(ctx context.Context, h history.History, id uint64) error {
	d, err := ck.l.Detail(ctx, ck.l.Nodes[0], id)
	if err != nil {
		return err
	}
	ran := h.Attempts(id)
	if ck.requeues && len(ran) > 0 {
		ran = ran[len(ran)-1:]
	}
	if len(ran) == 2 && excused(h, d, ran[0]) {
		ck.line("  experiment %d was requeued because its machine looked faulty:%s", id, lab.DescribeAttempts(d))
		ran = ran[1:]
	} else if d.Attempt != 1 && !ck.requeues && len(ran) == 1 {
		ck.line("  experiment %d ran once, but as attempt %d:%s", id, d.Attempt, lab.DescribeAttempts(d))
	}
	if !slices.Equal(ran, []int{d.Attempt}) {
		return fmt.Errorf("experiment %d: attempts %v ran, which does not match the recorded attempts:%s", id, h.Attempts(id), lab.DescribeAttempts(d))
	}
	for _, m := range ck.l.Nodes {
		if m.Name == d.Node && len(ck.l.Nodes) > 1 {
			continue
		}
		output, err := ck.output(ctx, ck.l.ClientNoRetry(m), id)
		return errors.Join(err, h.CheckExit(id, d.Attempt, d.ExitCode), h.CheckOutput(id, d.Attempt, output))
	}
	return nil
}

// excused reports whether an attempt may have been repeated by fsm.Excuse: it failed by itself, and
// its exit code is recorded. When the first failing witnesses all happen to run on one machine, the
// scheduler suspects that machine and requeues each of them once.
func excused(h history.History, d api.Detail, attempt int) bool {
	return slices.ContainsFunc(d.Attempts, func(a api.Attempt) bool {
		return a.Number == attempt && a.Class == fsm.ClassUserError && h.CheckExit(d.ID, attempt, a.ExitCode) == nil
	})
}

func (ck *checker) output(ctx context.Context, c *client.Client, id uint64) (string, error) {
	r, err := c.Logs(ctx, id, client.LogOptions{})
	if err != nil {
		return "", fmt.Errorf("read the output of experiment %d: %w", id, err)
	}
	defer r.Close()
	text, err := io.ReadAll(r)
	if err != nil {
		return "", fmt.Errorf("read the output of experiment %d: %w", id, err)
	}
	return string(text), nil
}

// list gives all experiments as one node knows them.
func (ck *checker) list(ctx context.Context, m *lab.Node) ([]history.Listed, error) {
	c := ck.l.ClientNoRetry(m)
	var all []history.Listed
	q := api.QueueQuery{Sort: "id", Limit: 1000}
	for {
		page, err := c.Queue(ctx, q)
		if err != nil {
			return nil, fmt.Errorf("list the experiments on %s: %w", m.Name, err)
		}
		for _, e := range page.Experiments {
			all = append(all, history.Listed{ID: e.ID, Name: e.Name})
		}
		if page.Next == "" {
			return all, nil
		}
		q.Cursor = page.Next
	}
}

// sameEverywhere compares the nodes' lists of experiments when nobody writes.
func (ck *checker) sameEverywhere(ctx context.Context) {
	var first []history.Listed
	for i, m := range ck.l.Nodes {
		listed, err := ck.list(ctx, m)
		ck.l.Must(err)
		if i == 0 {
			first = listed
		} else if !slices.Equal(first, listed) {
			ck.l.Must(fmt.Errorf("%s lists %d experiments, which differ from the %d on %s", m.Name, len(listed), len(first), ck.l.Nodes[0].Name))
		}
	}
}
