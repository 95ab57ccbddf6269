package fsm_test

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

// scanAll reads all directories of a batch as trees named by their path and a suffix, and copies them
// to machine a.
func (l *lab) scanAll(batch uint64, suffix string) {
	l.t.Helper()
	report := &fsm.ReportScan{Batch: batch}
	for _, d := range l.state.View().Batch(batch).Spec.Directories() {
		report.Trees = append(report.Trees, fsm.TreeInfo{ID: d.Path[1:2] + suffix, Kind: fsm.TreeDataset, Owner: "ana", Lineage: d.Path, Path: d.Path})
	}
	l.ok(&fsm.WantScan{Batch: batch})
	report.Seen = l.state.View().Index()
	l.ok(report)
	for _, tree := range report.Trees {
		l.as("a", &fsm.CompleteTree{Tree: tree.ID, Node: "a"}, "")
	}
}

// findUnlisted starts an attempt, which completes after it has read a stale directory.
func (l *lab) findUnlisted(id uint64, path string) {
	l.t.Helper()
	token := l.runOn(id)
	l.as("a", &fsm.ReportUnlisted{Token: token, Node: "a", Directories: []fsm.Directory{{Path: path}}, Discard: true}, "")
	l.finish(token, fsm.ClassCompleted)
}

func TestUnlistedDataJoinsTheCopiesOfABatch(t *testing.T) {
	l := treeLab(t)
	ids := l.ok(fromTerminal(2)).Experiments
	treesOf := func(id uint64) (trees []string) {
		l.finish(l.runOn(id), fsm.ClassUserError)
		for _, in := range l.experiment(id).Copies.Inputs {
			trees = append(trees, in.Tree)
		}
		return trees
	}
	l.scanAll(ids[0], "1")
	l.findUnlisted(ids[0], "/voc/a")
	wantEqual(t, "the status", l.experiment(ids[0]).Status, fsm.Pending)
	l.refuses(&fsm.Assign{Experiment: ids[0], Node: "a", GPUs: []string{"a-0"}}, "terminal.scanning")

	l.scanAll(ids[0], "2")
	l.findUnlisted(ids[0], "/voc")
	l.scanAll(ids[0], "3")
	wantEqual(t, "the trees of the run that had started", treesOf(ids[0]), []string{"d1", "v3"})
	wantEqual(t, "the trees of its sibling", treesOf(ids[1]), []string{"d3", "v3"})
	l.compare(restored(t, snapshot(t, l.state)))
}

func TestARunThatKeepsFindingDataFails(t *testing.T) {
	l := treeLab(t)
	id := l.ok(fromTerminal(1)).Experiments[0]
	l.scanAll(id, "")
	for range 12 {
		l.findUnlisted(id, "/data/a")
	}
	wantEqual(t, "the status", l.experiment(id).Status, fsm.Failed)
}
