package sched_test

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

func TestADirectoryIsReadOnlyForAnotherMachine(t *testing.T) {
	w := holderAndIdle(t, 1)
	s := gpus(1)
	s.Terminal = &fsm.Terminal{Node: "gpu1", Directories: []fsm.Directory{{Path: "/home/ana/data"}}}
	w.submit(s, 1)
	if p := w.plan(); len(p.Assignments) != 1 || p.Assignments[0].Node != "gpu1" || len(p.Scans) > 0 {
		t.Errorf("got %+v, want only an assignment to gpu1", p)
	}
	ids := w.submit(s, 5)
	if p := w.plan(); len(p.Assignments) != 2 || len(p.Scans) != 1 || p.Scans[0].Batch != ids[0] {
		t.Fatalf("got %+v, want two assignments and one scan", p)
	}
	w.do(&fsm.WantScan{Batch: ids[0]})
	if got := sched.Why(w.input(), ids[4]).Sentence.String(); len(w.plan().Scans) > 0 || !strings.Contains(got, "gpu1 to read the data") {
		t.Errorf("the scan is requested again, or the reason is %q", got)
	}
	tree := fsm.TreeInfo{ID: "t", Kind: fsm.TreeDataset, Owner: "ana", Lineage: "/home/ana/data", Path: "/home/ana/data", Bytes: gib}
	w.do(&fsm.ReportScan{Batch: ids[0], Trees: []fsm.TreeInfo{tree}})
	if p := w.plan(); len(p.Assignments) != 2 || len(p.Wanted) != 1 || p.Wanted[0] != (sched.Copy{Tree: "t", Node: "gpu2"}) {
		t.Errorf("got %+v, want two assignments and a copy to gpu2", p)
	}
}

func TestPreviewOfARunThatWaitsWithADirectory(t *testing.T) {
	w := holderAndIdle(t, 1)
	s := gpus(1)
	s.Terminal = &fsm.Terminal{Node: "gpu1", Directories: []fsm.Directory{{Path: "/home/ana/data"}}}
	s.After = w.submit(s, 1)
	if got := sched.Preview(w.input(), "ana", &s, 1).Waiting.String(); !strings.Contains(got, "Waiting for run 1") {
		t.Errorf("got %q, want a wait for the predecessor", got)
	}
}
