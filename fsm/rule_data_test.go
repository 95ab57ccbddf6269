package fsm_test

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func (l *lab) wantBlockedByData(id uint64, code string) {
	l.t.Helper()
	if got := l.state.View().BlockedByData(l.experiment(id)); got.Code() != code {
		l.t.Fatalf("experiment %d is stranded by %q, want %q", id, got, code)
	}
}

func updatePets(tree string, intact ...string) *fsm.UpdateDataset {
	return &fsm.UpdateDataset{Dataset: pets, Node: "a", Path: "/data", Tree: datasetTree(tree), Intact: intact}
}

func retryWithPets(id uint64, replaces string) *fsm.Retry {
	return &fsm.Retry{Experiments: []uint64{id}, Datasets: []fsm.DatasetChoice{{Dataset: fsm.DatasetName{Name: "pets"}, Replaces: replaces}}}
}

func TestARunBlockedByDataIsNotPausedAndCanMove(t *testing.T) {
	l := slicingLab(t)
	l.ok(&fsm.AddDataset{Name: "pets", Node: "a", Path: "/data", Tree: datasetTree("v1")})
	s := sweep(2)
	declared(&s)
	s.Inputs = []fsm.Input{l.petsInput()}
	ids := l.ok(&fsm.Submit{Spec: s}).Experiments
	token := l.runOn(ids[0])

	l.ok(updatePets("v2", "v1"))
	l.wantHolders("v1", "a:complete/data")
	l.ok(&fsm.RequestPause{Token: token, Experiment: waiter})
	l.ok(updatePets("v3"))
	l.refuses(&fsm.ConfirmPause{Token: token, Node: "a"}, "state.pause_not_requested")
	l.refuses(retryWithPets(ids[0], ""), "state.cannot_retry")

	l.finish(token, fsm.ClassUserError)
	l.refuses(&fsm.Retry{Experiments: ids[:1]}, "data.version_gone")
	l.ok(retryWithPets(ids[0], ""))
	l.ok(updatePets("v4"))
	l.ok(retryWithPets(ids[0], ""))
	l.wantBlockedByData(ids[0], "")
	l.wantBlockedByData(ids[1], "data.version_gone")
	if got := l.experiment(ids[0]).Data.History; len(got) != 1 || got[0].String() != "up to attempt 1: ana/pets, version 1" {
		t.Errorf("history: %v", got)
	}
	if v := l.state.View(); v.TreeUsers("v1") != 1 || v.TreeUsers("v3") != 0 || v.TreeUsers("v4") != 1 {
		t.Error("the uses of the trees did not follow")
	}
	l.runOn(ids[0])
	l.compare(restored(t, snapshot(t, l.state)))
}

func TestUnsharingAppliesToWaitingRuns(t *testing.T) {
	l := treeLab(t)
	l.ok(&fsm.ShareDataset{Dataset: pets, Lab: new(true)})
	id := l.as("bob", withInputs(l.petsInput()), "").Experiments[0]
	l.refuses(&fsm.RemoveDataset{Dataset: pets}, "state.dataset_needed")
	l.ok(&fsm.ShareDataset{Dataset: pets, Private: true})
	l.wantBlockedByData(id, "data.unshared")
	l.refuses(&fsm.Assign{Experiment: id, Node: "a", GPUs: []string{"a-0"}}, "data.unshared")
	l.refuses(retryWithPets(id, ""), "state.dataset_not_found")
	l.ok(&fsm.RemoveDataset{Dataset: pets})
	l.wantHolders("v1", "")
	l.wantBlockedByData(id, "data.removed")
}

func TestANewDatasetReplacesLocalData(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	submit := func(user, dir, at string) uint64 {
		s := sweep(1)
		s.LocalData, s.Places = []string{dir}, map[string]string{dir: at}
		return l.as(user, &fsm.Submit{Spec: s}, "").Experiments[0]
	}
	elsewhere := submit("ana", "/data2", "images")
	want := map[uint64]string{
		submit("ana", "/data/cats", "data/cats"): "cats=data/cats",
		submit("ana", "/data", ""):               "/data",
		submit("bob", "/data", "/data"):          "/data",
		submit("ana", "/data2", "images"):        "/data2",
		elsewhere:                                "=images",
	}
	l.ok(&fsm.AddDataset{Name: "pets", Node: "a", Path: "/data", Tree: datasetTree("v1")})
	l.refuses(retryWithPets(elsewhere, ""), "data.not_used")
	l.ok(retryWithPets(elsewhere, "/data2"))
	for id, want := range want {
		s := l.state.View().Spec(l.experiment(id))
		got := strings.Join(s.LocalData, " ")
		for _, in := range s.Inputs {
			got += in.Sub + "=" + in.Path
		}
		if got != want {
			t.Errorf("experiment %d reads %q, want %q", id, got, want)
		}
	}
	l.compare(restored(t, snapshot(t, l.state)))
}

func TestTheCopyOfAKitCountsAsAUseOfItsEnvironment(t *testing.T) {
	l, s := treeLab(t), sweep(2)
	s.Command, s.Config = nil, "epochs: 1\n"
	ids := l.ok(&fsm.Submit{Spec: s}).Experiments
	tree := datasetTree("venv")
	tree.Kind, tree.Path = fsm.TreeEnvironment, "/kit/.venv"
	l.ok(&fsm.RegisterTree{Tree: tree, Node: "a"})
	l.ok(&fsm.CopyKit{Batch: ids[0], Code: "c", Tree: "venv"})
	l.ok(&fsm.Cancel{Experiments: ids[:1]})
	if n := l.state.View().TreeUsers("venv"); n != 1 {
		t.Errorf("%d unfinished runs use it, want 1", n)
	}
	l.compare(restored(t, snapshot(t, l.state)))
}
