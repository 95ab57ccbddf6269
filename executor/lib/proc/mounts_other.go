//go:build !linux

package proc

import "errors"

// Mounts fails, because only Linux has the table.
func (Dir) Mounts() ([]Mount, error) { return nil, errors.ErrUnsupported }
