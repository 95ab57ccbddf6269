//go:build !linux

package mlflow

import (
	"context"
	"errors"
)

// Only nodes read metrics, and they run on Linux. Builds for other systems leave SQLite out.

type cursor struct{}

func (*Reader) readDatabase(context.Context, Opener, *Store, bool) error {
	return errors.ErrUnsupported
}
