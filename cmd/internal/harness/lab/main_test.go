//go:build full

package lab

import (
	"os"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/leaks"
)

func TestMain(m *testing.M) { os.Exit(leaks.Verify(m.Run())) }
