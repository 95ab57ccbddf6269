//go:build full

package main

import (
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab/labtest"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// TestAClusterUnderLoadStaysCalm is the load in short: nothing that ran all the time was touched, and everything was counted.
func TestAClusterUnderLoadStaysCalm(t *testing.T) {
	needs.Machine(t)
	b := testBench(t)
	if err := (loadPart{b: b, length: 4 * time.Second}).measure(t.Context()); err != nil {
		t.Fatal(err)
	}
	figures := map[string]int{}
	for _, f := range b.r.finish() {
		figures[f.Name] = f.Summary.N
	}
	if figures["leader changes"] != 1 || figures["submission or cancel"] < 50 || figures["consistent read"] == 0 || figures["resident memory"] != 3 {
		t.Errorf("figures %v", figures)
	}
	if left := labtest.Processes(t, b.Dir); len(left) > 0 {
		t.Errorf("left running: %v", left)
	}
}
