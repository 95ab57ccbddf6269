//go:build !linux

package raftlog

import (
	"errors"
	"os"
)

// Nodes run on Linux. Elsewhere the command line has this package for its errors and its state, and none of this is called.

func measure(string) (usage, error) { return usage{}, errors.ErrUnsupported }

func allocate(*os.File, int64) error { return errors.ErrUnsupported }

func lockShared(*os.File) error { return errors.ErrUnsupported }
