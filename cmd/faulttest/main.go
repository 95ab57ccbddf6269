// Command faulttest injects faults into clusters of real cvlab nodes on this machine, and checks
// that all guarantees hold. Scenarios that break networks or disks require root.
//
//	go run ./cmd/faulttest                           every scenario once
//	go run ./cmd/faulttest --only F01,F35            some scenarios
//	go run ./cmd/faulttest --minutes 30 --untimed    the long forms, repeatedly
//
// DESIGN.md in this directory describes the faults and the checks.
package main

import (
	"os"

	"github.com/deveronica/cvlab/cmd/internal/harness/faults"
	"github.com/deveronica/cvlab/cmd/internal/harness/history"
	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

func main() {
	if powerloss.Serve() {
		return
	}
	args := os.Args[1:]
	if len(args) > 0 && args[0] == "witness" {
		os.Exit(history.Witness(args[1:], os.Stdout, os.Stderr))
	}
	h := &lab.Harness{Stdout: os.Stdout, Stderr: os.Stderr}
	root := faults.Command(h, "faulttest")
	h.AddFlags(root)
	os.Exit(lab.Execute(root, args, os.Stdout, os.Stderr))
}
