// Command bench measures cvlab from the outside. It builds the binary once, starts real node
// processes with empty data directories on this machine, and times its requests to them.
//
//	go run ./cmd/bench dispatch     submission to process start, on an idle cluster
//	go run ./cmd/bench refill       the gap between two jobs on the same GPU
//	go run ./cmd/bench failover     leader failure to the next acknowledged submission
//	go run ./cmd/bench submit       submissions per second, compared with etcd and bare raft
//	go run ./cmd/bench jobs         no-op jobs per second, and the CPU time of each
//	go run ./cmd/bench nodes        clusters of 3 to 50 nodes: join time, idle cost, a sweep
//	go run ./cmd/bench memory       memory per finished experiment
//	go run ./cmd/bench idle         memory and CPU of an idle node
//	go run ./cmd/bench load         stability and latency under sustained load
//	go run ./cmd/bench mirror       copying a checkpoint to another node, compared with rsync
//	go run ./cmd/bench travel       copying datasets and environments, compared with rsync and conda-pack
//	go run ./cmd/bench follow       log streaming latency; a job that prints 100 MB/s
//	go run ./cmd/bench neighbors    a training beside 32 busy processes; the cost of monitoring
//	go run ./cmd/bench scale        100,000 finished and 10,000 pending experiments
//	go run ./cmd/bench search       accuracy and GPU time of a search, compared with a grid
//	go run ./cmd/bench all          the short forms of the main benchmarks
//	go run ./cmd/bench sim          wait times under the real planner, in virtual time
//	go run ./cmd/bench faults       the same as go run ./cmd/faulttest
//
// Benchmarks run one at a time. Each repetition prints a line, and a final table shows min, median,
// p99 and max. DESIGN.md in this directory defines each measurement.
package main

import (
	"io"
	"os"

	"github.com/deveronica/cvlab/cmd/internal/harness/history"
	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

func main() {
	if powerloss.Serve() {
		return
	}
	os.Exit(run(os.Args[1:], os.Stdout, os.Stderr))
}

func run(args []string, stdout, stderr io.Writer) int {
	// Jobs run this same program; it comes before everything else because its start is part of what is measured.
	if len(args) > 0 && args[0] == "stamp" {
		return stamp(args[1:], stderr)
	}
	if len(args) > 0 && args[0] == "pour" {
		return pour(args[1:], stdout, stderr)
	}
	if len(args) > 0 && args[0] == "train" {
		return train(args[1:], stdout, stderr)
	}
	if len(args) > 0 && args[0] == "witness" {
		return history.Witness(args[1:], stdout, stderr)
	}
	if len(args) > 0 && args[0] == "bare-raft" {
		return bareRaftServer(args[1:], stderr)
	}
	return lab.Execute(newRoot(stdout, stderr), args, stdout, stderr)
}
