package fsm_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

const mib = 1 << 20

var pets = fsm.DatasetName{Owner: "ana", Name: "pets"}

func datasetTree(id string) fsm.TreeInfo {
	return fsm.TreeInfo{ID: id, Kind: fsm.TreeDataset, Owner: "ana", Lineage: "pets", DiskBytes: 100 * mib, SharedBytes: 99 * mib}
}

func environmentTree(id string) fsm.TreeInfo {
	return fsm.TreeInfo{ID: id, Kind: fsm.TreeEnvironment, Owner: "ana", Lineage: "/env", Path: "/env", DiskBytes: 50 * mib, SharedBytes: 40 * mib}
}

func environmentInput(id string) fsm.Input {
	return fsm.Input{Tree: id, Kind: fsm.TreeEnvironment, Path: "/env"}
}

// treeLab has the machines a, b and c, and ana's dataset pets with version "v1" at /data on a.
func treeLab(t fataler) *lab {
	l := foundedAs(t, fsm.Newest)
	l.ok(&fsm.Admit{Node: machine("b", 3), Access: "j"})
	l.ok(&fsm.Admit{Node: machine("c", 3), Access: "j"})
	l.ok(&fsm.AddDataset{Name: "pets", Node: "a", Path: "/data", Tree: datasetTree("v1")})
	return l
}

// as applies a command, which must be rejected with a message code of the state, or succeed if the
// code is empty.
func (l *lab) as(by string, c fsm.Command, code string) fsm.Result {
	l.t.Helper()
	r := l.apply(fsm.Entry{By: by, Command: c})
	if r.Refused() != (code != "") || (code != "" && r.Message.Code() != "state."+code) {
		l.t.Fatalf("%s by %s = %s, %q (%s); want %q", c.Kind(), by, r.Code, r.Message, r.Message.Code(), code)
	}
	return r
}

func withInputs(inputs ...fsm.Input) *fsm.Submit {
	s := sweep(1)
	s.Inputs = inputs
	return &fsm.Submit{Spec: s}
}

func withCode(digest string, bytes, shared uint64) *fsm.Submit {
	s := sweep(1)
	s.Code = digest
	s.CodeBytes = bytes
	s.CodeShared = shared
	return &fsm.Submit{Spec: s}
}

func (l *lab) petsInput() fsm.Input { return l.state.View().Dataset(pets).Input("data/pets") }

// fail runs a submission on a until it has failed.
func (l *lab) fail(c *fsm.Submit) uint64 {
	l.t.Helper()
	id := l.ok(c).Experiments[0]
	l.ok(&fsm.Finish{Token: l.run(id, "a", "a-0"), Node: "a", Class: fsm.ClassUserError})
	return id
}

func (l *lab) wantHolders(id, want string) {
	l.t.Helper()
	got := "gone"
	if tree := l.state.View().Tree(id); tree != nil {
		var words []string
		for _, h := range tree.Holders {
			word := h.Node + ":" + string(h.State) + h.Path
			if h.Pinned {
				word += "!"
			}
			words = append(words, word)
		}
		got = strings.Join(words, " ")
	}
	if got != want {
		l.t.Fatalf("holders of %s = %q, want %q", id, got, want)
	}
}

func (l *lab) wantDisk(want fsm.Disk) {
	l.t.Helper()
	if got := l.state.View().Disks()[fsm.Subject{User: "ana"}]; got != want {
		l.t.Fatalf("disk usage = %+v, want %+v", got, want)
	}
}

func evict(tree, node string) *fsm.DropTree {
	return &fsm.DropTree{Tree: tree, Node: node, Reason: fsm.DropEvicted}
}

