// Package lab runs clusters of real cvlab processes on this machine, for cmd/bench and
// cmd/faulttest. It provides the nodes, their network and disks, and the flags that both commands
// share.
package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/rmtree"
)

// Harness is one invocation of a command: its common flags, the cvlab binary under test, and the
// directory that holds all clusters.
type Harness struct {
	JSON      bool
	Keep      bool // do not remove Dir
	GPUs      int  // simulated, on each node
	NodeArgs  []string
	Program   string // the cvlab binary under test
	parentDir string

	Stdout, Stderr io.Writer
	Self           string       // this executable, which jobs run
	Dir            string       // holds every file of this invocation
	Clusters       atomic.Int64 // the number of clusters started so far

	logMu sync.Mutex
}

// AddFlags adds the common flags to c and its subcommands.
func (h *Harness) AddFlags(c *cobra.Command) {
	f := c.PersistentFlags()
	f.BoolVar(&h.JSON, "json", false, "print the results as JSON on standard output, and everything else on standard error")
	f.BoolVar(&h.Keep, "keep", false, "keep data directories and logs, and print their location")
	f.StringVar(&h.parentDir, "dir", "", "parent of the data directories; its disk affects the results (default: the system's temporary directory)")
	f.IntVar(&h.GPUs, "gpus", 2, "simulated GPUs per node")
	f.StringArrayVar(&h.NodeArgs, "node-arg", nil, "extra argument for every node, such as -v (repeatable)")
	f.StringVar(&h.Program, "program", "", "use this cvlab binary instead of building one")
}

// Run creates Dir, builds cvlab, calls f and cleans up.
func (h *Harness) Run(ctx context.Context, f func(context.Context) error) (err error) {
	if h.GPUs < 1 {
		return Usagef("--gpus %d: must be at least 1", h.GPUs)
	}
	if h.Self, err = os.Executable(); err != nil {
		return fmt.Errorf("find this executable: %w", err)
	}
	if h.Dir, err = os.MkdirTemp(h.parentDir, "cvlab-bench-"); err != nil {
		return fmt.Errorf("create a directory: %w", err)
	}
	defer func() { err = errors.Join(err, h.cleanUp()) }()
	if err := h.Build(ctx); err != nil {
		return err
	}
	return f(ctx)
}

// Text returns the writer for human-readable output, which is standard error with --json.
func (h *Harness) Text() io.Writer {
	if h.JSON {
		return h.Stderr
	}
	return h.Stdout
}

// Logf prints one line of progress. It is safe for concurrent use.
func (h *Harness) Logf(format string, args ...any) {
	h.logMu.Lock()
	defer h.logMu.Unlock()
	_, _ = fmt.Fprintf(h.Text(), format+"\n", args...)
}

func (h *Harness) cleanUp() error {
	if h.Keep {
		_, _ = fmt.Fprintln(h.Stderr, "kept:", h.Dir)
		return nil
	}
	if err := rmtree.Remove(h.Dir); err != nil {
		return fmt.Errorf("clean up: %w", err)
	}
	return nil
}

// Build builds cvlab, unless a binary was specified.
func (h *Harness) Build(ctx context.Context) error {
	if h.Program != "" {
		path, err := exec.LookPath(h.Program)
		if err == nil {
			h.Program, err = filepath.Abs(path)
		}
		if err != nil {
			return Usagef("--program %s: %v", h.Program, err)
		}
		return nil
	}
	h.Program = filepath.Join(h.Dir, "cvlab")
	c := exec.CommandContext(ctx, "go", "build", "-ldflags=-w", "-o", h.Program, "github.com/deveronica/cvlab/cmd/cvlab")
	c.Stdout, c.Stderr = h.Stderr, h.Stderr
	if err := c.Run(); err != nil {
		return fmt.Errorf("build cvlab: %w", err)
	}
	return dropFromCache(h.Program)
}

// dropFromCache evicts a binary from the page cache so that it is read from disk, as after a boot.
// The kernel caches a newly written file in chunks of up to 2 MiB, and counts each chunk that a
// process touches toward its resident memory.
func dropFromCache(program string) error {
	f, err := os.Open(program)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
}
