//go:build !linux

package mlflowdb

import (
	"context"
	"errors"

	"github.com/deveronica/cvlab/cluster/runs/metrics/internal/mlflow"
)

// Read always fails. Only nodes read metrics, and they run on Linux, so builds for other systems
// leave SQLite out.
func Read(context.Context, mlflow.Opener, string, func(mlflow.Tables) error) (busy bool, err error) {
	return false, errors.ErrUnsupported
}
