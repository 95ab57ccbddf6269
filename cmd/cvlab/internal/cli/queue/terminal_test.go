package queue

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestShowOnTerminalAndInPipe(t *testing.T) {
	const cause = "KeyError: lr"
	token := fsm.Token{Index: 4}
	d := shown{devices: []api.Device{{GPUs: []api.GPU{{UUID: "GPU-a"}, {UUID: "GPU-b", Index: 3}}}},
		Experiment:  api.Experiment{Status: fsm.Failed, Message: cause},
		Checkpoints: []api.Checkpoint{{Attempt: 1, Seq: 66, Token: token, Path: "checkpoints/last.pt"}},
		Attempts: []api.Attempt{
			{Number: 1, GPUs: []string{"GPU-b"}, Sentence: "failed on m1: " + cause},
			{Number: 2, GPUs: []string{"GPU-a", "GPU-b"}, Sentence: "failed on m1: " + cause, Verdict: api.Resumed, Resumed: &api.CheckpointRef{Attempt: 1, Seq: 66, Token: token}},
		}}
	wantPrinted(t, func(ios *term.IO) error { return printDetail(ios, 7, shown{Detail: d.Detail}) },
		"GPU-a GPU-b - - resumed from checkpoints/last.pt of attempt 1")
	screen := &term.Buffer{Width: 200}
	if err := printDetail(&term.IO{Stdout: screen}, 7, d); err != nil {
		t.Fatal(err)
	}
	got := strings.Join(strings.Fields(screen.String()), " ")
	if strings.Count(got, cause) != 1 || !strings.Contains(got, "2 0,3 - resumed from checkpoints/last.pt of attempt 1") {
		t.Errorf("want the error once, GPU indexes and the checkpoint's path:\n%s", screen)
	}
}

// watchResponses runs a piped watch that gets one response for each tick, and is then rejected.
func watchResponses(t *testing.T, asJSON bool) (stdout, stderr string) {
	t.Helper()
	page := func(status fsm.Status, reason string) listing {
		list := []api.Experiment{{ID: 7, Name: "vit", Status: status, Reason: reason}}
		return listing{page: api.Queue{Experiments: list}, rows: display.Unfold(list)}
	}
	down := errors.New("connection refused")
	revoked := &api.Error{Status: http.StatusUnauthorized}
	responses := []struct {
		listing
		err error
	}{
		{page(fsm.Pending, "seen 5s ago"), nil}, {page(fsm.Pending, "seen 6s ago"), nil},
		{err: down}, {err: down}, {page(fsm.Running, ""), nil}, {err: revoked},
	}
	ticks := make(chan time.Time)
	close(ticks)
	w := &watcher{outdated: func() error { return nil }, list: func(context.Context) (listing, error) {
		next := responses[0]
		responses = responses[1:]
		return next.listing, next.err
	}}
	var out, errs strings.Builder
	if err := w.log(t.Context(), &term.IO{Stdout: &out, Stderr: &errs, JSON: asJSON}, ticks); !errors.Is(err, revoked) {
		t.Errorf("the watch ended with %v, want the rejection", err)
	}
	return out.String(), errs.String()
}

func TestWatchInPipePrintsChanges(t *testing.T) {
	out, errs := watchResponses(t, false)
	if strings.Count(out, "7   vit") != 2 || !strings.Contains(out, "  running  ") || strings.Contains(out, "6s ago") {
		t.Errorf("want the first list and the one change:\n%s", out)
	}
	if strings.Count(errs, "connection refused") != 1 {
		t.Errorf("want one warning for the outage, got %q", errs)
	}
	out, _ = watchResponses(t, true)
	documents := json.NewDecoder(strings.NewReader(out))
	for _, want := range []fsm.Status{fsm.Pending, fsm.Running} {
		var page struct{ Experiments []struct{ Status fsm.Status } }
		if err := documents.Decode(&page); err != nil || page.Experiments[0].Status != want {
			t.Fatalf("want a JSON document with a %s run, got %v in\n%s", want, err, out)
		}
	}
}

