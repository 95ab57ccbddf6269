package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// resumableSpec returns the spec of a resumable run on one GPU.
func resumableSpec(limit time.Duration) fsm.Spec {
	return fsm.Spec{
		Project: "cats", Command: []string{"python", "train.py"}, Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 1},
		Resumable: new(true), TimeLimit: fsm.Duration(limit),
	}
}

// startOnGPU starts an experiment on the lab's GPU, from its newest checkpoint if it has one.
func (l *lab) startOnGPU(id uint64) fsm.Token {
	l.t.Helper()
	start := &fsm.Start{Token: l.apply(&fsm.Assign{Experiment: id, Node: nodeA, GPUs: []string{gpuA}}).Token, Node: nodeA, BootID: "boot1"}
	if saved := l.state.View().Checkpoints(id); len(saved) > 0 {
		start.Resumed = &fsm.Resumed{Token: saved[0].Token, Seq: saved[0].Seq}
	}
	l.apply(start)
	return start.Token
}

// pause pauses an attempt for another experiment, as the planner and a worker do.
func (l *lab) pause(token fsm.Token, waiting uint64) {
	l.t.Helper()
	l.apply(&fsm.RequestPause{Token: token, Experiment: waiting})
	l.apply(&fsm.Publish{Token: token, Node: nodeA, Seq: 1, Path: "last.pt", Files: 1, Digest: strings.Repeat("a", 64)})
	l.apply(&fsm.ConfirmPause{Token: token, Node: nodeA})
	l.finish(token, fsm.ClassPaused, 143)
}

// startOver records that the program of a new experiment started over, and returns the experiment.
func (l *lab) startOver(user string, s fsm.Spec) uint64 {
	l.t.Helper()
	id, other := l.submit(user, s), l.submit("bob", resumableSpec(0))
	l.pause(l.startOnGPU(id), other)
	l.apply(&fsm.ReportResume{Token: l.startOnGPU(id), Node: nodeA, Verdict: fsm.VerdictStartedOver})
	return id
}

func read[T any](l *lab, token, path string) T {
	l.t.Helper()
	return decoded[T](l.t, l.want(200, "GET", path, token, ""))
}

func TestPausedRunIsShownAsPaused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := plannedLab(t)
		long := l.submit("ana", resumableSpec(100*time.Hour))
		token := l.startOnGPU(long)
		time.Sleep(time.Hour)
		secret := resumableSpec(10 * time.Minute)
		secret.Project = "skunkworks"
		secret.Name = "canary-name"
		short := l.submit("bob", secret)
		l.want(200, "PATCH", "/api/readers", tokenBob, `{"project": "skunkworks", "add": ["vera"]}`)

		l.apply(&fsm.RequestPause{Token: token, Experiment: short})
		if d := read[api.Detail](l, tokenAna, "/api/queue/1"); d.Status != fsm.Running || d.Paused != nil || d.Pausing == nil || d.Pausing.For != short {
			t.Errorf("after the request: %+v", d.Experiment)
		}
		if spans := read[api.Timeline](l, tokenAna, "/api/timeline").GPUs[0].Spans; !spans[0].Pauses {
			t.Errorf("the timeline does not announce the pause: %+v", spans)
		}

		l.pause(token, short)
		l.startOnGPU(short)
		d := read[api.Detail](l, tokenAna, "/api/queue/1")
		const reason = "Paused to let run 2 of bob start"
		if p := d.Paused; d.Status != fsm.Pending || p == nil || p.Reason != reason || !p.Since.Equal(time.Now()) || d.Pausing != nil || d.Conditions.Requeue().Message != "" {
			t.Fatalf("after the pause: %+v", d.Experiment)
		}
		if got := d.ExpectedStart.LeftText(time.Now()); got != "10m" {
			t.Errorf("it continues in %s, want 10m", got)
		}
		if got, want := d.Attempts[0].Sentence, "paused on gpu1 after 1h, to let run 2 start"; got != want {
			t.Errorf("its attempt: %q, want %q", got, want)
		}
		why := read[api.Explanation](l, tokenAna, "/api/queue/1/why")
		if got := why.Headline(time.Now().UTC()); !strings.HasPrefix(got, reason+" · 1st in line · continues about 01:10") {
			t.Errorf("why: %q", got)
		}
		if q := read[api.Queue](l, tokenAna, "/api/queue?text=status:paused"); len(q.Experiments) != 1 || q.Paused != 1 || q.Counts[fsm.Pending] != 1 {
			t.Errorf("the paused experiments: %+v", q)
		}
		if s := read[api.Sweep](l, tokenAna, "/api/sweeps/1"); s.Paused != 1 {
			t.Errorf("its sweep: %+v", s)
		}
		if spans := read[api.Timeline](l, tokenAna, "/api/timeline").GPUs[0].Spans; len(spans) != 2 || !spans[1].Paused || !spans[1].From.Equal(d.ExpectedStart.At) {
			t.Errorf("the timeline: %+v", spans)
		}
		for _, path := range []string{"/api/queue", "/api/queue/1", "/api/queue/1/why", "/api/timeline", "/api/availability"} {
			if body := l.want(200, "GET", path, tokenAna, "").Body.String(); strings.Contains(body, "canary") || strings.Contains(body, "skunkworks") {
				t.Errorf("%s reveals the private run: %s", path, body)
			}
		}
	})
}

