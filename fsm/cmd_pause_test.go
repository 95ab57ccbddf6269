package fsm_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
)

type slicingScenario struct {
	name string
	play func(*testing.T) *lab
}

// slicingScenarios returns the scenarios of time-slicing. Each checks its rules and returns its
// lab, so that its log can be recorded.
func slicingScenarios() []slicingScenario {
	return []slicingScenario{
		{"requeue", pauseRequeues}, {"races", pauseRaces}, {"gang", gangPauses}, {"time limit", pausesShareTheLimit},
		{"growth", pausesAreBounded}, {"checkpoints", pauseCheckpointsAreKept}, {"terms", termsAreFixed},
		{"borrowing", borrowedGPUsReturn}, {"learning", programsAreLearned}, {"records", recordsAreBounded},
		{"charges", chargesFollowTerms}, {"high", highCanBeRestricted}, {"privacy", pausesKeepPrivacy},
		{"raise", raiseDropsEvidenceByName}, {"additions", additionsAreRejected}, {"fingerprints", proofFollowsTheFingerprint},
		{"outlooks", outlooksEndWithTheirAttempts}, {"furthest", furthestAttemptsAreContinued},
	}
}

func TestSlicing(t *testing.T) {
	for _, s := range slicingScenarios() {
		t.Run(s.name, func(t *testing.T) {
			l := s.play(t)
			l.compare(restored(t, snapshot(t, l.state)))
		})
	}
}

// slicingLab is a resourceLab in which bob's experiment waits, and ana is notified of everything.
func slicingLab(t fataler) *lab {
	l := resourceLab(t)
	l.by("bob", &fsm.Submit{Spec: sweep(1)})
	l.ok(&fsm.Subscribe{Subscription: fsm.Subscription{ID: "s", User: "ana", URL: "https://chat.example/s"}})
	return l
}

// waiter is bob's experiment in a slicingLab.
const waiter = 1

func declared(s *fsm.Spec) {
	s.Command = []string{"python", "train.py"}
	s.Resumable = new(true)
}

func undeclared(s *fsm.Spec) { s.Command = []string{"python", "train.py"} }

// runOn starts the next attempt on GPU a-0, with the files of the last one if there is one.
func (l *lab) runOn(id uint64) fsm.Token {
	l.t.Helper()
	start := &fsm.Start{Node: "a", BootID: "boot"}
	if e := l.experiment(id); e.Attempts > 0 {
		start.Restored = &fsm.Restored{Token: e.Token}
	}
	start.Token = l.ok(&fsm.Assign{Experiment: id, Node: "a", GPUs: []string{"a-0"}}).Token
	l.ok(start)
	return start.Token
}

// pauseAfter lets an attempt on machine a run for d, and pauses it.
func (l *lab) pauseAfter(token fsm.Token, d time.Duration) {
	l.t.Helper()
	l.now = l.now.Add(d)
	l.ok(&fsm.RequestPause{Token: token, Experiment: waiter})
	l.ok(&fsm.ConfirmPause{Token: token, Node: "a"})
	l.finish(token, fsm.ClassPaused)
}

func (l *lab) finish(token fsm.Token, class fsm.Class) {
	l.t.Helper()
	l.ok(&fsm.Finish{Token: token, Node: "a", Class: class})
}

func (l *lab) save(token fsm.Token, seq uint64) {
	l.t.Helper()
	l.ok(&fsm.Publish{Token: token, Node: "a", Seq: seq, Path: "last.pt", Files: 1, Digest: digestOf(fmt.Sprint(seq))})
}

func (l *lab) verdict(token fsm.Token, v fsm.Verdict) {
	l.t.Helper()
	l.ok(&fsm.ReportResume{Token: token, Node: "a", Verdict: v})
}