func TestWhyGroupsIdenticalLines(t *testing.T) {
	x := api.Explanation{Conditions: condition(api.ConditionOutage, "gpu4 went offline")}
	for _, name := range []string{"gpu1", "gpu2", "gpu3"} {
		x.Nodes = append(x.Nodes, api.NodeReason{Node: name, Name: name, Sentence: "too small"})
		for i := range 2 {
			x.GPUs = append(x.GPUs, api.GPUReason{Node: name, Index: i, Sentence: "has 24 GiB"})
		}
	}
	x.GPUs[3].Sentence = "has 12 GiB"
	screen := &term.Buffer{Width: 80}
	if err := printWhy(&term.IO{Stdout: screen, Stderr: screen}, 7, explanation{Explanation: x}); err != nil {
		t.Fatal(err)
	}
	want := "gpu4 went offline 2 machines too small (gpu1, gpu3) GPU 0,1 has 24 GiB gpu2 too small GPU 0 has 24 GiB GPU 1 has 12 GiB"
	if got := strings.Join(strings.Fields(screen.String()), " "); got != want {
		t.Errorf("got\n%s\nwant %s", screen, want)
	}
}

func TestBriefWhy(t *testing.T) {
	now := time.Now()
	long := strings.Repeat("and so on ", 40)
	for want, x := range map[string]api.Explanation{
		"All 6 GPUs busy · 2nd in line · start time unknown\nTo start it: a free GPU\nMore: cvlab why 7 --details": {
			Status: fsm.Pending, Summary: "all 6 GPUs busy", Sentence: long, Line: 2, Start: "a free GPU", Nodes: make([]api.NodeReason, 6),
		},
		"Expected to finish":       {Status: fsm.Running, Sentence: "running", Left: &api.Estimate{At: now.Add(time.Hour)}},
		"\nno progress":            {Status: fsm.Running, Sentence: long, Conditions: condition(api.ConditionStalled, "no progress "+long)},
		"gpu4 went offline":        {Status: fsm.Running, Sentence: "running", Conditions: condition(api.ConditionOutage, "gpu4 went offline")},
		"lr\nOutput: cvlab logs 7": {Status: fsm.Failed, Sentence: "failed:\nKeyError: lr"},
		"remedy":                   {Status: fsm.Failed, Sentence: "failed: \x1b[2J" + long + "remedy"},
		"GPU utilization 9%\nWhere it spends its time: cvlab stack 7": {Status: fsm.Running, Sentence: "running", Activity: "GPU utilization 9%"},
		"completed\nMore: cvlab why 7":                                {Status: fsm.Completed, Sentence: "completed", Waited: []string{long}},
	} {
		x.ID = 7
		for _, width := range []int{80, 120} {
			lines := briefWhy(x, width, now)
			text := strings.Join(lines, "\n")
			tooWide := slices.ContainsFunc(lines, func(line string) bool { return term.Columns(line) > width })
			if tooWide || !strings.Contains(text, want) || strings.Contains(text, "\x1b") {
				t.Errorf("want %q within %d columns:\n%s", want, width, text)
			}
		}
	}
}

func TestBriefWhyKeepsACommandWhole(t *testing.T) {
	command := "cvlab retry 7 --dataset ana/voc=/data/" + strings.Repeat("voc/", 20)
	advice := strings.Repeat("and so on ", 40) + "try: " + command
	for _, x := range []api.Explanation{
		{Status: fsm.Failed, Sentence: "failed", Hints: []string{advice}},
		{Status: fsm.Running, Sentence: advice},
	} {
		if lines := briefWhy(x, 80, time.Now()); !slices.Contains(lines, "  "+command) {
			t.Errorf("got %q", lines)
		}
	}
}