func TestFollowAcrossAPause(t *testing.T) {
	l := plannedLab(t)
	long, short := l.submit("ana", resumableSpec(100*time.Hour)), l.submit("bob", resumableSpec(time.Hour))
	first := l.startOnGPU(long)
	l.write(first, "epoch 1\n")
	l.pause(first, short)
	borrower := l.startOnGPU(short)

	f := startFollow(t, l.client(l.serve(), tokenAna), long, client.LogOptions{})
	within(t, "the note about the pause", func() bool {
		_, notes := f.so()
		return slices.ContainsFunc(notes, func(note string) bool {
			return strings.HasPrefix(note, "Paused to let run 2 of bob start; expected to continue in about ")
		})
	})
	l.finish(borrower, fsm.ClassCompleted, 0)
	second := l.startOnGPU(long)
	l.write(second, "epoch 2\n")
	within(t, "the output of both attempts", func() bool {
		text, _ := f.so()
		return text == "epoch 1\nepoch 2\n"
	})
	l.finish(second, fsm.ClassCompleted, 0)
	if err := f.group.Wait(); err != nil || f.final.Status != fsm.Completed {
		t.Errorf("the stream ended with %+v, %v", f.final, err)
	}
}

func TestResumableOptionChanges(t *testing.T) {
	l := newLab(t)
	l.want(201, "POST", "/api/queue/add", tokenAna, `{"command": ["python", "train.py"], "resumable": true}`)
	for _, c := range []struct {
		value  string
		option api.Choice
		reason string
	}{
		{`false`, api.No, "opted out"}, {`"auto"`, api.Auto, "not been seen"}, {`"On"`, api.Yes, "declared"},
	} {
		l.want(200, "PATCH", "/api/queue/1", tokenAna, `{"resumable": `+c.value+`}`)
		d := read[api.Detail](l, tokenBob, "/api/queue/1")
		if r := d.Resumable; r.Option != c.option || r.Value != (c.option == api.Yes) || !strings.Contains(r.Reason, c.reason) {
			t.Errorf("after %s: %+v", c.value, r)
		}
		if listed := slices.ContainsFunc(d.Spec.Options, func(p fsm.Param) bool { return p.Key == "resumable" }); listed != (c.option != api.Auto) {
			t.Errorf("after %s, its options are %s", c.value, d.Spec.Options)
		}
	}
	l.want(403, "PATCH", "/api/queue/1", tokenBob, `{"resumable": false}`)
	l.want(400, "PATCH", "/api/queue/1", tokenAna, `{"resumable": ""}`)
	if body := l.want(400, "PATCH", "/api/queue/1", tokenAna, `{"resumable": "maybe"}`).Body.String(); !strings.Contains(body, "yes, no or auto") {
		t.Errorf("the error does not list the choices: %s", body)
	}
}

func TestResumeRecords(t *testing.T) {
	l := newLab(t)
	s := resumableSpec(0)
	s.Command = []string{"env", "HF_TOKEN=" + canary(1), "python", "train.py"}
	id := l.startOver("ana", s)

	records := read[api.ResumeRecords](l, tokenBob, "/api/resumable").Records
	if len(records) != 1 || records[0].Verdict != api.StartedOver || records[0].Experiment != id || !strings.HasSuffix(records[0].Program, "train.py") || strings.Contains(records[0].Program, canary(1)) {
		t.Fatalf("records: %+v", records)
	}
	if own := read[api.ResumeRecords](l, tokenBob, "/api/resumable?user=me").Records; len(own) != 0 {
		t.Errorf("bob's records: %+v", own)
	}
	if d := read[api.Detail](l, tokenAna, "/api/queue/1"); d.Resumable.Value || d.Resumable.Record != api.StartedOver || d.Attempts[1].Verdict != api.StartedOver {
		t.Errorf("after it started over: %+v, %+v", d.Resumable, d.Attempts)
	}
	again := fmt.Sprintf(`{"command": ["env", "HF_TOKEN=%s", "python", "train.py"], "resumable": true}`, canary(1))
	if body := l.want(200, "POST", "/api/queue/preview", tokenAna, again).Body.String(); !strings.Contains(body, "cvlab resumable clear 1") {
		t.Errorf("a new submission is not warned: %s", body)
	}
	l.want(200, "PATCH", "/api/readers", tokenAdmin, `{"project": "cats", "add": ["ana"]}`)
	if hidden := read[api.ResumeRecords](l, tokenViewer, "/api/resumable").Records; len(hidden) != 0 {
		t.Errorf("a private project's program is listed: %+v", hidden)
	}
	l.want(200, "PATCH", "/api/readers", tokenAdmin, `{"project": "cats", "add": ["bob"]}`)

	l.want(403, "DELETE", "/api/resumable/1", tokenBob, "")
	l.want(200, "DELETE", "/api/resumable/1", tokenAna, "")
	l.want(404, "DELETE", "/api/resumable/1", tokenAna, "")
	if r := read[api.Detail](l, tokenAna, "/api/queue/1").Resumable; !r.Value || r.Record != "" {
		t.Errorf("after clearing the record: %+v", r)
	}
}

