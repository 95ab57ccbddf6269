package fsm_test

import (
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// fromTerminal returns a sweep that reads /data of machine b.
func fromTerminal(runs int, after ...uint64) *fsm.Submit {
	s := sweep(runs)
	s.After = after
	s.Terminal = &fsm.Terminal{Node: "b", Directories: []fsm.Directory{{Path: "/data"}}}
	return &fsm.Submit{Spec: s}
}

// scanAndCopy reads a batch's directory as a tree, and copies that to machine a.
func (l *lab) scanAndCopy(batch uint64, tree string) {
	l.t.Helper()
	info := fsm.TreeInfo{ID: tree, Kind: fsm.TreeDataset, Owner: "ana", Lineage: "/data", Path: "/data"}
	l.ok(&fsm.WantScan{Batch: batch})
	l.ok(&fsm.ReportScan{Batch: batch, Seen: l.state.View().Index(), Trees: []fsm.TreeInfo{info}})
	l.as("a", &fsm.CompleteTree{Tree: tree, Node: "a"}, "")
}

func TestAttemptsKeepTheCopiesThatTheRunBeganWith(t *testing.T) {
	l := treeLab(t)
	ids := l.ok(fromTerminal(2)).Experiments
	treeOf := func(id uint64) string { return l.state.View().Spec(l.experiment(id)).Inputs[0].Tree }
	l.refuses(&fsm.Assign{Experiment: ids[0], Node: "a", GPUs: []string{"a-0"}}, "terminal.scanning")

	l.scanAndCopy(ids[0], "old")
	l.finish(l.runOn(ids[0]), fsm.ClassPreempted)
	l.ok(&fsm.Withdraw{Token: l.ok(&fsm.Assign{Experiment: ids[1], Node: "a", GPUs: []string{"a-0"}}).Token})
	l.scanAndCopy(ids[0], "new")
	l.finish(l.runOn(ids[1]), fsm.ClassUserError)
	wantEqual(t, "the trees", []string{treeOf(ids[0]), treeOf(ids[1])}, []string{"old", "new"})
	wantEqual(t, "the users of the old tree", l.state.View().TreeUsers("old"), 1)
	l.compare(restored(t, snapshot(t, l.state)))

	l.ok(&fsm.Cancel{Experiments: ids[:1]})
	l.now = l.now.Add(48 * time.Hour)
	l.ok(&fsm.CollectTrees{})
	l.wantHolders("old", "gone")
	l.wantHolders("new", "a:complete b:complete/data")
	l.ok(&fsm.Retry{Experiments: ids[:1]})
	wantEqual(t, "the copies of a retry whose data is gone", l.experiment(ids[0]).Copies, nil)
}

func TestSuccessorsWaitUntilFilesArePutBack(t *testing.T) {
	l := treeLab(t)
	first := l.ok(fromTerminal(1)).Experiments[0]
	unrelated := l.ok(fromTerminal(1)).Experiments[0]
	next := l.ok(fromTerminal(1, first)).Experiments[0]
	l.scanAndCopy(first, "t")
	l.ok(&fsm.Finish{Token: l.runOn(first), Node: "a", Class: fsm.ClassCompleted, Written: []fsm.Written{{Tree: "t", Files: 1}}})
	l.now = l.now.Add(time.Second)
	later := l.ok(fromTerminal(1)).Experiments[0]
	awaited := func() (found []uint64) {
		for _, id := range []uint64{unrelated, next, later} {
			found = append(found, l.state.View().AwaitedPutBack(l.state.View().Batch(id)))
		}
		return found
	}
	wantEqual(t, "the awaited runs", awaited(), []uint64{0, first, first})
	l.compare(restored(t, snapshot(t, l.state)))
	l.ok(&fsm.ReportPutBack{Experiment: first, Delayed: true})
	wantEqual(t, "the awaited runs during an outage", awaited(), []uint64{0, first, 0})

	l.ok(&fsm.ReportPutBack{Experiment: first, Changed: true, Reason: message.New("terminal.removed")})
	v := l.state.View()
	wantEqual(t, "the awaited runs afterwards", awaited(), []uint64{0, 0, 0})
	wantEqual(t, "the last change", v.Batch(unrelated).Scan.Changed, v.Index())
	wantEqual(t, "the machines in place", []string{v.InPlaceOn(&v.Batch(next).Spec), v.InPlaceOn(&v.Batch(later).Spec)}, []string{"", "b"})
}
