//go:build !linux

package raftlog

import (
	"errors"
	"os"

	"github.com/deveronica/cvlab/executor/lib/diskbudget"
)

// Nodes run only on Linux. On other platforms the CLI imports this package for its errors and state
// types, and never calls these functions.

func measure(diskbudget.Meter, string) (usage, error) { return usage{}, errors.ErrUnsupported }

func allocate(*os.File, int64) error { return errors.ErrUnsupported }

func lockShared(*os.File) error { return errors.ErrUnsupported }

func preallocate(string, int64) error { return errors.ErrUnsupported }