func TestTreeHolders(t *testing.T) {
	l := treeLab(t)
	id := l.ok(withInputs(l.petsInput())).Experiments[0]
	l.as("a", &fsm.WantTree{Tree: "v1", Nodes: []string{"b", "a"}}, "")
	l.wantHolders("v1", "a:complete/data b:wanted")
	l.as("a", &fsm.Assign{Experiment: id, Node: "b", GPUs: []string{"b-0"}}, "input_missing")
	l.as("a", &fsm.CompleteTree{Tree: "v1", Node: "b"}, "tree_not_yours")
	l.as("b", &fsm.FailTree{Tree: "v1", Node: "b", Reason: message.Plain("disk full")}, "")
	l.as("a", &fsm.WantTree{Tree: "v1", Nodes: []string{"b"}}, "")
	if h := l.state.View().Tree("v1").Holder("b"); h.State != fsm.HolderWanted || h.Failures != 1 {
		t.Fatalf("after a retry: %+v", h)
	}
	l.as("b", &fsm.CompleteTree{Tree: "v1", Node: "b"}, "")
	l.as("a", &fsm.DropTree{Tree: "v1", Node: "b", Reason: fsm.DropUnwanted}, "tree_still_wanted")

	token := l.run(id, "b", "b-0")
	l.as("b", evict("v1", "b"), "tree_in_use")
	l.as("a", evict("v1", "a"), "tree_original")
	l.as("ana", &fsm.RemoveDataset{Dataset: pets}, "dataset_needed")
	l.ok(&fsm.Finish{Token: token, Node: "b", Class: fsm.ClassCompleted})
	l.as("a", &fsm.DropTree{Tree: "v1", Node: "a", Reason: fsm.DropLost}, "")
	l.as("b", evict("v1", "b"), "tree_last_copy")
	// Of two machines that each rely on the other's copy, only the first may evict.
	l.as("c", &fsm.CompleteTree{Tree: "v1", Node: "c"}, "")
	l.as("b", evict("v1", "b"), "")
	l.as("c", evict("v1", "c"), "tree_last_copy")

	l.ok(&fsm.Remove{Node: "c"})
	if why := l.state.View().Unavailable(l.petsInput()); why.Code() != "state.dataset_unheld" {
		t.Errorf("without holders: %q", why)
	}
}

func TestDatasetVersionsAndPins(t *testing.T) {
	l := treeLab(t)
	first := l.petsInput()
	update := func(id string) {
		l.ok(&fsm.UpdateDataset{Dataset: pets, Node: "a", Path: "/data", Tree: datasetTree(id)})
	}
	l.as("ana", &fsm.AddDataset{Name: "pets", Node: "a", Path: "/data", Tree: datasetTree("v1")}, "")
	l.as("ana", &fsm.AddDataset{Name: "pets", Node: "a", Path: "/other", Tree: datasetTree("v9")}, "dataset_exists")
	if update("v1"); l.petsInput() != first {
		t.Fatalf("unchanged content became %+v", l.petsInput())
	}
	l.wantDisk(fsm.Disk{})
	l.ok(&fsm.PinDataset{Dataset: pets, Nodes: []string{"b", "c"}})
	l.as("b", &fsm.CompleteTree{Tree: "v1", Node: "b"}, "")
	l.as("b", evict("v1", "b"), "tree_pinned")
	id := l.fail(withInputs(first))

	update("v2")
	l.wantHolders("v1", "b:complete")
	l.wantHolders("v2", "a:complete/data b:wanted! c:wanted!")
	l.as("b", &fsm.CompleteTree{Tree: "v2", Node: "b"}, "")
	l.as("c", &fsm.CompleteTree{Tree: "v2", Node: "c"}, "")
	l.wantDisk(fsm.Disk{Datasets: 101 * mib})
	l.as("c", &fsm.DropTree{Tree: "v2", Node: "c", Reason: fsm.DropLost}, "")
	l.wantHolders("v2", "a:complete/data b:complete! c:wanted!")
	l.ok(&fsm.PinDataset{Dataset: pets, Unpin: true})
	l.wantHolders("v2", "a:complete/data b:complete")

	l.as("b", evict("v1", "b"), "tree_last_copy")
	l.ok(&fsm.DeleteFiles{Experiments: []uint64{id}})
	l.as("b", evict("v1", "b"), "")
	l.wantHolders("v1", "gone")
	l.wantDisk(fsm.Disk{Datasets: 100 * mib})
	l.as("ana", withInputs(first), "dataset_version_gone")
	l.refuses(&fsm.Retry{Experiments: []uint64{id}}, "data.version_gone")
	second := l.petsInput()
	l.ok(&fsm.RemoveDataset{Dataset: pets})
	l.wantHolders("v2", "gone")
	l.as("ana", withInputs(second), "dataset_was_removed")
}

