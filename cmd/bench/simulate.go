package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/bench/internal/sim"
	"github.com/deveronica/cvlab/cmd/internal/lab"
)

// simPart replays traces through the planner. It starts no nodes.
type simPart struct {
	b        *bench
	lab      sim.Lab
	file     string
	workload sim.Workload
	count    int
	seed     uint64
	variants bool
}

func (b *bench) simCommand() *cobra.Command {
	p := &simPart{b: b}
	c := b.part("sim", "Simulate wait times under the real planner, compared with first come, first served and EASY backfill", nil)
	c.RunE = func(c *cobra.Command, _ []string) error { return p.run(c.Context()) }
	f := c.Flags()
	f.StringVar(&p.file, "trace", "", "CSV file with the columns submit_s,run_s,gpus,user,limit_s (default: generated traces)")
	f.IntVar(&p.lab.Nodes, "nodes", 4, "number of machines")
	f.IntVar(&p.lab.GPUs, "gpus", 8, "GPUs per machine")
	f.BoolVar(&p.variants, "variants", false, "also simulate cvlab with individual mechanisms disabled, and with jobs that provide more or less information")
	f.IntVar(&p.count, "traces", 30, "number of generated traces; their load cycles through 0.7, 0.8 and 0.9")
	f.Uint64Var(&p.seed, "seed", 1, "seed of the first generated trace")
	f.IntVar(&p.workload.Jobs, "jobs", 1500, "jobs per generated trace")
	f.DurationVar(&p.workload.Longest, "longest", 48*time.Hour, "longest run time in a generated trace")
	f.Float64Var(&p.workload.Sweeps, "sweeps", 0.02, "fraction of generated single-GPU submissions that are sweeps")
	return c
}

func (p *simPart) traces() (traces []sim.Trace, err error) {
	switch {
	case p.lab.Nodes < 1 || p.lab.Nodes > 10_000 || p.lab.GPUs < 1 || p.lab.GPUs > 64:
		return nil, lab.Usagef("--nodes %d --gpus %d: specify 1 to 10000 machines with 1 to 64 GPUs", p.lab.Nodes, p.lab.GPUs)
	case p.count < 1 || p.workload.Jobs < 1 || p.workload.Longest < time.Second:
		return nil, lab.Usagef("--traces and --jobs must be at least 1, and --longest at least 1s")
	case p.file == "":
		for i := range p.count {
			p.workload.Load = 0.7 + 0.1*float64(i%3)
			traces = append(traces, p.workload.Generate(p.lab, p.seed+uint64(i)))
		}
		return traces, nil
	}
	file, err := os.Open(p.file)
	if err != nil {
		return nil, lab.Usagef("--trace: %v", err)
	}
	defer file.Close()
	trace, err := sim.ReadTrace(file, p.lab)
	if err != nil {
		return nil, lab.Usagef("%s: %v", p.file, err)
	}
	return []sim.Trace{trace}, nil
}

func (p *simPart) run(ctx context.Context) error {
	traces, err := p.traces()
	if err != nil {
		return err
	}
	policies, lines := sim.Policies(), p.b.Stdout
	if p.variants {
		policies = append(policies, sim.Variants()...)
	}
	rows, err := sim.Play(ctx, traces, p.lab, policies)
	if err != nil {
		return err
	}
	if p.b.JSON {
		lines = p.b.Stderr
		first := map[string]sim.Figures{}
		for _, r := range rows {
			first[r.Policy] = r.Traces[0]
		}
		if err := json.NewEncoder(p.b.Stdout).Encode(map[string]any{"policies": first}); err != nil {
			return fmt.Errorf("print the results: %w", err)
		}
	}
	fmt.Fprintf(lines, "%d × %d jobs on %d × %d GPUs: geometric means, with the ratio to easy in parentheses\n\n", len(traces), len(traces[0]), p.lab.Nodes, p.lab.GPUs)
	if err := sim.Print(lines, rows); err != nil || !p.variants {
		return err
	}
	before, within, after, err := sim.CheckEstimates(ctx, traces[0], p.lab)
	if err == nil {
		fmt.Fprintf(lines, "\nfirst trace, rough limits: %d runs started within the range estimated at submission, %d before it and %d after it\n", within, before, after)
	}
	return err
}
