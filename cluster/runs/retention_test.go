package runs

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

func TestDiscardedAttemptsDoNotRetireAValidOne(t *testing.T) {
	state := fsm.New()
	apply := func(c fsm.Command) fsm.Token {
		entry, err := fsm.Encode(fsm.Entry{By: "ana", Command: c})
		if err != nil {
			t.Fatal(err)
		}
		r, err := state.Apply(state.Index()+1, entry)
		if err != nil || r.Refused() {
			t.Fatalf("%s: %v, %v", c.Kind(), r.Message, err)
		}
		return r.Token
	}
	apply(&fsm.Found{Cluster: "c", Version: fsm.Newest, Node: fsm.Node{ID: "a", Name: "a", GPUs: []fsm.GPU{{UUID: "g", Name: "RTX"}}}})
	apply(&fsm.Submit{Spec: fsm.Spec{Project: "p", Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 1}}})
	run := func(invalid message.Message) fsm.Token {
		token := apply(&fsm.Assign{Experiment: 1, Node: "a", GPUs: []string{"g"}})
		apply(&fsm.Start{Token: token, Node: "a", BootID: "boot"})
		apply(&fsm.Observe{Token: token, Node: "a", Mismatch: fsm.MismatchKernels, Invalid: invalid, Rejected: invalid})
		apply(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassPreempted})
		return token
	}
	valid := run(message.Message{})
	run(message.Plain("no kernel"))
	run(message.Plain("no kernel"))
	if v := state.View(); !Needed(v, valid) || Retired(v, valid) {
		t.Error("the only attempt from which the run can resume is not kept")
	}
}
