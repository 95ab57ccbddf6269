//go:build integration

package stall

import (
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func TestRealWaitsAreMeasured(t *testing.T) {
	testWaitsAreMeasured(t, filepath.Join(needs.Frameworks(t), "bin", "python"))
}
