//go:build full

package model

import (
	"fmt"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// A history is also applied to a real replicated state, so that the archives get their permission
// to delete from the same rules as in a node. Those rules ignore machines, so the state has one.

const (
	stateNode = "AAAAAAAAAAAAAAAAAAAAAAAAAA"
	// waiting is the experiment for which the others are paused.
	waiting = 1
)

func (l *lab) try(c fsm.Command) fsm.Result {
	data, err := fsm.Encode(fsm.Entry{By: "ana", At: time.Now().UTC(), Command: c})
	l.must(err)
	r, err := l.state.Apply(l.state.View().Index()+1, data)
	l.must(err)
	return r
}

func (l *lab) apply(c fsm.Command) fsm.Result {
	r := l.try(c)
	if r.Refused() {
		l.t.Fatalf("%s is refused: %s", c.Kind(), r.Message)
	}
	return r
}

func (l *lab) foundState() {
	l.state = fsm.New()
	l.apply(&fsm.Found{Version: fsm.Newest, Cluster: "c", Name: "lab", Node: fsm.Node{ID: stateNode, Name: "a", CPUSlots: 100}})
	l.recordSubmission()
}

func (l *lab) recordSubmission() uint64 {
	program := fmt.Sprint("train", l.state.View().Index())
	spec := fsm.Spec{Project: "p", Command: []string{program}, Device: fsm.Device{Kind: fsm.DeviceCPU}, Retries: 9, Resumable: new(true)}
	return l.apply(&fsm.Submit{Spec: spec}).Experiments[0]
}

func (l *lab) recordStart(a *attempt) {
	a.token = l.apply(&fsm.Assign{Experiment: a.experiment.stateID, Node: stateNode}).Token
	start := &fsm.Start{Token: a.token, Node: stateNode, BootID: "boot"}
	if before := a.run.Attempt - 1; before > 0 {
		start.Restored = &fsm.Restored{Token: a.experiment.attempts[before-1].token}
		if !a.resumed {
			start.Restored.Missing = message.New("resume.files_lost", "attempt", before, "node", "a")
		}
	}
	l.apply(start)
	if a.verdict != "" {
		l.apply(&fsm.ReportResume{Token: a.token, Node: stateNode, Verdict: a.verdict})
	}
}

func (l *lab) recordEnd(a *attempt) {
	finish := &fsm.Finish{Token: a.token, Node: stateNode, Class: fsm.ClassUserError, ExitCode: new(1)}
	switch {
	case a.outcome == succeeded:
		finish.Class = fsm.ClassCompleted
		finish.ExitCode = new(0)
	case a.outcome != paused:
	case l.try(&fsm.RequestPause{Token: a.token, Experiment: waiting}).Refused():
		a.outcome = killed // a job that has started over is not paused again
	default:
		finish.Class = fsm.ClassPaused
		finish.ExitCode = nil
	}
	l.apply(finish)
	if id := a.experiment.stateID; l.state.View().Experiment(id).Status == fsm.Failed {
		l.apply(&fsm.Retry{Experiments: []uint64{id}})
	}
}

func (l *lab) recordCheckpoint(a *attempt) {
	k := a.checkpoint
	l.apply(&fsm.Publish{Token: a.token, Node: stateNode, Seq: k.Seq, Path: k.Path, Files: k.Files, Size: k.Size, Digest: k.Digest})
}

func (l *lab) needed(a *attempt) bool  { return runs.Needed(l.state.View(), a.token) }
func (l *lab) retired(a *attempt) bool { return runs.Retired(l.state.View(), a.token) }

// successor returns the attempt to which a superseded one has handed its files, or nil.
func (l *lab) successor(a *attempt) *attempt {
	v := l.state.View()
	if next, ok := runs.Superseded(v, runs.Of(v.Attempt(a.token))); ok {
		return a.experiment.attempts[next.Attempt-1]
	}
	return nil
}

// checkPermissions checks that the rules allow no more than the reference. They may allow less.
func (l *lab) checkPermissions(a *attempt) {
	switch {
	case a.resumable() && !l.needed(a):
		l.violate("3: an attempt to resume from is not needed", "%v", a)
	case l.retired(a) && !a.retired():
		l.violate("3: an attempt is retired too early", "%v", a)
	case l.successor(a) != nil && !a.passed():
		l.violate("1: an attempt is superseded without a passed pause", "%v", a)
	}
}
