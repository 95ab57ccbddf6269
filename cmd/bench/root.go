package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/internal/harness/faults"
	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/cmd/internal/harness/workload"
)

// bench is one run of this program.
type bench struct {
	*lab.Harness
	r *report
}

func newRoot(stdout, stderr io.Writer) *cobra.Command {
	b := &bench{&lab.Harness{Stdout: stdout, Stderr: stderr}, newReport()}
	root := &cobra.Command{
		Use:   "bench BENCHMARK",
		Short: "Benchmark cvlab with real node processes on this machine",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 0 {
				return lab.Usagef("unknown benchmark %q: choose from dispatch, refill, failover, submit, jobs, nodes, memory, idle, load, mirror, travel, follow, neighbors, scale, search, faults, sim or all", args[0])
			}
			return nil
		},
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	b.AddFlags(root)
	root.AddCommand(b.dispatchCommand(), b.refillCommand(), b.failoverCommand(), b.submitCommand(), b.jobsCommand(), b.nodesCommand(), b.memoryCommand(), b.idleCommand(), b.loadCommand(), b.mirrorCommand(), b.travelCommand(), b.followCommand(), b.neighborsCommand(), b.scaleCommand(), b.searchCommand(), faults.Command(b.Harness, "faults"), b.simCommand(), b.allCommand())
	return root
}

// part returns the command of one benchmark. It prints the results so far even after an error.
func (b *bench) part(use, short string, measure func(context.Context) error) *cobra.Command {
	return b.Command(use, short, func(ctx context.Context) error {
		err := measure(ctx)
		if len(b.r.finish()) == 0 {
			return err
		}
		b.Logf("")
		err = errors.Join(err, b.r.table(b.Text()))
		if b.JSON {
			err = errors.Join(err, b.r.json(b.Stdout))
		}
		return err
	})
}

// newJobs returns witness jobs for a benchmark that needs long-running experiments.
func (b *bench) newJobs(l *lab.Cluster, name string) *workload.Jobs {
	return workload.NewJobs(workload.NewClients(l, name, rand.New(rand.NewPCG(1, 1))), b.Self)
}

// findPeer gives the path of a program that is measured beside cvlab. Without it, it says what is skipped and gives "".
func (b *bench) findPeer(program, debianPackage string) string {
	path, err := exec.LookPath(program)
	if err != nil {
		b.r.skip("%s is skipped because it is not installed; run apt install %s", program, debianPackage)
		return ""
	}
	return path
}

// withLab gives f a fresh cluster, and ends it afterwards whatever happens.
func (b *bench) withLab(ctx context.Context, nodes int, h *lab.Network, f func(context.Context, *lab.Cluster)) (err error) {
	dir := filepath.Join(b.Dir, "lab"+strconv.FormatInt(b.Clusters.Add(1), 10))
	if err := os.Mkdir(dir, 0o700); err != nil {
		return fmt.Errorf("create the cluster directory: %w", err)
	}
	l, err := lab.Start(ctx, lab.Options{Program: b.Program, Dir: dir, Nodes: nodes, GPUs: b.GPUs, Args: b.NodeArgs, Network: h})
	if err != nil {
		return fmt.Errorf("start %d nodes: %w", nodes, err)
	}
	defer func() {
		if err != nil && ctx.Err() == nil {
			err = errors.Join(err, l.LogTails())
		}
		err = errors.Join(err, l.Close())
	}()
	return l.Try(ctx, func(ctx context.Context) { f(ctx, l) })
}

// allCommand runs every part in its short form.
func (b *bench) allCommand() *cobra.Command {
	return b.part("all", "Run the short forms of the main benchmarks, and print one table", func(ctx context.Context) error {
		for _, f := range []func(context.Context) error{
			dispatchPart{b: b, n: 12, on: onAny}.measure,
			refillPart{b: b, nodes: 3, jobs: 60, length: refillLength}.measure,
			failoverPart{b: b, n: 4}.measure,
			submitPart{b: b, clients: []int{1, 8, 64}, length: shortLength, rounds: 3}.measure,
			jobsPart{b: b, jobs: 1000, rounds: 3}.measure,
			nodesPart{b: b, nodes: []int{3, 10, 25, 50}, length: 2 * idleShort}.measure,
			memoryPart{b: b, jobs: 2000, rounds: 3}.measure,
			idlePart{b: b, nodes: []int{1}, length: idleShort, settle: idleSettle}.measure,
			scalePart{b: b, experiments: scaleShort, imported: scaleRuns, pending: scaleSweep, rounds: 4, short: true}.measure,
		} {
			if err := f(ctx); err != nil {
				return err
			}
		}
		return nil
	})
}
