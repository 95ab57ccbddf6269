package fsm_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

func (l *lab) wantResumable(t *testing.T, id uint64, want fsm.Resumability) {
	t.Helper()
	wantEqual(t, fmt.Sprint("experiment ", id), l.state.View().Resumable(l.experiment(id)), want)
}

// observe runs an experiment that loses its machine once, and then completes with a verdict.
func (l *lab) observe(id uint64, v fsm.Verdict) {
	l.t.Helper()
	l.finish(l.runOn(id), fsm.ClassNodeLost)
	token := l.runOn(id)
	l.finish(token, fsm.ClassCompleted)
	l.verdict(token, v)
}

func programsAreLearned(t *testing.T) *lab {
	l := slicingLab(t)
	id := l.submitFor("ana", 2, 0, undeclared)
	yes := l.submitWith(declared)
	l.wantResumable(t, id, fsm.ResumableUnknown)
	l.observe(l.submitWith(undeclared), fsm.VerdictResumed)
	l.wantResumable(t, id, fsm.ResumableUnknown) // the script's name is no evidence
	l.observe(id+1, fsm.VerdictResumed)
	l.wantResumable(t, id, fsm.ResumableObserved)
	l.wantResumable(t, l.submitWith(undeclared), fsm.ResumableUnknown)
	l.wantResumable(t, l.submitFor("bob", 1, 0, undeclared), fsm.ResumableUnknown)
	l.wantResumable(t, l.submitWith(func(s *fsm.Spec) { s.Command = []string{"python", "eval.py"} }), fsm.ResumableUnknown)
	l.wantResumable(t, l.submitWith(func(s *fsm.Spec) { undeclared(s); s.Resumable = new(false) }), fsm.ResumableOptedOut)
	l.wantResumable(t, l.submitWith(func(s *fsm.Spec) { undeclared(s); s.Interactive = true }), fsm.ResumableInteractive)
	l.wantResumable(t, l.submitWith(func(s *fsm.Spec) { declared(s); s.Resume = fsm.ResumeClean }), fsm.ResumableClean)

	// An owner who never declared it can opt out at once, even after a request.
	token := l.run(id, "a", "a-1")
	l.refuses(&fsm.ReportResume{Token: token, Node: "a", Verdict: fsm.VerdictResumed}, "state.attempt_not_continued")
	l.ok(&fsm.RequestPause{Token: token, Experiment: waiter})
	l.refuses(&fsm.Annotate{Experiments: []uint64{id}, Resumable: "maybe"}, "state.resumable_invalid")
	l.ok(&fsm.Annotate{Experiments: []uint64{id}, Resumable: fsm.ResumableNo})
	wantEqual(t, "request after an opt-out", l.state.View().Attempt(token).Pause, nil)
	l.ok(&fsm.Annotate{Experiments: []uint64{id}, Resumable: fsm.ResumableAuto})
	l.ok(&fsm.RequestPause{Token: token, Experiment: waiter})

	// Starting over protects the program's other runs, and a later success does not undo that.
	l.sent()
	l.pauseAfter(l.runOn(yes), time.Hour)
	restarted := l.runOn(yes)
	l.verdict(restarted, fsm.VerdictStartedOver)
	l.verdict(restarted, fsm.VerdictStartedOver)
	l.wantOutbox(t, fmt.Sprintf("1-2 s: started-over %d a\n", yes))
	wantEqual(t, "request of another run", l.state.View().Attempt(token).Pause, nil)
	l.finish(restarted, fsm.ClassCompleted)
	l.observe(l.submitWith(undeclared), fsm.VerdictResumed)
	l.wantResumable(t, l.submitWith(declared), fsm.ResumableStartedOver)

	l.ok(&fsm.ForgetResume{Experiment: id})
	l.verdict(restarted, fsm.VerdictStartedOver) // a late duplicate
	l.wantResumable(t, id, fsm.ResumableUnknown)
	l.observe(l.submitWith(undeclared), fsm.VerdictResumed)
	l.wantResumable(t, id, fsm.ResumableUnknown)

	// The owner is also notified about a program that was never going to be paused.
	l.sent()
	last := l.submitWith(undeclared)
	l.observe(last, fsm.VerdictStartedOver)
	l.wantOutbox(t, fmt.Sprintf("1-3 s: ended %d started-over %[1]d a\n", last))
	return l
}

