package lab

import (
	"testing"

	"github.com/deveronica/cvlab/executor/lib/leaks"
)

func TestMain(m *testing.M) { leaks.VerifyTestMain(m) }
