//go:build full

package main

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestAWaitingRunShowsItsCopy(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	args := []string{"--sim-gpus", "1", "--transfer-rate", "1MiB"}
	l := dataLab{privateDisks: newPrivateDisksWith(t, diskOptions{args: args}), large: 128 << 20, patience: time.Minute}
	source := l.machines[0]
	target := l.machines[1]
	other := l.machines[2]
	l.dir = filepath.Join(l.localOf(source), "pets")
	l.create()
	l.mustOn(source, "cvlab dataset add pets pets; cvlab run --dataset pets --device m2 -- true")

	var d api.Detail
	l.eventually(l.patience, "progress in the queue", func() bool {
		d = l.get(other, 1)
		return d.Transfer != nil && d.Transfer.Done > 0
	})
	if x := d.Transfer; d.Status != fsm.Pending || len(x.Nodes) != 1 || x.Nodes[0] != "m2" || x.Total != l.large || x.Left == nil || !strings.HasSuffix(x.What, "/pets") {
		t.Fatalf("the run is %s with the transfer %+v", d.Status, x)
	}
	if out := other.must("queue"); !strings.Contains(out, "/pets to m2") {
		t.Errorf("queue does not show the copy:\n%s", out)
	}
	if out := other.must("why", "1", "--details"); !strings.Contains(out, "/pets to m2 (") || !strings.Contains(out, "% of ") {
		t.Errorf("why does not show its progress:\n%s", out)
	}
	if x, err := other.client().Why(t.Context(), 1); err != nil || x.Transfer == nil || x.Estimate == nil {
		t.Errorf("why returns %+v, %v; want a transfer and a start time", x, err)
	}

	l.mustOn(source, "cvlab run --device m2 -- true")
	l.eventually(l.patience, "a later run to use the GPU", func() bool { return l.get(other, 2).Status == fsm.Completed })

	l.mustOn(source, "cvlab cancel 1")
	l.eventually(l.patience, "the copy to be called off", func() bool { return l.holder(other, target).State == "" })
}