func raiseDropsEvidenceByName(t *testing.T) *lab {
	l := foundedAs(t, fsm.Version17)
	l.by("bob", &fsm.Submit{Spec: sweep(1)})
	mixed := l.submitFor("ana", 3, 0, undeclared)
	sibling := l.submitFor("ana", 2, 0, undeclared)
	namesake := l.submitWith(undeclared)
	l.observe(mixed+1, fsm.VerdictStartedOver)
	l.ok(&fsm.ForgetResume{Experiment: mixed})
	l.observe(mixed+2, fsm.VerdictResumed)
	l.observe(sibling+1, fsm.VerdictResumed)
	justified, unjustified := l.run(sibling, "a", "a-0"), l.run(namesake, "a", "a-1")
	l.ok(&fsm.RequestPause{Token: justified, Experiment: waiter})
	l.ok(&fsm.RequestPause{Token: unjustified, Experiment: waiter})

	l.ok(&fsm.Raise{Version: fsm.Version18})
	l.wantResumable(t, sibling, fsm.ResumableObserved)
	l.wantResumable(t, namesake, fsm.ResumableUnknown)
	l.wantResumable(t, mixed, fsm.ResumableUnknown)
	v := l.state.View()
	wantEqual(t, "requests", []bool{v.Attempt(justified).Pause != nil, v.Attempt(unjustified).Pause != nil}, []bool{true, false})
	return l
}

func recordsAreBounded(t *testing.T) *lab {
	l := slicingLab(t)
	l.observe(l.submitFor("bob", 1, 0, undeclared), fsm.VerdictResumed)
	for i := range fsm.MaxResumeRecords + 1 {
		verdict := fsm.VerdictResumed
		if i == 0 {
			verdict = fsm.VerdictStartedOver
		}
		l.now = l.now.Add(time.Minute)
		l.observe(l.submitWith(func(s *fsm.Spec) { s.Command = []string{fmt.Sprint(i, ".py")} }), verdict)
	}
	v := l.state.View()
	wantEqual(t, "records", len(slices.Collect(v.ResumeRecords("ana"))), fsm.MaxResumeRecords)
	if v.ResumeRecord("ana", "0.py") == nil || v.ResumeRecord("ana", "1.py") != nil {
		t.Error("the evicted record is not the oldest of those that resume")
	}
	l.ok(&fsm.Grant{Access: fsm.Access{ID: "t", Kind: fsm.AccessUser, User: "ana", Role: fsm.Member, Secret: secretOf("t")}})
	l.by("root", &fsm.SetRole{User: "ana"})
	wantEqual(t, "records after ana's removal", len(slices.Collect(l.state.View().ResumeRecords(""))), 1)
	return l
}

func chargesFollowTerms(t *testing.T) *lab {
	l := slicingLab(t)
	run := func(d time.Duration) { l.now = l.now.Add(d) }
	high := func(s *fsm.Spec) { s.Priority = fsm.High }
	ask := func(token fsm.Token) { l.ok(&fsm.RequestPause{Token: token, Experiment: waiter}) }
	// Each case runs for two hours in total, as a user of its own, and returns its last attempt.
	for _, c := range []struct {
		user    string
		spec    func(*fsm.Spec)
		play    func(id uint64, token fsm.Token) fsm.Token
		percent float64
	}{
		{"plain", undeclared, nil, 100},
		{"declared", declared, nil, 75},
		{"high", high, nil, 200},
		{"both", func(s *fsm.Spec) { declared(s); high(s) }, nil, 150},
		{"lowered", high, func(id uint64, token fsm.Token) fsm.Token {
			l.ok(&fsm.Annotate{Experiments: []uint64{id}, Priority: new(fsm.Normal)})
			run(2 * time.Hour)
			return token
		}, 200},
		{"declared late", undeclared, func(id uint64, token fsm.Token) fsm.Token {
			run(2 * time.Hour)
			l.ok(&fsm.Annotate{Experiments: []uint64{id}, Resumable: fsm.ResumableYes})
			return token
		}, 100},
		{"never answers", declared, func(_ uint64, token fsm.Token) fsm.Token {
			ask(token)
			l.ok(&fsm.WithdrawPause{Token: token})
			run(2 * time.Hour)
			return token
		}, 100},
		{"saves only once", declared, func(_ uint64, token fsm.Token) fsm.Token {
			l.save(token, 1)
			ask(token)
			run(2 * time.Hour)
			l.ok(&fsm.WithdrawPause{Token: token})
			return token
		}, 100},
		{"resumes", declared, func(id uint64, token fsm.Token) fsm.Token {
			l.pauseAfter(token, time.Hour)
			token = l.runOn(id)
			l.verdict(token, fsm.VerdictResumed)
			ask(token)
			l.ok(&fsm.WithdrawPause{Token: token})
			run(time.Hour)
			return token
		}, 75},
		{"starts over", declared, func(id uint64, token fsm.Token) fsm.Token {
			l.pauseAfter(token, time.Hour)
			token = l.runOn(id)
			l.verdict(token, fsm.VerdictStartedOver)
			run(time.Hour)
			return token
		}, 100},
	} {
		id := l.submitFor(c.user, 1, 0, c.spec)
		token := l.runOn(id)
		if c.play == nil {
			run(2 * time.Hour)
		} else {
			token = c.play(id, token)
		}
		running := l.state.View().Shares(l.now).People[c.user].GPUTime
		l.finish(token, fsm.ClassCompleted)
		for _, charged := range []fsm.Millis{running, l.state.View().Shares(l.now).People[c.user].GPUTime} {
			if got := charged.Seconds() / 72; math.Abs(got-c.percent) > 1 { // a little has decayed
				t.Errorf("%s: charged %.1f%%, want %.0f%%", c.user, got, c.percent)
			}
		}
	}

	token := l.runOn(l.submitFor("short", 1, 0, declared))
	run(100 * time.Second)
	l.finish(token, fsm.ClassCompleted)
	wantEqual(t, "charge of a run too short to be paused", math.Round(l.state.View().Shares(l.now).People["short"].GPUTime.Seconds()), 100)
	return l
}

