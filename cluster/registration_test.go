package cluster

import (
	"reflect"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// A change to any field of a machine's description is announced, including fields that are added in
// the future.
func TestEachChangeOfANodeIsAnnounced(t *testing.T) {
	old := fsm.Node{
		ID: "id", Name: "gpu1-2", Draining: true, JoinedAt: time.Unix(1, 0), Labels: map[string]string{}, GPUs: []fsm.GPU{},
		Strikes: []fsm.Strike{{Experiment: 1}}, LostAt: time.Unix(2, 0), ReportedLost: true,
	}
	if !sameNode(old, fsm.Node{ID: "id", Name: "gpu1"}) {
		t.Error("what the registry keeps beside the description counts as a change")
	}
	registry := map[string]bool{"ID": true, "Draining": true, "Removed": true, "JoinedAt": true, "Strikes": true, "LostAt": true, "ReportedLost": true, "Former": true, "StorageProblems": true}
	fields := reflect.TypeFor[fsm.Node]()
	for i := range fields.NumField() {
		name := fields.Field(i).Name
		if registry[name] {
			continue
		}
		now := fsm.Node{ID: "id", Name: "gpu1"}
		switch v := reflect.ValueOf(&now).Elem().Field(i); v.Interface().(type) {
		case string:
			v.SetString("other")
		case bool:
			v.SetBool(true)
		case int:
			v.SetInt(3)
		case []fsm.GPU:
			v.Set(reflect.ValueOf([]fsm.GPU{{UUID: "g"}}))
		case []byte:
			v.SetBytes([]byte("key"))
		case []string:
			v.Set(reflect.ValueOf([]string{"card 1a2b"}))
		case map[string]string:
			v.Set(reflect.ValueOf(map[string]string{"zone": "b"}))
		case fsm.Platform:
			v.Set(reflect.ValueOf(fsm.Platform{CUDA: "12.4"}))
		case fsm.Resources:
			v.Set(reflect.ValueOf(fsm.Resources{CPUs: 8}))
		case message.Message:
			v.Set(reflect.ValueOf(message.Plain("no torch")))
		default:
			t.Fatalf("%s has a type that this test does not know", name)
		}
		if sameNode(old, now) {
			t.Errorf("another %s is no change", name)
		}
	}
}
