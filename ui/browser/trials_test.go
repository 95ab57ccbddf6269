//go:build full

package browser

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/analysis/search"
)

const searchConfig = `project: tuned
run_name: lr{{lr}}
optimizer: [adam, sgd]
cvlab:
  command: python train.py {--lr} {--optimizer}
  gpus: 0
  search: {trials: 6, seed: 3, metric: val_acc, stop: halving, first_check: 2, ranges: {lr: {min: 0.0001, max: 0.1, log: true}}}
`

// trial runs one trial of a search up to its first check, where it is stopped or completes.
func (l *lab) trial(id uint64, accuracy fsm.Real) {
	v := l.state.View()
	e := v.Experiment(id)
	b := v.Batch(e.Batch)
	node := ""
	for n := range v.Nodes() {
		if n.CPUSlots > 0 && !n.NoExec && !n.Draining {
			node = n.ID
		}
	}
	token := l.apply("leader", &fsm.Assign{Experiment: id, Node: node, Point: search.NewSampler(v, b).Next(e.Ordinal)}).Token
	l.apply(node, &fsm.Start{Token: token, Node: node, BootID: "boot"})
	check := fsm.Check{Step: 2, Best: accuracy}
	stop := search.Judge(b.Spec.Search, check, search.Others(v, b, id, 0))
	class := fsm.ClassCompleted
	l.apply(node, &fsm.ScoreTrial{Token: token, Node: node, Metric: "val_acc", Goal: fsm.Max, FirstCheck: 2, Checks: []fsm.Check{check}, Stop: stop})
	if !stop.IsZero() {
		class = fsm.ClassCancelled
	}
	l.apply(node, &fsm.Finish{Token: token, Node: node, Class: class, Results: &fsm.Results{Metrics: []fsm.Metric{{Name: "val_acc", Last: accuracy, Min: accuracy, Max: accuracy}}}})
}

func TestASearchOnItsPages(t *testing.T) {
	l := newLab(t)
	l.submit("ana", searchConfig, spec.Request{})
	for i, accuracy := range []fsm.Real{0.8, 0.9, 0.3} {
		l.trial(uint64(i+1), accuracy)
	}
	x := l.open("/projects/tuned?sweep=1")
	x.read("3 of 6 trials finished · 1 stopped early · seed 3", ".search-status")
	x.click(".search-status summary")
	x.read("0.0001 to 0.1, log scale", ".search-plan")
	x.read("Best so far: #2", ".search-status")
	x.accessible()
	x.pictures("search")

	x.goTo("/runs/3")
	x.read("rank 3 of 3 trials")
	x.click("button", "Continue")
	x.goTo("/projects/tuned?sweep=1")
	x.read("2 of 6 trials finished · 0 stopped early", ".search-status")

	x.click("button", "Add trials")
	x.submitUntouched("pages/projects/extend.tsx", "dialog form", "experiments", "batches.count", "batches.extensions", "batches.spec.search.trials", "batches.spec.search.added")
	x.read("2 of 12 trials finished", ".search-status")

	x.goTo("/execute?from=4")
	x.read("trials: 6", ".cm-content")
	x.read("With seed 3", ".search-status")
	x.pictures("search-preview")
}
