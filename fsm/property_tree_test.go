package fsm_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// treeEntry draws a command on trees, datasets or the runs that use them.
func (d draws) treeEntry() fsm.Entry {
	name := fsm.DatasetName{Owner: "ana", Name: rapid.SampledFrom([]string{"pets", "pets", "twin"}).Draw(d.T, "dataset")}
	version, environment := fmt.Sprint("v", 1+d.pick("version", 3)), fmt.Sprint("e", d.pick("environment", 2))
	tree := rapid.SampledFrom([]string{version, version, environment}).Draw(d.T, "tree")
	node := d.node()
	yes := d.pick("yes", 2) == 0
	user := rapid.SampledFrom([]string{"ana", "ana", "ana", "bob"}).Draw(d.T, "user")
	submit := withCode(fmt.Sprint("code ", version), 3*mib, uint64(d.pick("shared", 3))*mib)
	if dataset := d.view.Dataset(name); dataset != nil {
		submit.Spec.Inputs = append(submit.Spec.Inputs, dataset.Input("data"))
	}
	if d.view.Tree(environment) != nil {
		submit.Spec.Inputs = append(submit.Spec.Inputs, environmentInput(environment))
	}
	reason := rapid.SampledFrom([]fsm.DropReason{fsm.DropEvicted, fsm.DropEvicted, fsm.DropLost, fsm.DropUnwanted}).Draw(d.T, "reason")
	all := []fsm.Entry{
		{By: user, Command: submit},
		{By: user, Command: &fsm.AddDataset{Name: name.Name, Node: node, Path: "/data", Tree: datasetTree(version)}},
		{By: user, Command: &fsm.UpdateDataset{Dataset: name, Node: node, Path: "/data", Tree: datasetTree(version)}},
		{By: user, Command: &fsm.ShareDataset{Dataset: name, Lab: &yes}},
		{By: user, Command: &fsm.PinDataset{Dataset: name, Nodes: []string{node}, Unpin: yes}},
		{By: user, Command: &fsm.RemoveDataset{Dataset: name}},
		{By: user, Command: &fsm.RegisterTree{Tree: environmentTree(environment), Node: node}},
		{By: user, Command: &fsm.WantTree{Tree: tree, Nodes: []string{node}, Requested: yes}},
		{By: node, Command: &fsm.CompleteTree{Tree: tree, Node: node}},
		{By: node, Command: &fsm.CompleteTree{Tree: version, Node: node}},
		{By: node, Command: &fsm.FailTree{Tree: tree, Node: node, Reason: message.Plain("disk full")}},
		{By: node, Command: &fsm.DropTree{Tree: tree, Node: node, Reason: reason}},
		{By: node, Command: &fsm.CollectTrees{}},
		{By: user, Command: &fsm.Assign{Experiment: d.id(), Node: node, GPUs: []string{node + "-0"}}},
		{By: user, Command: &fsm.Cancel{Experiments: d.ids()}},
		{By: user, Command: &fsm.Retry{Experiments: d.ids()}},
		{By: user, Command: &fsm.DeleteFiles{Experiments: d.ids()}},
		{By: user, Command: d.command()},
	}
	return all[d.pick("entry", 7*len(all))%len(all)] // rapid prefers small numbers
}

// checkTrees checks I22 to I24, and the indexes against a scan.
func checkTrees(t fataler, v fsm.View) {
	users := map[string]int{}
	for e := range v.Experiments() {
		if s := v.Spec(e); !e.Status.Ended() {
			for _, in := range s.Inputs {
				users[in.Tree]++
			}
			if !slices.ContainsFunc(slices.Collect(v.BatchesWithInputs()), func(b *fsm.Batch) bool { return b.ID == e.Batch }) && len(s.Inputs) > 0 {
				t.Fatalf("experiment %d is missing from the batches with inputs", e.ID)
			}
		}
		if (!e.Status.Ended() || e.HasFiles()) && v.CodeDeletedAt(v.Spec(e).Code) > 0 {
			t.Fatalf("I23: the code of experiment %d is deleted", e.ID)
		}
	}
	pinned := map[[2]string]bool{}
	for d := range v.Datasets() {
		for _, version := range d.Versions {
			if v.Tree(version.Tree) == nil {
				t.Fatalf("I23: version %d of %s has no tree", version.Number, d)
			}
		}
		for _, node := range d.Pins {
			pinned[[2]string{d.Current().Tree, node}] = true
			if v.Tree(d.Current().Tree).Holder(node) == nil {
				t.Fatalf("I24: %s is pinned to %s, which is no holder", d, node)
			}
		}
	}
	for tree := range v.Trees() {
		if got := v.TreeUsers(tree.ID); got != users[tree.ID] {
			t.Fatalf("tree %s has %d users, want %d", tree.ID, got, users[tree.ID])
		}
		for _, h := range tree.Holders {
			if v.Node(h.Node).Removed || h.Pinned != pinned[[2]string{tree.ID, h.Node}] {
				t.Fatalf("I24: tree %s has the holder %+v", tree.ID, h)
			}
		}
	}
	sum := uint64(0)
	v.DiskUsage(func(_ fsm.UsageKey, bytes uint64) { sum += bytes })
	if total := v.Disks()[fsm.Subject{}].Total(); sum != total {
		t.Fatalf("daily disk usage adds up to %d, want %d", sum, total)
	}
}

