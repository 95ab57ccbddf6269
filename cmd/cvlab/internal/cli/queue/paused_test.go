package queue

import (
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestPausedRunIsPrinted(t *testing.T) {
	// The printers read the clock, so the expected time is far enough away to have a stable text.
	now := time.Now()
	start := &api.Estimate{At: now.Add(40*24*time.Hour + 30*time.Minute), Basis: "the queue"}
	clock := api.ClockText(start.At, now)
	pause := &api.Pause{Since: now.Add(-50*time.Hour - time.Minute), For: 9, Reason: "Paused to let run 9 of bob start"}
	e := api.Experiment{ID: 7, Name: "vit", User: "ana", Status: fsm.Pending, Priority: fsm.Normal, Position: 2, Reason: "all 4 GPUs busy", Paused: pause, ExpectedStart: start}
	lost := api.Experiment{ID: 8, Status: fsm.Pending, Reason: "all 4 GPUs busy", Conditions: condition(api.ConditionOutage, "gpu2 went offline")}

	page := api.Queue{Experiments: []api.Experiment{e, lost}, Counts: map[fsm.Status]int{fsm.Pending: 2}, Paused: 1}
	wantPrinted(t, printing(page), "2 pending (1 paused)",
		"7 vit paused - ana - 2d02h ago continues in 40d00h - "+pause.Reason, "gpu2 went offline; all 4 GPUs busy")

	d := api.Detail{Experiment: e, Resumable: api.Resumable{Value: true, Reason: "its owner declared it"}}
	wantPrinted(t, func(ios *term.IO) error { return printDetail(ios, 7, shown{Detail: d}) },
		"status paused why "+pause.Reason, "continues about "+clock+", 2nd in line", "resumable yes: its owner declared it")

	why := api.Explanation{ID: 7, Status: fsm.Pending, Sentence: e.Reason, Line: 2, Paused: pause, Estimate: start}
	headline := pause.Reason + " · 2nd in line · continues about " + clock
	wantPrinted(t, func(ios *term.IO) error { return printWhy(ios, 7, explanation{Explanation: why}) },
		headline+" all 4 GPUs busy", "Continues in 40d00h, based on the queue")

	x := overview{Waiting: []api.Experiment{e}, Next: []api.Explanation{why}, Availability: api.Availability{Free: []api.FreeGPUs{{GPUs: 1}}}}
	wantPrinted(t, func(ios *term.IO) error { return printOverview(ios, x, now) }, "7 vit paused "+headline, "Available on one machine: 1 GPU now")
}

func TestWhyExplainsAMissingEstimate(t *testing.T) {
	const overrun = "run 47 is taking far longer than expected"
	for status, want := range map[fsm.Status]string{fsm.Pending: "No start estimate: ", fsm.Running: "Remaining time unknown: "} {
		why := explanation{Status: status, NoEstimate: overrun}
		wantPrinted(t, func(ios *term.IO) error { return printWhy(ios, 7, why) }, want+overrun)
	}
}

func TestResumeRecordsArePrinted(t *testing.T) {
	found := api.ResumeRecords{Records: []api.ResumeRecord{
		{User: "ana", Program: "python train.py", Verdict: api.Resumed, Experiment: 3},
		{User: "bob", Program: "python \x1b[2Jfit.py", Verdict: api.StartedOver, Experiment: 5},
	}}
	wantPrinted(t, func(ios *term.IO) error { return printResumeRecords(ios, found) }, "ana python train.py resumed 3", "fit.py started over 5")
}
