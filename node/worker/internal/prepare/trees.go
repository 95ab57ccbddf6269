package prepare

import (
	"context"
	"log/slog"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
)

// Trees provides the datasets and environment snapshots that this machine holds.
type Trees interface {
	// Use returns a lease on a tree. An error means that this machine cannot provide it.
	Use(ctx context.Context, tree string) (*trees.Lease, error)
}

// AccountFinder returns the account under which a user's attempts run on this machine, or nil for
// the node's own.
type AccountFinder func(ctx context.Context, user string, as *fsm.RunAs) (*account.Person, error)

// NewAccountFinder returns an AccountFinder for a node whose run directories are in runsDir.
func NewAccountFinder(runsDir string, logger *slog.Logger) AccountFinder {
	a := &accounts{dirs: &Layout{runs: runsDir}, logger: logger}
	return func(ctx context.Context, user string, as *fsm.RunAs) (*account.Person, error) {
		return a.personOf(ctx, Request{Attempt: fsm.Attempt{RunAs: as}, Experiment: fsm.Experiment{User: user}})
	}
}
