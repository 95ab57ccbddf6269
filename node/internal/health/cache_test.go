package health

import (
	"encoding/json"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestCachedHealthFollowsTheReportAndTheInventory(t *testing.T) {
	var cache Cache
	one := &fsm.Node{ID: "a", GPUs: []fsm.GPU{{UUID: "first"}}}
	two := &fsm.Node{ID: "a", GPUs: []fsm.GPU{{UUID: "first"}, {UUID: "second", Index: 1}}}
	for _, step := range []struct {
		node *fsm.Node
		cpu  float64
	}{{one, 25}, {one, 25}, {one, 50}, {two, 50}} {
		payload, err := json.Marshal(Report{CPU: step.cpu})
		if err != nil {
			t.Fatal(err)
		}
		if h, err := cache.Get(step.node, payload); err != nil || h.CPU != step.cpu/100 || len(h.GPUs) != len(step.node.GPUs) {
			t.Errorf("%s gives %+v, %v", payload, h, err)
		}
	}
	if _, err := cache.Get(two, []byte("{")); err == nil {
		t.Error("a report that is cut off was taken")
	}
}