func TestDatasetPrivacy(t *testing.T) {
	l := treeLab(t)
	l.ok(&fsm.SetReaders{Project: "thesis", Add: []string{"bob"}})
	check := func(user string, visible bool) {
		t.Helper()
		v := l.state.View().For(user)
		d, _ := v.FindDataset(user, "pets")
		qualified, _ := v.FindDataset(user, "ana/pets")
		audit := ""
		for a := range v.Audit(0) {
			audit += a.Sentence.String()
		}
		got := []bool{d != nil, qualified != nil, len(slices.Collect(v.Datasets())) > 0, strings.Contains(audit, "pets")}
		if slices.Contains(got, !visible) {
			t.Fatalf("%s finds, resolves, lists and audits %v, want all %t", user, got, visible)
		}
		refusal := "input_private"
		if visible {
			refusal = ""
		}
		l.as(user, withInputs(l.petsInput()), refusal)
	}
	check("ana", true)
	check("bob", false)
	l.as("bob", &fsm.RemoveDataset{Dataset: pets}, "dataset_not_found")
	l.as("bob", &fsm.WantTree{Tree: "v1", Nodes: []string{"b"}, Requested: true}, "tree_not_found")
	l.ok(&fsm.ShareDataset{Dataset: pets, Add: []string{"thesis"}})
	check("bob", true)
	check("kim", false)
	l.as("bob", &fsm.ShareDataset{Dataset: pets, Lab: ptr(true), Admin: true}, "dataset_not_yours")
	l.ok(&fsm.ShareDataset{Dataset: pets, Lab: ptr(true)})
	check("kim", true)
	if d := l.state.View().For("kim").Dataset(pets); len(d.Projects) > 0 {
		t.Errorf("kim sees the private projects %v", d.Projects)
	}

	other := fsm.TreeInfo{ID: "other", Kind: fsm.TreeDataset, Owner: "bob"}
	l.as("bob", &fsm.AddDataset{Name: "pets", Node: "a", Path: "/bob", Tree: other}, "")
	l.as("bob", &fsm.ShareDataset{Dataset: fsm.DatasetName{Owner: "bob", Name: "pets"}, Lab: ptr(true)}, "")
	if _, err := l.state.View().FindDataset("kim", "pets"); !errors.Is(err, fsm.ErrAmbiguousDataset) {
		t.Errorf("two shared datasets: %v", err)
	}
	if d, _ := l.state.View().FindDataset("bob", "pets"); d.Owner != "bob" {
		t.Errorf("bob got %s instead of his own", d)
	}
	l.ok(&fsm.ShareDataset{Dataset: pets, Private: true})
	l.as("bob", withInputs(l.petsInput()), "input_private")
}

func TestDatasetNames(t *testing.T) {
	for name, want := range map[string]bool{
		"coco-2017_v1.2": true, "흉부X선": true, "3d": true, strings.Repeat("a", 128): true,
		"": false, ".": false, "..": false, "-x": false, "a/b": false, "a=b": false, "a b": false, "a\n": false, "a\xff": false, strings.Repeat("가", 100): false,
	} {
		if got := fsm.ValidDatasetName(name); got != want {
			t.Errorf("ValidDatasetName(%q) = %t", name, got)
		}
	}
}

