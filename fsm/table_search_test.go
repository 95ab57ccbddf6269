package fsm_test

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

func aSearch(trials int) fsm.Spec {
	s := sweep(1)
	s.Search = &fsm.Search{Method: fsm.SearchTPE, Trials: trials, Stop: fsm.StopHalving, Factor: 3, Ranges: []fsm.Range{
		{Key: "lr", Min: 1e-5, Max: 1, Log: true},
		{Key: "optimizer", Choices: []json.RawMessage{json.RawMessage(`"adam"`), json.RawMessage(`"sgd"`)}},
	}}
	return s
}

// search draws a search submission, an extension, or a score report for any attempt.
func (d draws) search() fsm.Command {
	if d.pick("submits", 3) == 0 {
		return &fsm.Submit{Spec: aSearch(1 + d.pick("trials", 3))}
	}
	if d.view.Version() >= fsm.Version17 && d.pick("extends", 3) == 0 {
		c := &fsm.ExtendSearch{Sweep: d.id(), Trials: d.pick("trials", 3)}
		for e := range d.view.Experiments() {
			if d.view.Spec(e).Search != nil && d.pick("this search", 2) == 0 {
				c.Sweep = e.Batch
			}
		}
		return c
	}
	token, node := d.attempt()
	c := &fsm.ScoreTrial{Token: token, Node: node, Metric: "acc", Goal: fsm.Max, FirstCheck: 1 + d.pick("first check", 8)/7}
	for i := range d.pick("checks", 4) {
		c.Checks = append(c.Checks, fsm.Check{Step: fsm.Real(i), Best: fsm.Real(d.pick("score", 2))})
	}
	if d.pick("stops", 2) == 0 {
		c.Stop = message.Plain("behind")
	}
	return c
}

// point draws values for a trial, occasionally invalid ones.
func (d draws) point() fsm.Point {
	return fsm.Point{0.01, float64(d.pick("choice", 7) / 3)}
}

func (l *lab) runTrial(id uint64, gpu string, p fsm.Point) fsm.Token {
	l.t.Helper()
	token := l.ok(&fsm.Assign{Experiment: id, Node: "a", GPUs: []string{gpu}, Point: p}).Token
	l.ok(&fsm.Start{Token: token, Node: "a", BootID: "boot"})
	return token
}

func behind(token fsm.Token, checks int) *fsm.ScoreTrial {
	return &fsm.ScoreTrial{Token: token, Node: "a", Metric: "acc", Goal: fsm.Max, FirstCheck: 2, Checks: make([]fsm.Check, checks), Stop: message.Plain("behind")}
}

func TestATrialKeepsItsFirstValues(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	l.submit(1)
	if ids := l.ok(&fsm.Submit{Spec: aSearch(3)}).Experiments; len(ids) != 3 {
		t.Fatalf("made %v", ids)
	}
	for _, p := range []fsm.Point{nil, {0.1}, {2, 0}, {0.1, 2}, {0.1, 0.5}} {
		if !l.do(&fsm.Assign{Experiment: 3, Node: "a", GPUs: []string{"a-0"}, Point: p}).Refused() {
			t.Fatalf("a trial starts with the values %v", p)
		}
	}
	token := l.ok(&fsm.Assign{Experiment: 3, Node: "a", GPUs: []string{"a-0"}, Point: fsm.Point{1e-5, 1}}).Token
	l.ok(&fsm.Withdraw{Token: token, Reason: message.Plain("silent")})
	l.runTrial(3, "a-1", fsm.Point{0.5, 0}) // like a leader that has not seen the first Assign

	v := restored(t, snapshot(t, l.state)).View()
	s := v.Spec(v.Experiment(3))
	if got, _ := json.Marshal(s.Params(1)); string(got) != `[{"key":"lr","value":1.0e-05},{"key":"optimizer","value":"sgd"}]` {
		t.Errorf("its values are %s", got)
	}
	if s.Chosen(0) || s.Chosen(2) || len(s.Params(0)) > 0 || *s.Search.Seed != 2 {
		t.Errorf("the others have values, or the seed is not the sweep's number: %+v", s.Search)
	}
}

