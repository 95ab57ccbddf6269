//go:build full

package browser

import (
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

func TestQueueFormsChangeOnlyWhatWasTyped(t *testing.T) {
	l := newLab(t)
	id := l.submit("minji", "cvlab: {command: python a.py, time_limit: 1h, priority: high}", spec.Request{Name: "paper"})[0]
	x := l.open("/queue?find=paper")
	x.click(".table button[aria-label^='Actions for']")
	x.click(".menu button", "Change time limit")
	x.see("dialog input:focus")
	x.write("2h")
	x.submitUntouched("actions/timelimit.tsx", "dialog form", "experiments.time_limit")
	if got := l.state.View().Experiment(id).TimeLimit; got == nil || time.Duration(got.Limit) != 2*time.Hour {
		t.Errorf("the time limit is %v, want 2h", got)
	}

	// A new view is personal, so it is not stored in the cluster.
	x.until(`!document.querySelector("dialog")`)
	x.click(".bar-top button", "Views")
	x.click(".menu button", "Save view")
	x.see("dialog input:focus")
	x.write("paper")
	x.submitUntouched("parts/views.tsx", "dialog form")
	x.read("paper", ".viewname")
}

func TestReservationFormDefaults(t *testing.T) {
	l := newLab(t, machine("gpu-1", "RTX 4090", 1, 24*gib), machine("gpu-2", "RTX 4090", 1, 24*gib))
	x := l.open("/timeline")
	x.click("#reservations button", "Reserve")
	x.see("dialog form:invalid") // no machine is chosen yet
	x.click("dialog input[value=gpu-2]")
	x.see("dialog form:valid")
	x.pictures("reserve")
	x.submitUntouched("pages/timeline/reservations.tsx", "dialog form", "reservations")
	v := l.state.View()
	r := v.Reservation(1)
	if r == nil || r.For != "minji" || len(r.Nodes) != 1 || r.Nodes[0] != v.FindNode("gpu-2").ID || r.To.Sub(r.From) > 2*time.Hour || r.To.Sub(r.From) < 110*time.Minute {
		t.Errorf("reservation %+v, want gpu-2 for minji for two hours", r)
	}
}

func TestDatasetFormsKeepTheStoredValues(t *testing.T) {
	source := machine("gpu-2", "RTX 4090", 1, 24*gib)
	l := newLab(t, machine("gpu-1", "RTX 4090", 1, 24*gib), source)
	l.apply("minji", &fsm.AddDataset{Name: "pets", Node: source.ID, Path: "/mnt/pets", Tree: petsTree("minji", "a")})
	x := l.openAs("minji", fsm.Member, "/datasets")
	open := func(item string) {
		x.until(`!document.querySelector("dialog")`)
		x.click("button[aria-label='Actions for pets']")
		x.click(".menu button", item)
	}
	open("Share")
	x.click("dialog input[name=lab]")
	x.click("dialog textarea")
	x.write("vision")
	x.click("dialog button.main")
	x.read("Shared with", "[data-dataset] header")
	open("Share")
	x.submitUntouched("pages/datasets/forms.tsx#share", "dialog form")

	open("Change directory")
	x.submitUntouched("pages/datasets/forms.tsx#source", "dialog form")
	l.change(func() {
		if l.scan.Node != "gpu-2" || l.scan.Path != "/mnt/pets" {
			t.Errorf("scanned %s:%s, want gpu-2:/mnt/pets", l.scan.Node, l.scan.Path)
		}
	})
}
