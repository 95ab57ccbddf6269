package server

import (
	"context"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/curves"
)

// scopedCharts reports that training N ran from second 10N to 10N+9, and wrote last.pt.
type scopedCharts struct{ chartsOf }

func (scopedCharts) Metrics(_ context.Context, q curves.MetricsRequest) (curves.Curves, error) {
	start := int64(10 * q.Training)
	return curves.Curves{Scope: runs.Scope{{From: time.Unix(start, 0), To: time.Unix(start+9, 0), Files: []string{"last.pt"}}}}, nil
}

func TestCheckpointsOfTrainings(t *testing.T) {
	l := newLab(t)
	l.restart(func(o *Options) { o.Charts = scopedCharts{chartsOf{l}} })
	l.files = map[fsm.Token]fstest.MapFS{}
	at := func(second int64) *fstest.MapFile { return &fstest.MapFile{ModTime: time.Unix(second, 0)} }
	add := func(repeats bool, attempts ...fstest.MapFS) {
		id := l.submit("ana", fsm.Spec{Command: []string{"train"}, Retries: 1})
		var token fsm.Token
		for i, files := range attempts {
			if i > 0 {
				l.finish(token, fsm.ClassUserError, 1)
			}
			token = l.start(id)
			l.files[token] = files
		}
		l.apply(&fsm.Finish{Token: token, Node: nodeA, Class: fsm.ClassCompleted, Results: &fsm.Results{Trainings: []fsm.Training{
			{Program: "a.py", State: fsm.TrainingFinished, Averaged: repeats},
			{Program: "b.py", State: fsm.TrainingFinished, Averaged: true},
		}}})
	}
	add(true, fstest.MapFS{"a/best.pt": at(15), "b/best.pt": at(25), "last.pt": at(28)})
	add(false, fstest.MapFS{"best.pt": at(25)})
	add(true, fstest.MapFS{"last.pt": at(15)}, fstest.MapFS{"last.pt": at(25)})
	for source, want := range map[string]string{
		"1:best":   "1.1:best (a.py), 1.2:best (b.py)",
		"1:last":   "1.2:last (b.py)",
		"1.1:best": "/files/a/best.pt",
		"1.2:best": "/files/b/best.pt",
		"1.3:best": "has no training 3",
		"1.1:last": "has overwritten last.pt",
		"1.2:last": "/files/last.pt",
		"2:best":   "from training 2 of 2",
		"2.1:best": "has overwritten them",
		"3.1:last": "/files/last.pt?attempt=1",
		"3.2:last": "/files/last.pt?attempt=2",
	} {
		if got := l.ask("GET", "/api/locate?source="+source, tokenAna, "").Body.String(); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %q in it", source, got, want)
		}
	}
	l.want(422, "POST", "/api/queue/add", tokenAna, `{"command": ["x"], "files": {"m": "1:best"}}`)
	l.want(201, "POST", "/api/queue/add", tokenAna, `{"command": ["x"], "files": {"m": "1.2:best"}}`)
}
