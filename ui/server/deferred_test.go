package server

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// chooseUntil chooses deferred files, as the leader does, until a run has failed or has its files.
func (l *lab) chooseUntil(id uint64) *fsm.Experiment {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	var chooser sync.WaitGroup
	defer chooser.Wait()
	defer cancel()
	chooser.Go(func() { _ = l.srv.ChooseFiles(ctx, 1) })
	for {
		changed := l.state.Changed()
		v := l.state.View()
		if e := v.Experiment(id); e.Status.Ended() || !v.Spec(e).DefersFiles() {
			return e
		}
		select {
		case <-changed:
		case <-ctx.Done():
			l.t.Fatalf("the files of run %d were not chosen", id)
		}
	}
}

func TestADeferredChoiceWaitsForFinalResults(t *testing.T) {
	l := newLab(t)
	token := l.start(l.submit("ana", fsm.Spec{Command: []string{"train"}}))
	l.files = map[fsm.Token]fstest.MapFS{token: {"best.pt": {}}}
	l.apply(&fsm.Finish{Token: token, Node: nodeA, Class: fsm.ClassCompleted, Results: &fsm.Results{Rules: fsm.Unread}})
	l.want(201, "POST", "/api/queue/add", tokenAna, `{"command": ["x"], "files": {"m": "1:best"}}`)
	// A later run gets its file first, which shows that the earlier one was passed over.
	later := l.submit("ana", fsm.Spec{Command: []string{"x"}, Files: []fsm.EarlierFile{{Name: "m", Experiment: 1, Path: "best.pt", Deferred: true}}})
	l.chooseUntil(later)
	if !l.state.View().Batch(2).Spec.DefersFiles() {
		t.Fatal("chose by results that are still being read")
	}
	l.apply(&fsm.Measure{Node: nodeA, Again: true, Runs: []fsm.Measured{{Token: token}}})
	l.chooseUntil(2)
	if f := l.state.View().Batch(2).Spec.Files[0]; f.Path != "best.pt" || f.Reason.IsZero() {
		t.Errorf("chose %+v", f)
	}
}

func TestADeferredChoiceKeepsFilesPrivate(t *testing.T) {
	l := newLab(t)
	token := l.start(l.submit("ana", fsm.Spec{Command: []string{"train"}, Project: "thesis"}))
	l.files = map[fsm.Token]fstest.MapFS{token: {"best.pt": {}, "idea-1.txt": {}, "idea-2.txt": {}}}
	for _, c := range [][2]string{{tokenBob, "1:best"}, {tokenAna, "1/idea*"}, {tokenAna, "1:best"}} {
		l.want(201, "POST", "/api/queue/add", c[0], `{"command": ["x"], "files": {"m": "`+c[1]+`"}}`)
	}
	l.apply(&fsm.SetReaders{Project: "thesis", Add: []string{"ana"}, Admin: true})
	l.finish(token, fsm.ClassCompleted, 0)

	if e := l.chooseUntil(2); e.Status != fsm.Failed || !strings.Contains(e.Message.String(), "private") {
		t.Errorf("the run of a former reader is %s: %s", e.Status, e.Message)
	}
	if e := l.chooseUntil(3); e.Status != fsm.Failed || strings.Contains(e.Message.String(), "idea-1") {
		t.Errorf("the run with an ambiguous pattern is %s: %s", e.Status, e.Message)
	}
	if f := l.state.View().Spec(l.chooseUntil(4)).Files[0]; f.Path != "best.pt" || !f.Reason.IsZero() {
		t.Errorf("a run in another project got %+v", f)
	}
}