func TestEnvironmentLifetime(t *testing.T) {
	l := treeLab(t)
	register := func(id, code string) { l.as("ana", &fsm.RegisterTree{Tree: environmentTree(id), Node: "a"}, code) }
	after := func(d time.Duration) {
		l.now = l.now.Add(d)
		l.ok(&fsm.CollectTrees{})
	}
	register("unused", "")
	after(time.Minute)
	l.as("a", evict("unused", "a"), "tree_last_copy")
	l.as("bob", withInputs(environmentInput("unused")), "input_private")
	if !l.state.View().HasUnusedTrees(l.now.Add(time.Hour)) {
		t.Error("an abandoned snapshot is not reported as unused")
	}
	after(time.Hour)
	l.wantHolders("unused", "gone")

	register("cancelled", "")
	l.ok(&fsm.Cancel{Experiments: l.ok(withInputs(environmentInput("cancelled"))).Experiments})
	after(23 * time.Hour)
	l.wantHolders("cancelled", "a:complete")
	after(2 * time.Hour)
	l.wantHolders("cancelled", "gone")

	var ids []uint64
	for _, tree := range []string{"e1", "e1", "e2"} {
		register(tree, "")
		ids = append(ids, l.fail(withInputs(environmentInput(tree))))
	}
	l.as("b", &fsm.CompleteTree{Tree: "e1", Node: "b", Original: "/env"}, "")
	l.as("a", evict("e1", "a"), "tree_last_copy")
	l.wantDisk(fsm.Disk{Environments: 60 * mib})

	l.ok(&fsm.SetLimit{Limit: fsm.Limit{Disk: ptr(int64(55 * mib))}})
	register("e3", "snapshot_over_limit")
	register("e2", "")
	ids = append(ids, l.fail(withInputs(environmentInput("e2"))))

	for i, want := range []uint64{0, 10 * mib, 0, 50 * mib} {
		if got := l.state.View().Freed(ids[i : i+1]); got.Environments != want {
			t.Errorf("deleting run %d would free %+v, want %d", i, got, want)
		}
		l.ok(&fsm.DeleteFiles{Experiments: ids[i : i+1]})
	}
	l.wantHolders("e1", "gone")
	l.wantHolders("e2", "gone")
	l.as("ana", &fsm.Retry{Experiments: ids[:1]}, "environment_gone")
}

func TestShippedCode(t *testing.T) {
	l := treeLab(t)
	a, b := l.fail(withCode("big", 100*mib, 0)), l.fail(withCode("big", 100*mib, 100*mib))
	edited, small := l.fail(withCode("edited", 101*mib, 100*mib)), l.fail(withCode("small", mib, 0))
	l.wantDisk(fsm.Disk{Code: 102 * mib})
	deleted := func() string {
		v := l.state.View()
		return fmt.Sprint(v.CodeDeletedAt("big") > 0, v.CodeDeletedAt("edited") > 0, v.CodeDeletedAt("small") > 0)
	}
	if l.ok(&fsm.DeleteFiles{Experiments: []uint64{a}}); deleted() != "false false false" {
		t.Fatalf("deleted while another run has it: %s", deleted())
	}
	if got := l.state.View().Freed([]uint64{b, edited, edited, small}); got.Code != 102*mib {
		t.Errorf("would free %+v", got)
	}
	l.ok(&fsm.DeleteFiles{Experiments: []uint64{b}})
	l.wantDisk(fsm.Disk{Code: 102 * mib})
	if l.ok(&fsm.DeleteFiles{Experiments: []uint64{edited, small}}); deleted() != "true true false" {
		t.Fatalf("deleted: %s", deleted())
	}
	l.wantDisk(fsm.Disk{})
	l.as("ana", &fsm.Retry{Experiments: []uint64{a}}, "code_deleted")
	l.as("ana", &fsm.Retry{Experiments: []uint64{small}}, "")

	// A repeated request is measured against its own first submission.
	first := l.apply(fsm.Entry{By: "ana", Key: "k", Command: withCode("big", 100*mib, 0)})
	repeat := l.apply(fsm.Entry{By: "ana", Key: "k", Command: withCode("big", 100*mib, 100*mib)})
	if repeat.Refused() || repeat.Index != first.Index || deleted() != "false true false" {
		t.Errorf("shipped again: %+v, then %+v; deleted: %s", first, repeat, deleted())
	}
}

func TestOccupancy(t *testing.T) {
	for _, c := range []struct{ files, size, want uint64 }{
		{3, 100, 300}, {200_000, 1, 200_000 * 4096}, {1000, 0, 1000 * 4096}, {1000, 4097, 1000 * 8192}, {2, 1 << 30, 2 << 30},
	} {
		var o fsm.Occupancy
		for range c.files {
			o.Add(c.size)
		}
		if o.Bytes() != c.want {
			t.Errorf("%d files of %d bytes occupy %d, want %d", c.files, c.size, o.Bytes(), c.want)
		}
	}
}