func wantEqual[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func pauseRequeues(t *testing.T) *lab {
	l := slicingLab(t)
	id := l.submitWith(declared)
	token := l.runOn(id)
	l.pauseAfter(token, 10*time.Second)
	e := l.experiment(id)
	if !e.IsPaused() || e.Failures+e.Losses > 0 || !e.NotBefore.IsZero() || e.AvoidNode != "" || len(l.state.View().Node("a").Strikes) > 0 {
		t.Errorf("the pause has a cost: %+v", e)
	}
	wantEqual(t, "pause", e.Paused, &fsm.Paused{Since: l.now, For: waiter})
	wantEqual(t, "service", e.Served, fsm.Duration(10*time.Second))
	l.finish(token, fsm.ClassPaused) // a duplicate
	wantEqual(t, "pauses", l.experiment(id).Pauses, 1)

	l.ok(&fsm.Hold{Experiments: []uint64{id}})
	wantEqual(t, "paused while held", l.experiment(id).IsPaused(), false)
	l.ok(&fsm.Release{Experiments: []uint64{id}})
	l.ok(&fsm.Withdraw{Token: l.ok(&fsm.Assign{Experiment: id, Node: "a", GPUs: []string{"a-0"}}).Token})
	wantEqual(t, "paused after a withdrawn attempt", l.experiment(id).IsPaused(), true)

	token = l.run(id, "a", "a-0")
	next := l.state.View().Attempt(token)
	if v := l.state.View(); l.experiment(id).Paused != nil || !v.FollowsPause(next) || next.Service(l.now.Add(time.Second)) != 11*time.Second {
		t.Errorf("continued as %+v", next)
	}
	l.pauseAfter(next.Token, time.Hour)
	l.ok(&fsm.Cancel{Experiments: []uint64{id}})
	if e := l.experiment(id); e.Status != fsm.Cancelled || e.Paused != nil {
		t.Errorf("cancelled during a pause: %+v", e)
	}
	l.wantOutbox(t, "")
	return l
}

func pauseRaces(t *testing.T) *lab {
	l := slicingLab(t)
	confirm := func(token fsm.Token) { l.ok(&fsm.ConfirmPause{Token: token, Node: "a"}) }
	withdraw := func(token fsm.Token) { l.ok(&fsm.WithdrawPause{Token: token}) }
	for _, c := range []struct {
		name      string
		meanwhile func(fsm.Token)
		reported  fsm.Class
		class     fsm.Class
		status    fsm.Status
	}{
		{"completes while stopping", confirm, fsm.ClassCompleted, fsm.ClassCompleted, fsm.Completed},
		{"stopped like a preempted run", confirm, fsm.ClassPreempted, fsm.ClassPaused, fsm.Pending},
		{"exits on the signal", func(fsm.Token) {}, fsm.ClassPreempted, fsm.ClassPaused, fsm.Pending},
		{"exits after the withdrawal", withdraw, fsm.ClassPaused, fsm.ClassPaused, fsm.Pending},
		{"fails before a checkpoint", func(fsm.Token) {}, fsm.ClassUserError, fsm.ClassUserError, fsm.Failed},
		{"cancelled while stopping", func(token fsm.Token) {
			confirm(token)
			l.ok(&fsm.Cancel{Experiments: []uint64{l.state.View().Attempt(token).Experiment}})
		}, fsm.ClassPaused, fsm.ClassCancelled, fsm.Cancelled},
		{"drained", func(token fsm.Token) {
			l.ok(&fsm.Drain{Node: "a", On: true, Now: true})
			l.refuses(&fsm.ConfirmPause{Token: token, Node: "a"}, "state.pause_not_requested")
			l.ok(&fsm.Drain{Node: "a"})
		}, fsm.ClassPaused, fsm.ClassPreempted, fsm.Pending},
		{"no longer needed", func(token fsm.Token) {
			l.ok(&fsm.Cancel{Experiments: []uint64{waiter}})
			l.refuses(&fsm.ConfirmPause{Token: token, Node: "a"}, "state.pause_not_requested")
		}, fsm.ClassCompleted, fsm.ClassCompleted, fsm.Completed},
	} {
		id := l.submitWith(declared)
		token := l.runOn(id)
		l.ok(&fsm.RequestPause{Token: token, Experiment: waiter})
		c.meanwhile(token)
		l.finish(token, c.reported)
		l.finish(token, c.reported) // a duplicate
		if e := l.experiment(id); e.Class != c.class || e.Status != c.status || e.IsPaused() != (c.class == fsm.ClassPaused) || e.Losses > 0 {
			t.Errorf("%s: %+v", c.name, e)
		}
	}
	id := l.submitWith(declared)
	l.finish(l.runOn(id), fsm.ClassPaused)
	wantEqual(t, "class without a request", l.experiment(id).Class, fsm.ClassPreempted)
	return l
}

func gangPauses(t *testing.T) *lab {
	l := slicingLab(t)
	id := l.submitWith(func(s *fsm.Spec) { declared(s); s.Device.Nodes = 2 })
	token := l.runGang(id)
	stopsAs := func() fsm.Class {
		_, as := l.experiment(id).Stop(l.state.View().Attempt(token))
		return as
	}
	l.ok(&fsm.RequestPause{Token: token, Experiment: waiter})
	l.ok(&fsm.ConfirmPause{Token: token, Node: "a"})
	l.ok(&fsm.WithdrawPause{Token: token}) // rank 0's checkpoint does not count for the next request
	l.ok(&fsm.RequestPause{Token: token, Experiment: waiter})
	l.ok(&fsm.ConfirmPause{Token: token, Node: "b"})
	l.ok(&fsm.RequestPause{Token: token, Experiment: l.submitWith(undeclared)})
	wantEqual(t, "stop with one rank ready", stopsAs(), "")
	l.ok(&fsm.ConfirmPause{Token: token, Node: "a"})
	wantEqual(t, "stop with both ranks ready", stopsAs(), fsm.ClassPaused)
	l.ok(&fsm.Finish{Token: token, Node: "b", Class: fsm.ClassUserError})
	wantEqual(t, "status while rank 0 runs", l.experiment(id).Status, fsm.Running)
	l.finish(token, fsm.ClassPaused)

	// Rank 0 saves and exits by itself, and rank 1 is the first to report.
	token = l.runGang(id)
	l.ok(&fsm.RequestPause{Token: token, Experiment: waiter})
	l.ok(&fsm.Finish{Token: token, Node: "b", Class: fsm.ClassUserError, Follows: true})
	l.finish(token, fsm.ClassPaused)
	if e := l.experiment(id); !e.IsPaused() || e.Pauses != 2 {
		t.Errorf("after two pauses: %+v", e)
	}
	return l
}

func pausesShareTheLimit(t *testing.T) *lab {
	l := slicingLab(t)
	const limit = fsm.Duration(3 * time.Hour)
	id := l.submitWith(func(s *fsm.Spec) {
		declared(s)
		s.TimeLimit = limit
		s.Retries = 1
	})
	l.pauseAfter(l.runOn(id), 30*time.Minute) // 3 minutes are credited
	l.pauseAfter(l.runOn(id), 2*time.Hour)    // and here 5
	token := l.runOn(id)
	a := l.state.View().Attempt(token)
	wantEqual(t, "limit of the third attempt", a.LimitLeft(limit), fsm.Duration(38*time.Minute))
	wantEqual(t, "a lowered limit", a.LimitLeft(fsm.Duration(time.Hour)), fsm.Duration(time.Second))
	wantEqual(t, "no limit", a.LimitLeft(0), 0)
	l.finish(token, fsm.ClassTimeLimit)
	wantEqual(t, "limit of the retry", l.experiment(id).LimitLeft(limit), limit)
	return l
}

func pausesAreBounded(t *testing.T) *lab {
	l := slicingLab(t)
	for _, c := range []struct {
		verdict fsm.Verdict
		pauses  int
	}{{"", 43}, {fsm.VerdictResumed, 110}} {
		id := l.submitWith(declared)
		for l.experiment(id).Served < fsm.Duration(7*24*time.Hour) {
			token := l.runOn(id)
			if c.verdict != "" && l.experiment(id).Pauses > 0 {
				l.verdict(token, c.verdict)
			}
			l.pauseAfter(token, l.state.View().Slice(l.experiment(id)))
		}
		wantEqual(t, fmt.Sprintf("pauses in a week with verdict %q", c.verdict), l.experiment(id).Pauses, c.pauses)
	}
	return l
}

func pauseCheckpointsAreKept(t *testing.T) *lab {
	l := slicingLab(t)
	id := l.submitWith(declared)
	kept := func() (attempts []int) {
		for _, k := range slices.Backward(l.state.View().Checkpoints(id)) {
			if k.Kept {
				attempts = append(attempts, k.Attempt)
			}
		}
		return attempts
	}
	saveOften := func(token fsm.Token) {
		for seq := range uint64(2 * fsm.KeptCheckpoints) {
			l.save(token, seq+1)
		}
	}
	for _, d := range []time.Duration{10 * time.Hour, time.Hour, time.Hour} {
		token := l.runOn(id)
		saveOften(token)
		l.pauseAfter(token, d)
	}
	wantEqual(t, "without a verdict", kept(), []int{1, 3})
	wantEqual(t, "checkpoints", len(l.state.View().Checkpoints(id)), fsm.KeptCheckpoints)

	token := l.runOn(id)
	l.verdict(token, fsm.VerdictResumed)
	wantEqual(t, "before a newer checkpoint", kept(), []int{1, 3})
	l.save(token, 1)
	wantEqual(t, "passed", kept(), nil)
	l.pauseAfter(token, time.Hour)

	token = l.runOn(id)
	l.verdict(token, fsm.VerdictStartedOver)
	saveOften(token)
	l.finish(token, fsm.ClassNodeLost)
	token = l.runOn(id)
	l.verdict(token, fsm.VerdictResumed) // from a checkpoint of the attempt that started over
	l.now = l.now.Add(12 * time.Hour)
	saveOften(token)
	wantEqual(t, "12 of 13 hours redone", kept(), []int{4})
	l.now = l.now.Add(2 * time.Hour)
	l.save(token, 100)
	wantEqual(t, "all redone", kept(), nil)
	return l
}

func termsAreFixed(t *testing.T) *lab {
	l := slicingLab(t)
	id := l.submitWith(func(s *fsm.Spec) { s.Priority = fsm.Low })
	token := l.ok(&fsm.Assign{Experiment: id, Node: "a", GPUs: []string{"a-0"}, Backfill: fsm.BackfillStoppable}).Token
	l.ok(&fsm.Start{Token: token, Node: "a", BootID: "boot"})
	l.ok(&fsm.Annotate{Experiments: []uint64{id}, Priority: new(fsm.High)})
	l.ok(&fsm.Preempt{Token: token, Experiment: waiter})
	l.finish(token, fsm.ClassPreempted)
	wantEqual(t, "standing after the attempt", l.experiment(id).Standing(), fsm.High)

	id = l.submitWith(declared)
	token = l.runOn(id)
	l.ok(&fsm.Annotate{Experiments: []uint64{id}, Priority: new(fsm.High), Resumable: fsm.ResumableNo})
	l.wantResumable(t, id, fsm.ResumableRetained)
	l.pauseAfter(token, time.Hour)
	l.wantResumable(t, id, fsm.ResumableOptedOut)

	l.ok(&fsm.Annotate{Experiments: []uint64{id}, Resumable: fsm.ResumableYes})
	l.refuses(&fsm.RequestPause{Token: l.runOn(id), Experiment: waiter}, "state.not_pausable") // it is high now
	return l
}

func borrowedGPUsReturn(t *testing.T) *lab {
	l := slicingLab(t)
	l.refuses(&fsm.Assign{Experiment: l.submitWith(undeclared), Node: "a", GPUs: []string{"a-0"}, Borrowed: true}, "state.not_pausable")
	id := l.submitWith(func(s *fsm.Spec) { declared(s); s.Priority = fsm.High })
	token := l.ok(&fsm.Assign{Experiment: id, Node: "a", GPUs: []string{"a-0"}, Borrowed: true}).Token
	l.ok(&fsm.Start{Token: token, Node: "a", BootID: "boot"})
	own := l.run(l.submitWith(declared), "a", "a-1")
	for _, token := range []fsm.Token{token, own} {
		l.ok(&fsm.RequestPause{Token: token, Experiment: waiter})
	}
	l.now = l.now.Add(59 * time.Minute)
	l.refuses(&fsm.Preempt{Token: token, Experiment: waiter}, "state.not_preemptible")
	l.now = l.now.Add(time.Minute)
	l.ok(&fsm.Preempt{Token: token, Experiment: waiter})
	l.refuses(&fsm.Preempt{Token: own, Experiment: waiter}, "state.not_preemptible")
	return l
}

// slicingCommands returns the wire examples of version 17.
func slicingCommands() map[string]fsm.Command {
	token := fsm.Token{RecoveryEpoch: 1, Index: 42}
	node := "NODEIDNODEIDNODEIDNODEIDNO"
	return map[string]fsm.Command{
		"request-pause":      &fsm.RequestPause{Token: token, Experiment: 7},
		"withdraw-pause":     &fsm.WithdrawPause{Token: token},
		"confirm-pause":      &fsm.ConfirmPause{Token: token, Node: node},
		"report-resume":      &fsm.ReportResume{Token: token, Node: node, Verdict: fsm.VerdictStartedOver, Evidence: fsm.ResumableClean.Message()},
		"forget-resume":      &fsm.ForgetResume{Experiment: 7},
		"submit-resumable":   &fsm.Submit{Spec: fsm.Spec{Project: "p", Resumable: new(false)}},
		"annotate-resumable": &fsm.Annotate{Experiments: []uint64{7}, Resumable: fsm.ResumableAuto},
		"assign-borrowed":    &fsm.Assign{Experiment: 7, Node: node, Borrowed: true, Overtook: true},
		"scheduling-slicing": &fsm.SetScheduling{TimeSlicing: new(false), MinSlice: new(fsm.Duration(time.Hour))},
		"limit-high":         &fsm.SetLimit{Limit: fsm.Limit{High: new(false)}},
	}
}

func TestSlicingNeedsItsVersion(t *testing.T) {
	l := foundedAs(t, fsm.Version11)
	for name, c := range slicingCommands() {
		if err := fsm.Fit(c, fsm.Version11); err == nil {
			t.Errorf("%s fits an older cluster", name)
		}
		l.refuses(c, "state.version_too_low")
	}
	id := l.submitWith(func(s *fsm.Spec) { s.Priority = fsm.Low })
	l.refuses(&fsm.Finish{Token: l.run(id, "a", "a-0"), Node: "a", Class: fsm.ClassPaused}, "state.class_unknown")
	l.ok(&fsm.Raise{Version: fsm.Version17})
	l.ok(&fsm.Annotate{Experiments: []uint64{id}, Priority: new(fsm.High)})
	wantEqual(t, "standing of a run from before the upgrade", l.experiment(id).Standing(), fsm.Low)
	wantEqual(t, "time-slicing after an upgrade", l.state.View().Scheduling().TimeSlicing, false)
	wantEqual(t, "time-slicing in a new cluster", foundedAs(t, fsm.Newest).state.View().Scheduling().TimeSlicing, true)
}
