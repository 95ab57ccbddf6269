//go:build full

package inputs

import (
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/fsm"
)

func TestDecide(t *testing.T) {
	var (
		orphan   = &fsm.Tree{}
		held     = &fsm.Tree{Holders: []fsm.Holder{{Node: "other", State: fsm.HolderComplete}}}
		wanted   = &fsm.Holder{State: fsm.HolderWanted}
		failed   = &fsm.Holder{State: fsm.HolderFailed}
		lost     = &fsm.Holder{State: fsm.HolderFailed, Original: true}
		asCopy   = &fsm.Holder{State: fsm.HolderComplete}
		original = &fsm.Holder{State: fsm.HolderComplete, Original: true}
		syncing  = &fsm.Holder{State: fsm.HolderComplete, Original: true, Syncing: true}
		copied   = trees.Info{Copy: true}
		partial  = trees.Info{Partial: true}
		inPlace  = trees.Info{Original: "/data"}
	)
	for name, c := range map[string]struct {
		facts facts
		want  action
	}{
		"unrelated":                        {facts{tree: held, due: true}, idle},
		"removed dataset":                  {facts{known: true, disk: copied}, forget},
		"wanted":                           {facts{tree: held, here: wanted, disk: partial}, obtain},
		"called off":                       {facts{tree: held, disk: partial}, discard},
		"complete":                         {facts{tree: held, here: asCopy, disk: copied, due: true}, idle},
		"evicted":                          {facts{tree: held, disk: copied}, discard},
		"evicted before a crash":           {facts{tree: held, disk: copied, inherited: true}, discard},
		"copy newer than a backup":         {facts{tree: held, disk: copied, inherited: true, restored: true}, announce},
		"evicted long after a restore":     {facts{tree: held, disk: copied, restored: true}, discard},
		"unlisted last copy":               {facts{tree: orphan, disk: copied, inherited: true}, announce},
		"wiped disk":                       {facts{tree: held, here: asCopy}, lose},
		"damaged":                          {facts{tree: held, here: asCopy, disk: copied, damaged: true}, lose},
		"damaged and wanted again":         {facts{tree: held, here: wanted, disk: copied, damaged: true}, discard},
		"failed transfer":                  {facts{tree: held, here: failed, disk: partial, due: true}, idle},
		"failed although complete":         {facts{tree: held, here: failed, disk: copied}, announce},
		"original":                         {facts{tree: held, here: original, disk: inPlace}, idle},
		"original to check":                {facts{tree: held, here: original, disk: inPlace, due: true}, verify},
		"original to sync":                 {facts{tree: held, here: syncing, disk: inPlace, due: true}, localize},
		"source of a synced copy":          {facts{tree: held, here: asCopy, disk: trees.Info{Original: "/", Copy: true}, source: true, due: true}, verify},
		"original that changed":            {facts{tree: held, here: original, known: true}, lose},
		"original that may be back":        {facts{tree: held, here: lost, due: true}, adopt},
		"original with a copy":             {facts{tree: held, here: original, disk: trees.Info{Original: "/", Copy: true}}, announce},
		"original whose copy was evicted":  {facts{tree: held, disk: inPlace, due: true}, adopt},
		"needed by a run":                  {facts{tree: held, needed: true, due: true}, adopt},
		"needed by a run, recently sought": {facts{tree: held, needed: true}, idle},
	} {
		if got := c.facts.decide(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestMachinesTakeTurnsToBackUpAnEnvironment(t *testing.T) {
	since := time.Unix(1000, 0)
	nodes := []string{"a", "b", "c", "d"}
	environment := func(more ...fsm.Holder) *fsm.Tree {
		holders := append([]fsm.Holder{{Node: "a", State: fsm.HolderComplete, Since: since}}, more...)
		return &fsm.Tree{ID: "tree", Kind: fsm.TreeEnvironment, Holders: holders}
	}
	turns := func(tree *fsm.Tree) map[time.Duration]bool {
		all := map[time.Duration]bool{}
		for _, node := range nodes {
			if delay, ok := backUpDelay(tree, node, nodes); ok && needsBackup(fsm.New().View(), tree, "") {
				all[delay] = true
			}
		}
		return all
	}
	if got := turns(environment()); len(got) != 3 || !got[backUpAfter] || !got[backUpAfter+2*backUpTurn] {
		t.Errorf("turns = %v", got)
	}
	if got := turns(environment(fsm.Holder{Node: "b", State: fsm.HolderFailed})); len(got) != 2 || !got[backUpAfter] {
		t.Errorf("turns after a failure = %v", got)
	}
	unsubmitted, dataset := environment(), environment()
	unsubmitted.KeepUntil = since
	dataset.Kind = fsm.TreeDataset
	for name, tree := range map[string]*fsm.Tree{
		"being copied": environment(fsm.Holder{Node: "b", State: fsm.HolderWanted}),
		"shared home":  environment(fsm.Holder{Node: "b", State: fsm.HolderComplete, Original: true}),
		"unsubmitted":  unsubmitted,
		"dataset":      dataset,
	} {
		if got := turns(tree); len(got) > 0 {
			t.Errorf("%s: turns = %v", name, got)
		}
	}
}

func TestOnlyReachableHoldersStandIn(t *testing.T) {
	tree := &fsm.Tree{Kind: fsm.TreeEnvironment, Holders: []fsm.Holder{
		{Node: "self", State: fsm.HolderComplete}, {Node: "copy", State: fsm.HolderComplete},
		{Node: "original", State: fsm.HolderComplete, Original: true}, {Node: "wanted", State: fsm.HolderWanted},
	}}
	online := map[string]bool{"self": true, "original": true, "wanted": true}
	if hasStandIn(tree, "self", online) {
		t.Error("the only reachable copy of an environment may be evicted")
	}
	if tree.Kind = fsm.TreeDataset; !hasStandIn(tree, "self", online) {
		t.Error("a dataset's original does not count")
	}
}

func TestParseGlibc(t *testing.T) {
	for out, want := range map[string]string{
		"glibc 2.36\n": "2.36",
		"ldd (Ubuntu GLIBC 2.35-0ubuntu3.8) 2.35\n": "2.35",
		"ldd (GNU libc) 2.17\nCopyright (C) 2012":   "2.17",
		"musl libc (x86_64)\nVersion 1.2.4":         "",
		"":                                          "",
	} {
		if got := parseGlibc(out); got != want {
			t.Errorf("parseGlibc(%q) = %q, want %q", out, got, want)
		}
	}
}
