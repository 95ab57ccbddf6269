package server

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestResourcesAreLiveAndThenFinal(t *testing.T) {
	l := story(t)
	token := l.state.View().Experiment(3).Token
	l.devices = []api.Device{{ID: nodeA, Usage: []api.RunResources{
		{Token: l.state.View().Experiment(1).Token, PeakMemory: 1},
		{Token: token, CPUs: new(2.5), Memory: new(uint64(7)), PeakMemory: 9},
	}}}
	get := func() *api.Resources {
		return decoded[api.Detail](t, l.ask("GET", "/api/queue/3", tokenViewer, "")).Attempts[0].Resources
	}
	if r := get(); r == nil || r.CPUs == nil || *r.CPUs != 2.5 || r.PeakMemory != 9 {
		t.Errorf("while it runs: %+v", r)
	}
	l.apply(&fsm.Finish{Token: token, Node: nodeA, Class: fsm.ClassCompleted, Usage: &fsm.ResourceUsage{CPUTime: 1500, ShareMilliCPUs: 4500, PeakMemory: 11, WrittenBytes: 5}})
	if r := get(); r == nil || r.CPUs != nil || r.Memory != nil || r.CPUSeconds != 1.5 || r.MeanCPUs <= 0 || r.CPUShare != 4.5 || r.PeakMemory != 11 || r.WrittenBytes != 5 {
		t.Errorf("after its end: %+v", r)
	}
}

func TestWhyExplainsAStall(t *testing.T) {
	l := story(t)
	why := func() api.Explanation {
		return decoded[api.Explanation](t, l.ask("GET", "/api/queue/3/why", tokenViewer, ""))
	}
	if x := why(); x.Conditions.Has(api.ConditionStalled) || x.HasStacks {
		t.Errorf("before the stall: %+v", x)
	}
	l.stalled = 3
	if x := why(); !x.Conditions.Has(api.ConditionStalled) || !x.HasStacks || x.Left != nil {
		t.Errorf("during the stall: %+v", x)
	}
	token := l.state.View().Experiment(3).Token
	l.apply(&fsm.ReportStall{Token: token, Quiet: 1})
	l.apply(&fsm.Finish{Token: token, Node: nodeA, Class: fsm.ClassTimeLimit})
	if x := why(); x.Conditions.Has(api.ConditionStalled) || !x.HasStacks {
		t.Errorf("after the stalled run has ended: %+v", x)
	}
}
