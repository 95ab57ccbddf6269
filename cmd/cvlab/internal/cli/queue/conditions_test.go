package queue

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

func TestNewConditionIsPrinted(t *testing.T) {
	const text, remedy = "Its GPU is throttled", "Check the fans of gpu2"
	conditions := api.Conditions{
		{Type: api.ConditionSlow, Severity: api.SeverityWarning, Message: "Slow"},
		{Type: "throttled", Severity: api.SeverityError, Message: text, Remedy: remedy, Codes: api.Codes{"message": message.New("newer.code")}},
	}
	e := api.Experiment{ID: 7, Name: "vit", Status: fsm.Running, Conditions: conditions}
	why := api.Explanation{ID: 7, Status: fsm.Running, Sentence: "running", Conditions: conditions}
	show := func(ios *term.IO) error { return printDetail(ios, 7, shown{Experiment: e}) }

	wantPrinted(t, func(ios *term.IO) error { return printWhy(ios, 7, explanation{Explanation: why}) }, text+" "+remedy)
	wantPrinted(t, printing(api.Queue{Experiments: []api.Experiment{e}}), "Slow; "+text)
	wantPrinted(t, show, "why Slow; "+text)
	if got := strings.Join(briefWhy(why, 0, time.Now()), "\n"); !strings.HasPrefix(got, "running\n"+text+"\n"+remedy+"\n") {
		t.Errorf("the brief explanation lacks the worst condition:\n%s", got)
	}
	screen := &term.Buffer{Width: 80}
	if err := show(&term.IO{Stdout: screen}); err != nil || !strings.Contains(screen.String(), remedy) {
		t.Errorf("show lacks the remedy on a terminal (%v):\n%s", err, screen)
	}
}

func TestWhyExplainsTheActivityByThePace(t *testing.T) {
	why := api.Explanation{
		ID: 7, Status: fsm.Running, Sentence: "running", Activity: "activity",
		Conditions: slices.Concat(condition(api.ConditionSlow, "slow"), condition(api.ConditionWarning, "warning")),
		Left:       &api.Estimate{At: time.Now(), Basis: "its pace"}, Hints: []string{"hint"}, Waited: []string{"waited"},
	}
	const want = "running warning activity slow Expected to finish any moment, based on its pace hint waited"
	wantPrinted(t, func(ios *term.IO) error { return printWhy(ios, 7, explanation{Explanation: why}) }, want)
}
