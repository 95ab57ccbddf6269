package worker

import (
	"context"
	"io/fs"
	"log/slog"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/checkpoint"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
	"github.com/deveronica/cvlab/node/worker/internal/prepare"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/accounts"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/environment"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// This file exposes the parts of the internal packages that the node and the command line need.

type (
	// JobConfig describes what a machine provides to its jobs.
	JobConfig = prepare.Config
	// Kit specifies how a machine runs cvlab-kit configs.
	Kit = prepare.Kit
)

const (
	// DefaultEnvironment names the Python environment of commands that specify none.
	DefaultEnvironment = environment.DefaultEnvironment
	// RunsDir, PeopleDir and PythonDir are the parts of the data directory that users' runs access.
	RunsDir, PeopleDir, PythonDir = layout.RunsDir, layout.PeopleDir, layout.PythonDir
)

// ModeOfRuns returns the mode for new directories below runs, the parent of all run directories.
func ModeOfRuns(runs string) fs.FileMode { return layout.ModeOfRuns(runs) }

// Login returns the daemon's environment, completed by the login environment of its account.
func Login(ctx context.Context, log *slog.Logger) map[string]string { return accounts.Login(ctx, log) }

// NewAccountFinder returns a function that finds the account under which a user's attempts run
// here.
func NewAccountFinder(runsDir string, log *slog.Logger) accounts.Finder {
	return accounts.NewFinder(runsDir, log)
}

// Announce notifies this machine's daemon that path, below runDir, is a complete checkpoint.
// checkpoints is the job's CVLAB_CKPT_DIR.
func Announce(runDir, checkpoints, path string) error {
	return checkpoint.Announce(runDir, checkpoints, path)
}

// Outgrown returns the reason for killing an attempt that exceeds its share of a GPU's memory.
func Outgrown(used, share uint64) message.Message { return outcome.Outgrown(used, share) }

// TestJob prepares a small job like an attempt, passes it to run, and removes its files. It returns
// the name of the job's account.
func (w *Worker) TestJob(ctx context.Context, run prepare.RunFunc) (string, error) {
	return w.preparer.TestJob(ctx, run)
}

// TestGPU is like TestJob for a command that is assigned a GPU, and also returns its output.
func (w *Worker) TestGPU(ctx context.Context, run prepare.RunFunc, uuid string, argv []string) (string, []byte, error) {
	return w.preparer.TestGPU(ctx, run, uuid, argv)
}

// Locate returns where a run would find the environment of a spec, or else its program.
func (w *Worker) Locate(ctx context.Context, person *account.Person, s *fsm.Spec) (string, error) {
	return w.preparer.Locate(ctx, person, s)
}

// PrepareView builds what a run of user, which may be nil, needs in order to see a tree.
func (w *Worker) PrepareView(ctx context.Context, user *account.Account, lease *trees.Lease) error {
	return w.preparer.PrepareView(ctx, user, lease)
}
