package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// dispatchPart measures how long a person waits until an idle cluster has started what they submit.
type dispatchPart struct {
	b    *bench
	n    int // submissions in each way
	slow bool
	on   string // where the jobs are to run: any, leader or follower
}

func (b *bench) dispatchCommand() *cobra.Command {
	p := dispatchPart{b: b}
	c := b.part("dispatch", "Measure the time from submission to acknowledgement and to process start, on three idle nodes",
		func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().IntVar(&p.n, "n", 50, "submissions per path (leader, follower, command line)")
	c.Flags().BoolVar(&p.slow, "slow", false, "pause for over 4 s at times, so that connections and caches are cold")
	c.Flags().StringVar(&p.on, "on", onAny, "where jobs run: any (the planner decides), leader or follower")
	lab.RequirePositive(c, "n", &p.n)
	lab.RequireOneOf(c, "on", &p.on, onAny, onLeader, onFollower)
	return c
}

// Where jobs are to run.
const (
	onAny      = "any"
	onLeader   = "leader"
	onFollower = "follower"
)

// way is one way to submit: it returns when the submission is acknowledged.
type way struct {
	name   string
	submit func(context.Context, []string) error
}

func (p dispatchPart) measure(ctx context.Context) error {
	if err := p.calibrate(ctx); err != nil {
		return err
	}
	return p.b.withLab(ctx, 3, nil, func(ctx context.Context, l *lab.Cluster) {
		leads, others := l.Leader(ctx)
		device := map[string]string{onAny: "", onLeader: leads.Name, onFollower: others[len(others)-1].Name}[p.on]
		ways := p.ways(l, device, leads, others[0])
		for _, w := range ways {
			p.b.r.figure(row{Part: "dispatch", Name: w.name + ": to acknowledgement", Unit: "ms"})
			p.b.r.figure(row{Part: "dispatch", Name: w.name + ": to process start", Unit: "ms", Bars: []bar{{Of: "median", Less: 50}}})
		}
		for i := range p.n {
			for k := range ways {
				l.Must(p.one(ctx, fmt.Sprintf("%d-%d", i, k), ways[(i+k)%len(ways)], leads.Name)) // in turns, and none always first
				rest := between(100*time.Millisecond, time.Second)
				if p.slow && (i*len(ways)+k)%10 == 9 {
					rest = between(4*time.Second, 6*time.Second)
				}
				l.Must(backoff.Sleep(ctx, rest))
			}
		}
	})
}

func (p dispatchPart) ways(l *lab.Cluster, device string, leads, follows *lab.Node) []way {
	add := func(c *client.Client) func(context.Context, []string) error {
		return func(ctx context.Context, argv []string) error {
			_, err := c.Add(ctx, api.AddRequest{Command: argv, Device: device})
			return err
		}
	}
	return []way{
		{"API, leader", add(l.Client(leads))},
		{"API, follower", add(l.Client(follows))},
		{"cvlab run on a follower", func(ctx context.Context, argv []string) error {
			args := []string{"run"}
			if device != "" {
				args = append(args, "--device", device)
			}
			c := exec.CommandContext(ctx, p.b.Program, append(append(args, "--"), argv...)...)
			c.Env = append(processes.Environment(), "CVLAB_DATA_DIR="+follows.Dir)
			if out, err := c.CombinedOutput(); err != nil {
				return fmt.Errorf("cvlab run: %w: %s", err, strings.TrimSpace(string(out)))
			}
			return nil
		}},
	}
}

func (p dispatchPart) one(ctx context.Context, name string, w way, leads string) error {
	file := filepath.Join(p.b.Dir, "dispatch-"+name)
	began := time.Now()
	if err := w.submit(ctx, []string{p.b.Self, "stamp", file}); err != nil {
		return fmt.Errorf("submit (%s): %w", w.name, err)
	}
	acknowledged := time.Since(began)
	m, err := waitMark(ctx, file)
	if err != nil {
		return err
	}
	started := time.Duration(m.Start - began.UnixNano())
	where := onFollower
	if m.Node == leads {
		where = onLeader
	}
	p.b.r.add("dispatch", w.name+": to acknowledgement", lab.Millis(acknowledged))
	p.b.r.add("dispatch", w.name+": to process start", lab.Millis(started))
	p.b.r.add("dispatch", "process start, jobs on the "+where, lab.Millis(started))
	p.b.Logf("dispatch %-6s %-24s acknowledged %6.1f ms, process started %6.1f ms, on the %s", name, w.name, lab.Millis(acknowledged), lab.Millis(started), where)
	return nil
}

// waitMark waits for a job's mark. A minute is far more than any dispatch takes that is worth a number.
func waitMark(ctx context.Context, file string) (m mark, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	err = processes.Until(ctx, "a job to write "+filepath.Base(file), func() (ok bool, err error) {
		m, ok, err = readMark(file)
		return ok, err
	})
	return m, err
}

// calibrate measures what the job's own start costs: it is part of every "process start" above, and of every gap.
func (p dispatchPart) calibrate(ctx context.Context) error {
	const name = "(baseline: starting the job without cvlab)"
	p.b.r.figure(row{Part: "dispatch", Name: name, Unit: "ms"})
	for i := range 20 {
		file := filepath.Join(p.b.Dir, fmt.Sprintf("calibrate-%d", i))
		began := time.Now()
		if err := exec.CommandContext(ctx, p.b.Self, "stamp", file).Run(); err != nil {
			return fmt.Errorf("start the job's program: %w", err)
		}
		m, err := waitMark(ctx, file)
		if err != nil {
			return err
		}
		p.b.r.add("dispatch", name, lab.Millis(time.Duration(m.Start-began.UnixNano())))
	}
	return nil
}