func TestRandomTreeLogs(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := treeLab(t)
		h := &history{T: t, lab: l, witness: newWitness(t), restarting: restored(t, snapshot(t, l.state))}
		for range rapid.IntRange(10, 50).Draw(t, "steps") {
			h.now = h.now.Add(time.Duration(rapid.IntRange(0, 40).Draw(t, "minutes")) * time.Minute)
			before := l.state.View()
			e := draws{t, before}.treeEntry()
			h.step(e)
			v := l.state.View()
			checkTrees(t, v)
			if diff := cmp.Diff(v.Disks(), h.restarting.View().Disks()); diff != "" {
				t.Fatalf("I19: a restored replica has other disk usage:\n%s", diff)
			}
			for tree := range before.Trees() {
				c, drops := e.Command.(*fsm.DropTree)
				switch now := v.Tree(tree.ID); {
				case before.TreeUsers(tree.ID) == 0:
				case now == nil:
					t.Fatalf("I23: %s dropped tree %s, which runs need", e.Command.Kind(), tree.ID)
				case drops && c.Reason != fsm.DropLost && len(tree.Sources()) > 0 && len(now.Sources()) == 0:
					t.Fatalf("I22: the last copy of %s was dropped as %s", tree.ID, c.Reason)
				}
			}
		}
	})
}

// randomTreeLog returns a log of commands on trees, which is deterministic for a seed.
func randomTreeLog(seed int) [][]byte {
	return rapid.Custom(func(t *rapid.T) [][]byte {
		l := treeLab(t)
		for range 200 {
			l.now = l.now.Add(time.Duration(rapid.IntRange(0, 90).Draw(t, "minutes")) * time.Minute)
			l.apply(draws{t, l.state.View()}.treeEntry())
		}
		return l.log
	}).Example(seed)
}

// treeCommands has a full example of each command and field for trees, by golden file.
func treeCommands() map[string]fsm.Command {
	platform := fsm.Platform{Arch: "amd64", Glibc: "2.35", CUDA: "12.4"}
	tree := fsm.TreeInfo{
		ID: digestOf("tree"), Kind: fsm.TreeDataset, Owner: "ana", Lineage: "pets", Path: "/data",
		Bytes: 1000, Files: 2, DiskBytes: 8192, SharedBytes: 4096, Platform: platform,
	}
	submit := withCode("sha", 8192, 4096)
	submit.Spec.LocalData = []string{"/mnt/scans"}
	submit.Spec.Inputs = []fsm.Input{{Tree: tree.ID, Kind: fsm.TreeDataset, Dataset: pets, Version: 2, Path: "data/pets", Sub: "train", Hub: fsm.HubTorch, Optional: true}}
	all := map[string]fsm.Command{"submit-inputs": submit, "update-platform": &fsm.Update{Node: fsm.Node{ID: "a", Name: "gpu1", Platform: platform}}}
	for _, c := range []fsm.Command{
		&fsm.RegisterTree{Tree: tree, Node: "a", Original: "/data"},
		&fsm.WantTree{Tree: tree.ID, Nodes: []string{"b"}, Requested: true, Admin: true},
		&fsm.CompleteTree{Tree: tree.ID, Node: "b", Original: "/data"},
		&fsm.FailTree{Tree: tree.ID, Node: "b", Reason: message.Plain("disk full")},
		evict(tree.ID, "b"),
		&fsm.CollectTrees{},
		&fsm.AddDataset{Name: "pets", Node: "a", Path: "/data", Hub: fsm.HubHuggingFace, Tree: tree},
		&fsm.UpdateDataset{Dataset: pets, Node: "a", Path: "/data", Tree: tree},
		&fsm.ShareDataset{Dataset: pets, Private: true, Lab: ptr(true), Add: []string{"p"}, Remove: []string{"q"}, Admin: true},
		&fsm.PinDataset{Dataset: pets, Nodes: []string{"b"}, Unpin: true, Admin: true},
		&fsm.RemoveDataset{Dataset: pets, Admin: true},
	} {
		all[c.Kind()] = c
	}
	return all
}

func TestTreesNeedTheirVersion(t *testing.T) {
	for name, c := range treeCommands() {
		if err := fsm.Fit(c, fsm.Version11); err == nil {
			t.Errorf("%s is accepted before its version", name)
		}
	}
}
