package server

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// treesOf is a fake in which only ana finds files, below /home.
type treesOf struct{ Trees }

func (treesOf) Having(_ context.Context, nodes []string, user, path string) map[string]bool {
	found := map[string]bool{}
	for _, node := range nodes {
		found[node] = user == "ana" && strings.HasPrefix(path, "/home/")
	}
	return found
}

func (treesOf) Differs(context.Context, []string, string, fsm.Input) map[string]bool { return nil }

func (treesOf) Refresh(context.Context, string) {}

func (treesOf) Online() map[string]bool { return map[string]bool{nodeA: true, nodeB: true} }

func (treesOf) Caches(context.Context, []string) map[string]CacheStatus { return nil }

// datasetLab has a second machine, gpu2, with ana's datasets /data/big and /data/small.
func datasetLab(t *testing.T) *lab {
	l := newLab(t)
	l.apply(&fsm.Grant{Access: fsm.Access{ID: "j", Kind: fsm.AccessJoin, Secret: []byte("sixteen bytes at least"), Uses: 1}})
	l.apply(&fsm.Admit{Node: fsm.Node{ID: nodeB, Name: "gpu2", CPUSlots: 1}, Access: "j"})
	for _, name := range []string{"big", "small"} {
		tree := fsm.TreeInfo{ID: name, Kind: fsm.TreeDataset, Owner: "ana", Lineage: name}
		l.Apply(t, "ana", &fsm.AddDataset{Name: name, Node: nodeB, Path: "/data/" + name, Tree: tree})
	}
	l.restart(func(o *Options) { o.Trees = treesOf{} })
	return l
}

func TestWhyGivesARetryForAMissingPath(t *testing.T) {
	for _, c := range []struct{ path, option, body string }{
		{"/data/small/1.jpg", "--dataset ana/small=/data/small", `{"datasets":["ana/small=/data/small"]}`},
		{"/home/ana/list.txt", "--device gpu2", `{"device":"gpu2"}`},
		{path: "/nowhere"},
	} {
		l := datasetLab(t)
		token := l.start(l.submit("ana", fsm.Spec{Project: "p", Command: []string{"true"}}))
		l.apply(&fsm.Finish{Token: token, Node: nodeA, Class: fsm.ClassUserError, Missing: c.path})
		for caller, mayChange := range map[string]bool{tokenAna: true, tokenAdmin: true, tokenBob: false, tokenViewer: false} {
			hints := decoded[api.Explanation](t, l.want(200, "GET", "/api/queue/1/why", caller, "")).Hints
			if want := mayChange && c.option != ""; len(hints) > 0 != want || (want && !strings.HasSuffix(hints[0], "cvlab retry 1 "+c.option)) {
				t.Errorf("%s for %s: got %q", c.path, caller, hints)
			}
		}
		if c.body != "" {
			l.want(200, "POST", "/api/queue/1/retry", tokenAna, c.body)
			l.apply(&fsm.Assign{Experiment: 1, Node: nodeB})
		}
	}
}

func TestARequestedDatasetEndsTheGuessing(t *testing.T) {
	l := datasetLab(t)
	for body, want := range map[string]string{
		`{"command":["train","/data"]}`:                          "[/data/big /data/small]",
		`{"command":["train","/data"],"datasets":["small"]}`:     "[data/small /data/small]",
		`{"command":["train","/data/big"],"datasets":["small"]}`: "[data/small /data/big]",
	} {
		added := decoded[api.Added](t, l.ask("POST", "/api/queue/add", tokenAna, body))
		v := l.state.View()
		var paths []string
		for _, in := range v.Spec(v.Experiment(added.Experiments[0].ID)).Inputs {
			paths = append(paths, in.Path)
		}
		if fmt.Sprint(paths) != want {
			t.Errorf("%s: got datasets at %v, want %s", body, paths, want)
		}
	}
}

func TestSyncAsksForALocalCopy(t *testing.T) {
	l := datasetLab(t)
	d := decoded[api.Dataset](t, l.want(200, "POST", "/api/datasets/small/sync", tokenAna, `{"nodes":["gpu2"]}`))
	if h := d.Versions[0].Holders[0]; !h.Syncing || h.State != api.HolderComplete {
		t.Errorf("while copying, the holder is %+v", h)
	}
	l.Apply(t, nodeB, &fsm.CompleteTree{Tree: "small", Node: nodeB, Original: "/data/small", Final: true, Reason: message.Plain("full")})
	d = decoded[api.Dataset](t, l.want(200, "GET", "/api/datasets/small", tokenAna, ""))
	if h := d.Versions[0].Holders[0]; h.Syncing || h.Reason != "full" || d.Problem != "" {
		t.Errorf("after a failed copy, the dataset is %+v", d)
	}
}