func highCanBeRestricted(t *testing.T) *lab {
	l := slicingLab(t)
	allowed := func() []bool {
		v := l.state.View()
		return []bool{v.LimitsOf(fsm.Subject{User: "ana"}).High, v.LimitsOf(fsm.Subject{User: "bob"}).High}
	}
	wantEqual(t, "by default", allowed(), []bool{true, true})
	l.ok(&fsm.SetLimit{Limit: fsm.Limit{High: new(false)}})
	l.ok(&fsm.SetLimit{Limit: fsm.Limit{Subject: fsm.Subject{User: "bob"}, High: new(true)}})
	wantEqual(t, "only bob", allowed(), []bool{false, true})
	l.ok(&fsm.SetLimit{Limit: fsm.Limit{Subject: fsm.Subject{User: "bob"}}, Unset: []string{fsm.LimitHigh}})
	wantEqual(t, "nobody", allowed(), []bool{false, false})
	l.refuses(&fsm.SetLimit{Limit: fsm.Limit{Subject: fsm.Subject{Project: "p"}, High: new(false)}}, "state.limit_high_project")
	return l
}

func pausesKeepPrivacy(t *testing.T) *lab {
	l := slicingLab(t)
	l.ok(&fsm.SetReaders{Project: "thesis", Add: []string{"ana"}, Admin: true})
	id := l.submitWith(func(s *fsm.Spec) { declared(s); s.Project = "thesis" })
	l.pauseAfter(l.runOn(id), time.Hour)
	token := l.runOn(id)
	l.ok(&fsm.ReportResume{Token: token, Node: "a", Verdict: fsm.VerdictResumed, Evidence: fsm.ResumableObserved.Message()})
	l.pauseAfter(token, time.Hour)

	v := l.state.View().For("bob")
	e := v.Experiment(id)
	a := v.Attempt(token)
	if !e.Hidden || !e.IsPaused() || v.Resumable(e) != fsm.ResumableUnknown || a.Verdict != "" || !a.Evidence.IsZero() {
		t.Errorf("bob sees %+v and %+v", e, a)
	}
	if v.ResumeRecord("ana", "train.py") != nil || len(slices.Collect(v.ResumeRecords(""))) > 0 || v.For("ana").ResumeRecord("ana", "train.py") == nil {
		t.Error("the record is not visible to ana alone")
	}
	l.ok(&fsm.ForgetResume{Experiment: id})
	if lines := audit(l.state.View().For("bob")); strings.Contains(lines, "train.py") {
		t.Errorf("the audit log names the program:\n%s", lines)
	}
	return l
}

// A program that publishes no checkpoints still has its whole run time in the history.
func TestPausedAttemptsCountAsOneRun(t *testing.T) {
	l := slicingLab(t)
	first := l.submitFor("ana", 2, 0, declared)
	l.pauseAfter(l.runOn(first), 3*time.Hour)
	token := l.runOn(first)
	l.now = l.now.Add(time.Hour)
	l.finish(token, fsm.ClassCompleted)
	wantEqual(t, "forecast of its sibling", l.state.View().Queued(l.experiment(first+1)).Forecast.Expected, 4*time.Hour)
}

func TestResumeProgram(t *testing.T) {
	for line, want := range map[string]string{
		"python train.py --lr 0.1":                                           "train.py",
		"/home/ana/.venv/bin/python -u ./train.py":                           "train.py",
		"python -m torch.distributed.run --nproc_per_node 2 tools/a.py b.py": "tools/a.py",
		"python -m vision.train --config c.py":                               "vision.train",
		"env HOOK=a.sh python train.py -m resnet":                            "train.py",
		"yolo detect train epochs=3":                                         "yolo detect train",
	} {
		for _, s := range []fsm.Spec{{Command: strings.Fields(line)}, {Shell: line}} {
			wantEqual(t, line, s.ResumeProgram(), want)
		}
	}
	const line = "cd src && python prepare.py; python \\\n 'train.py' | tee log"
	for _, s := range []fsm.Spec{{Shell: line}, {Command: []string{"/bin/bash", "-c", line}}} {
		wantEqual(t, line, s.ResumeProgram(), "prepare.py train.py")
	}
	a, b := fsm.Spec{Command: []string{fsm.AnonymousScript}, Script: "a"}, fsm.Spec{Command: []string{fsm.AnonymousScript}, Script: "b"}
	if a.ResumeProgram() == b.ResumeProgram() {
		t.Error("two anonymous scripts count as one program")
	}
}