func TestAStoppedTrialEndsNormallyAndIsNotStoppedTwice(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	search := aSearch(1)
	next := sweep(1)
	search.Notify = []string{"https://example.org/hook"}
	next.After = []uint64{1}
	l.ok(&fsm.Submit{Spec: search})
	l.ok(&fsm.Submit{Spec: next})
	token := l.runTrial(1, "a-0", fsm.Point{0.1, 0})
	l.ok(behind(token, 1))
	if e := l.experiment(1); !e.Cancelling || e.StoppedEarly() {
		t.Fatalf("before its machine has stopped it: %+v", e)
	}
	l.ok(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassCancelled, Message: message.Plain("SIGTERM")})
	if e := l.experiment(1); !e.StoppedEarly() || e.Message.String() != "Stopped early: behind" {
		t.Fatalf("after that: %+v", e)
	}
	if open, lost := l.state.View().Waits(&next); len(open) > 0 || lost != 0 {
		t.Errorf("what comes after it waits for %v, or has lost %d", open, lost)
	}
	l.run(2, "a", "a-1")
	var told []fsm.Event
	for n := range l.state.View().Notifications() {
		for _, h := range n.Happened {
			told = append(told, h.Event)
		}
	}
	if len(told) != 1 || told[0] != fsm.EventEnded {
		t.Errorf("people are told %v", told)
	}

	l.ok(&fsm.Retry{Experiments: []uint64{1}})
	again := l.runTrial(1, "a-0", nil)
	if !l.do(behind(token, 2)).Refused() {
		t.Error("a report on the earlier attempt is taken")
	}
	l.ok(behind(again, 2))
	if e := l.experiment(1); e.Cancelling || len(e.Checks()) != 2 {
		t.Errorf("continued: %+v", e)
	}
	l.ok(&fsm.Cancel{Experiments: []uint64{1}})
	l.ok(&fsm.Finish{Token: again, Node: "a", Class: fsm.ClassCancelled})
	if l.experiment(1).StoppedEarly() {
		t.Error("a person's cancel counts as an early stop")
	}
}

func TestTheFirstReportSettlesTheMetric(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	l.ok(&fsm.Submit{Spec: aSearch(2)})
	first, second := l.runTrial(1, "a-0", fsm.Point{0.1, 0}), l.runTrial(2, "a-1", fsm.Point{0.2, 0})
	l.ok(&fsm.ScoreTrial{Token: first, Node: "a", Metric: "loss", Goal: fsm.Min, FirstCheck: 2})
	if !l.do(behind(second, 1)).Refused() || l.experiment(2).Cancelling {
		t.Error("a trial is judged by another metric than its siblings")
	}
	if v := l.state.View(); !v.Batch(1).Spec.Search.Guessed || v.Batch(1).Spec.Search.Metric != "loss" {
		t.Errorf("%+v", v.Batch(1).Spec.Search)
	}
}

func TestASearchNeedsItsStateVersionAndCountsForLimits(t *testing.T) {
	c := &fsm.Submit{Spec: aSearch(5)}
	if err := fsm.Fit(c, fsm.Version7); !errors.Is(err, fsm.ErrNotYet) || !foundedAs(t, fsm.Version7).do(c).Refused() {
		t.Errorf("an older cluster takes a search: %v", err)
	}
	l := foundedAs(t, fsm.Newest)
	l.ok(&fsm.SetLimit{Limit: fsm.Limit{Subject: fsm.Subject{User: "ana"}, Waiting: ptr(int64(4))}})
	if !l.do(c).Refused() {
		t.Error("five trials wait where four may")
	}
	l.ok(&fsm.Submit{Spec: aSearch(4)})
}
