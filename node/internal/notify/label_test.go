package notify

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

func TestPeopleReadTheLabelOfAnUnnamedRun(t *testing.T) {
	r := told(t)
	s := fsm.Spec{Command: []string{"python", "train.py", "--lr", "0.1"}, Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 1}}
	id := r.do("ana", &fsm.Submit{Spec: s}).Experiments[0]
	r.end(id, fsm.ClassCompleted, "", 0.5)
	const want = "Run 5 completed: train.py lr=0.1"
	x := writer{view: r.state.View(), language: message.English}.event(fsm.Happening{Event: fsm.EventEnded, Experiment: id, Attempt: r.state.View().Experiment(id).Token})
	if x.Title != want || x.Name != "default-5" {
		t.Errorf("the title is %q and the name %q; want the title %q", x.Title, x.Name, want)
	}
}
