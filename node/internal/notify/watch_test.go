package notify

import (
	"fmt"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

// A machine is reported once after being unreachable for five minutes and once when it returns. A
// GPU is reported once after being continuously idle for half an hour.
func TestWatch(t *testing.T) {
	r := &replica{t: t, state: fsm.New(), now: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)}
	r.do("root", &fsm.Found{Cluster: "c1", Name: "lab", Version: fsm.Newest, Node: fsm.Node{ID: "n1", Name: "gpu1", GPUs: []fsm.GPU{{UUID: "GPU-1"}}}})
	r.do("ana", &fsm.Submit{Spec: fsm.Spec{Project: "cats", Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 1}}})
	token := r.do("n1", &fsm.Assign{Experiment: 1, Node: "n1", GPUs: []string{"GPU-1"}}).Token
	r.do("n1", &fsm.Start{Token: token, Node: "n1", BootID: "boot"})
	w := watcher{idleSince: map[fsm.Token]time.Time{}}
	began := r.now
	for _, c := range []struct {
		minute, silent, load int
		want                 string
	}{
		{0, 0, 0, ""}, {29, 0, 0, ""}, {30, 0, 80, ""}, // busy again, so the half hour restarts
		{31, 0, 1, ""}, {60, 0, 0, ""}, {61, 0, 0, "idle"}, {62, 0, 0, ""},
		{70, 4, 0, ""}, {71, 5, 0, "lost"}, {72, 6, 0, ""}, {73, 0, 0, "lost back"}, {74, 0, 0, ""},
	} {
		health := map[string]sched.Health{"n1": {Node: "n1", Heard: time.Duration(c.silent) * time.Minute, GPUs: []sched.GPUHealth{{UUID: "GPU-1", State: "ok", Utilization: c.load}}}}
		r.now = began.Add(time.Duration(c.minute) * time.Minute)
		got := ""
		for _, command := range w.look(r.state.View(), health, r.now) {
			got += command.Kind()
			if lost, is := command.(*fsm.ReportLost); is && lost.Back {
				got += " back"
			}
			r.do("n1", command)
		}
		if got != c.want {
			t.Errorf("minute %d: reported %q, want %q", c.minute, got, c.want)
		}
	}
	// A machine that this leader has never heard from is also offline. A drained machine may be
	// powered off.
	if found := fmt.Sprint(len(w.look(r.state.View(), nil, r.now))); found != "1" {
		t.Errorf("a machine that was never heard gives %s reports", found)
	}
	r.do("root", &fsm.Drain{Node: "n1", On: true})
	if found := w.look(r.state.View(), nil, r.now); len(found) != 0 {
		t.Errorf("a drained machine is reported: %v", found)
	}
}

func TestAGPUWithoutAKnownLoadIsNotIdle(t *testing.T) {
	for _, c := range []struct {
		gpu  sched.GPUHealth
		idle bool
	}{
		{sched.GPUHealth{UUID: "GPU-1", State: "ok"}, true},
		{sched.GPUHealth{UUID: "GPU-1", State: "ok", LoadUnknown: true}, false},
		{sched.GPUHealth{UUID: "GPU-1", State: "suspect"}, false},
		{sched.GPUHealth{UUID: "GPU-1", State: "lost"}, false},
	} {
		a := &fsm.Attempt{Node: "n1", GPUs: []string{c.gpu.UUID}}
		if got := leavesIdle(a, map[string]sched.Health{"n1": {GPUs: []sched.GPUHealth{c.gpu}}}); got != c.idle {
			t.Errorf("%+v is idle: %v", c.gpu, got)
		}
	}
}
