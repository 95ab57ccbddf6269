package fsm_test

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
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
		s.LocalData = []string{dir}
		s.Places = map[string]string{dir: at}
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
	l := treeLab(t)
	s := sweep(2)
	s.Command = nil
	s.Config = "epochs: 1\n"
	ids := l.ok(&fsm.Submit{Spec: s}).Experiments
	tree := datasetTree("venv")
	tree.Kind = fsm.TreeEnvironment
	tree.Path = "/kit/.venv"
	l.ok(&fsm.RegisterTree{Tree: tree, Node: "a"})
	l.ok(&fsm.CopyKit{Batch: ids[0], Code: "c", Tree: "venv"})
	l.ok(&fsm.Cancel{Experiments: ids[:1]})
	if n := l.state.View().TreeUsers("venv"); n != 1 {
		t.Errorf("%d unfinished runs use it, want 1", n)
	}
	l.compare(restored(t, snapshot(t, l.state)))
}

func TestARetryAddsTheDatasetOfAMissingPath(t *testing.T) {
	l := foundedAs(t, fsm.Version18)
	l.ok(&fsm.AddDataset{Name: "pets", Node: "a", Path: "/data", Tree: datasetTree("v1")})
	id := l.fail(withInputs())
	l.refuses(retryWithPets(id, "/data"), "data.not_used")
	l.ok(&fsm.Raise{Version: fsm.Version19})
	for reported, want := range map[string]string{"/data/1.png": "/data/1.png", "data/1.png": ""} {
		token := l.runOn(l.submit(1)[0])
		l.ok(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassUserError, Missing: reported})
		wantEqual(t, "missing path", l.state.View().Attempt(token).Missing, want)
	}
	unrequested := func() bool { return l.state.View().Unrequested(l.experiment(id), "/data/1.png") != nil }
	wantEqual(t, "unrequested before", unrequested(), true)
	l.refuses(retryWithPets(id, ""), "data.not_used")
	l.ok(retryWithPets(id, "/data"))
	v := l.state.View()
	wantEqual(t, "inputs", v.Spec(l.experiment(id)).Inputs, []fsm.Input{v.Dataset(pets).Input("/data")})
	wantEqual(t, "users of the tree", v.TreeUsers("v1"), 1)
	wantEqual(t, "unrequested after", unrequested(), false)
	l.compare(restored(t, snapshot(t, l.state)))
}

func TestSyncingLastsUntilTheCopyOrAFinalReport(t *testing.T) {
	l := treeLab(t)
	full := message.Plain("the disk is full")
	local := &fsm.WantTree{Tree: "v1", Nodes: []string{"b"}, Local: true}
	for i, step := range []struct {
		command fsm.Command
		syncing bool
		reason  message.Message
	}{
		{command: &fsm.WantTree{Tree: "v1", Nodes: []string{"b"}}},
		{command: local, syncing: true},
		{command: &fsm.CompleteTree{Tree: "v1", Node: "b", Original: "/data"}, syncing: true},
		{command: &fsm.CompleteTree{Tree: "v1", Node: "b", Original: "/data", Final: true, Reason: full}, reason: full},
		{command: local, syncing: true, reason: full},
		{command: &fsm.CompleteTree{Tree: "v1", Node: "b"}},
		{command: local}, // it has a copy already
	} {
		l.as("b", step.command, "")
		if h := l.state.View().Tree("v1").Holder("b"); h.Syncing != step.syncing || h.Reason != step.reason {
			t.Errorf("after step %d the holder is %+v", i, h)
		}
	}
}
