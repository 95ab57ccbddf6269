package present

import (
	"encoding/json"
	"math"
	"net/url"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// golden is a file of searches and their expected results.
const golden = "testdata/search.json"

type searches struct {
	Me    string `json:"me"`
	Cases []struct {
		Text  string   `json:"text"`
		Finds []uint64 `json:"finds"`
	} `json:"cases"`
}

// searched returns a view with eight experiments that differ in every searchable field.
func searched(t *testing.T) fsm.View {
	t.Helper()
	state := fsm.New()
	index := uint64(0)
	at := time.Date(2026, 3, 1, 9, 0, 0, 0, time.UTC)
	do := func(by string, c fsm.Command) fsm.Result {
		t.Helper()
		index++
		data, err := fsm.Encode(fsm.Entry{By: by, At: at.Add(time.Duration(index) * time.Minute), Command: c})
		if err != nil {
			t.Fatal(err)
		}
		r, err := state.Apply(index, data)
		if err != nil || r.Refused() {
			t.Fatalf("%s: %v, %s", c.Kind(), err, r.Message)
		}
		return r
	}
	submit := func(by string, s fsm.Spec) uint64 {
		if s.Device.Kind == "" {
			s.Device = fsm.Device{Kind: fsm.DeviceCPU}
		}
		return do(by, &fsm.Submit{Spec: s}).Experiments[0]
	}
	do("machinery", &fsm.Found{Version: fsm.Newest, Cluster: "c1", Name: "vision", Node: fsm.Node{ID: "a", Name: "gpu1", CPUSlots: 4, GPUs: []fsm.GPU{{UUID: "GPU-a"}}}})
	do("machinery", &fsm.Grant{Access: fsm.Access{ID: "j", Kind: fsm.AccessJoin, Secret: []byte("0123456789abcdef"), Uses: 1}})
	do("machinery", &fsm.Admit{Access: "j", Node: fsm.Node{ID: "b", Name: "gpu2", CPUSlots: 4, GPUs: []fsm.GPU{{UUID: "GPU-b"}}}})

	finish := func(id uint64, class fsm.Class, why string, metrics ...fsm.Metric) {
		token := do("planner", &fsm.Assign{Experiment: id, Node: "a"}).Token
		do("machinery", &fsm.Start{Token: token, Node: "a", BootID: "boot"})
		do("machinery", &fsm.Finish{Token: token, Node: "a", Class: class, Message: message.Plain(why), Results: &fsm.Results{Metrics: metrics}})
	}
	first := submit("ana", fsm.Spec{Project: "cats", Name: "first try"})
	finish(first, fsm.ClassCompleted, "", fsm.Metric{Name: "loss", Last: 0.5, Min: 0.25, Max: 2})
	failed := submit("ana", fsm.Spec{Project: "cats", Name: "second"})
	finish(failed, fsm.ClassUserError, "ValueError: bad lr", fsm.Metric{Name: "loss", Last: fsm.Real(math.NaN()), Min: 0.1, Max: 3})
	notes := "warm-up as in the paper"
	tags := []string{"Baseline"}
	do("ana", &fsm.Annotate{Experiments: []uint64{failed}, Notes: &notes, Tags: &tags})

	gang := submit("bob", fsm.Spec{Project: "dogs", Name: "wide", Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 1, Nodes: 2}})
	token := do("planner", &fsm.Assign{Experiment: gang, Node: "a", GPUs: []string{"GPU-a"}, Others: []fsm.Slot{{Node: "b", GPUs: []string{"GPU-b"}}}}).Token
	do("machinery", &fsm.Start{Token: token, Node: "a", BootID: "boot", Port: 29500})

	last := submit("bob", fsm.Spec{Project: "birds", Name: "{{model}} lr={{optimizer.lr}}", Axes: []fsm.Axis{
		{Key: "model", Values: []json.RawMessage{[]byte(`"ViT"`), []byte(`null`)}}, {Key: "optimizer.lr", Values: []json.RawMessage{[]byte("0.1"), []byte("0.001")}},
	}})
	finish(last, fsm.ClassCompleted, "", fsm.Metric{Name: "train/loss", Last: 0.75, Min: 0.75, Max: 0.9}, fsm.Metric{Name: "val/loss", Last: 1.5, Min: 1.25, Max: 1.75})
	submit("me", fsm.Spec{Project: "me", Name: "http://x a:b"})
	return state.View()
}

func TestSearch(t *testing.T) {
	data, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	var s searches
	if err := json.Unmarshal(data, &s); err != nil {
		t.Fatal(err)
	}
	p := New(searched(t))
	for _, c := range s.Cases {
		q, err := ParseQuery(url.Values{"text": {c.Text}, "sort": {"id"}}, s.Me, time.Date(2026, 12, 20, 12, 0, 0, 0, time.UTC))
		if err != nil {
			t.Fatal(err)
		}
		found, err := p.Queue(q)
		if err != nil {
			t.Fatal(err)
		}
		got := []uint64{}
		for _, e := range found.Experiments {
			got = append(got, e.ID)
		}
		if !slices.Equal(got, c.Finds) {
			t.Errorf("%q finds %v, want %v", c.Text, got, c.Finds)
		}
	}
}

// The experiments of a sweep have distinct names. Placeholders for keys that are not swept are left
// unchanged.
func TestNamesHaveTheValuesOfTheirSweep(t *testing.T) {
	v := searched(t)
	p := New(v)
	e := *v.Experiment(4)
	for name, want := range map[string]string{"plain": "plain", "{{model}}_lr{{optimizer.lr}}": "ViT_lr0.1", "{{seed}}-{{model}}": "{{seed}}-ViT", "{{model}": "{{model}"} {
		e.Name = name
		if got := p.Name(&e); got != want {
			t.Errorf("%q becomes %q, want %q", name, got, want)
		}
	}
}

func TestNameSelectsExactNames(t *testing.T) {
	p := New(searched(t))
	for name, want := range map[string]int{"first try": 1, "first": 0, "First try": 0, p.Name(p.View.Experiment(4)): 1, "{{model}} lr={{optimizer.lr}}": 0} {
		q, err := ParseQuery(url.Values{"name": {name}}, "ana", p.View.Time())
		if err != nil {
			t.Fatal(err)
		}
		if page, err := p.Queue(q); err != nil || len(page.Experiments) != want {
			t.Errorf("%q: got %d experiments, %v; want %d", name, len(page.Experiments), err, want)
		}
	}
}