func TestTimeSlicingSettings(t *testing.T) {
	l := newLab(t)
	if s := read[api.Scheduling](l, tokenViewer, "/api/scheduling"); !s.TimeSlicing || s.MinSlice != 1800 || !s.TimeSlicingAvailable {
		t.Errorf("a new cluster has %+v", s)
	}
	if r := read[api.Shares](l, tokenViewer, "/api/shares").Rates; r.Resumable >= 1 || r.High <= 1 {
		t.Errorf("rates: %+v", r)
	}
	l.want(403, "PATCH", "/api/scheduling", tokenAna, `{"time_slicing": false}`)
	l.want(422, "PATCH", "/api/scheduling", tokenAdmin, `{"min_slice": 0}`)
	s := decoded[api.Scheduling](t, l.want(200, "PATCH", "/api/scheduling", tokenAdmin, `{"time_slicing": false, "min_slice": "1h"}`))
	if s.TimeSlicing || s.MinSlice != 3600 {
		t.Errorf("after the change: %+v", s)
	}
	if body := l.want(201, "POST", "/api/queue/add", tokenAna, `{"command": ["true"], "resumable": true}`).Body.String(); !strings.Contains(body, "api.slicing_off") {
		t.Errorf("a resumable submission is not warned: %s", body)
	}
}

func TestHighCanBeRestricted(t *testing.T) {
	l := newLab(t)
	submit := func(token, priority string) (fsm.Priority, int) {
		added := decoded[api.Added](t, l.want(201, "POST", "/api/queue/add", token, `{"command": ["true"], "device": "cpu", "priority": "`+priority+`"}`))
		return added.Experiments[0].Priority, len(added.Warnings)
	}
	if got, warnings := submit(tokenAna, "high"); got != fsm.High || warnings != 0 {
		t.Errorf("by default: %s with %d warnings", got, warnings)
	}
	l.want(200, "PATCH", "/api/limits", tokenAdmin, `{"everyone": true, "high": false}`)
	if limit := decoded[api.Limit](t, l.want(200, "PATCH", "/api/limits", tokenAdmin, `{"user": "bob", "high": true}`)); !limit.High || !slices.Equal(limit.Set, []string{"high"}) {
		t.Errorf("bob's limit: %+v", limit)
	}
	for _, priority := range []string{"high", "urgent"} {
		if got, warnings := submit(tokenAna, priority); got != fsm.Normal || warnings != 1 {
			t.Errorf("%s without the right: %s with %d warnings", priority, got, warnings)
		}
	}
	for token, want := range map[string]bool{tokenAna: false, tokenBob: true, tokenAdmin: true} {
		if got, _ := submit(token, "high"); (got == fsm.High) != want || read[api.Me](l, token, "/api/me").High != want {
			t.Errorf("%s gets %s", token, got)
		}
	}
	l.want(403, "PATCH", "/api/queue/2", tokenAna, `{"priority": "high"}`)
	if added := decoded[api.Added](t, l.want(201, "POST", "/api/queue/1/rerun", tokenAna, `{}`)); added.Experiments[0].Priority != fsm.Normal {
		t.Errorf("a rerun has the priority %s", added.Experiments[0].Priority)
	}
	l.want(200, "POST", "/api/queue/1/cancel", tokenAna, "")
	l.want(403, "POST", "/api/queue/1/retry", tokenAna, "")
	l.want(200, "PATCH", "/api/queue/1", tokenAna, `{"priority": "normal"}`)
	l.want(200, "POST", "/api/queue/1/retry", tokenAna, "")
}
