package archive

import (
	"context"

	"github.com/deveronica/cvlab/cluster/runs"
)

// Protected reports which of a run's saves another machine has. It may be called on any node.
func (a *Archive) Protected(context.Context, runs.Ref) (runs.Protection, error) {
	return runs.Protection{}, nil
}
