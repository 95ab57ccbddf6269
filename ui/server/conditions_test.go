package server

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// typesOf lists the severity and type of each condition.
func typesOf(list api.Conditions) (types []string) {
	for _, c := range list {
		types = append(types, fmt.Sprint(c.Severity, " ", c.Type))
	}
	return types
}

func TestConditions(t *testing.T) {
	lose := func(l *lab, token fsm.Token) {
		l.apply(&fsm.Finish{Token: token, Node: nodeA, Class: fsm.ClassNodeLost})
	}
	for name, c := range map[string]struct {
		cause    func(*lab, fsm.Token)
		run, why []string
	}{
		"none": {cause: func(*lab, fsm.Token) {}},
		"stalled": {
			cause: func(l *lab, _ fsm.Token) { l.stalled = 1 },
			run:   []string{"error stalled"}, why: []string{"error stalled"},
		},
		"silent machine": {
			cause: func(l *lab, _ fsm.Token) { l.devices = []api.Device{{ID: nodeA, State: "stale", LastHeard: new(9.5)}} },
			run:   []string{"error unreachable"},
		},
		"frozen": {
			cause: func(l *lab, token fsm.Token) {
				l.devices = []api.Device{{ID: nodeA, Frozen: []api.Frozen{{Token: token, Experiment: 1, Since: time.Now()}}}}
			},
			run: []string{"error frozen"},
		},
		"requeued": {
			cause: func(l *lab, token fsm.Token) { l.finish(token, fsm.ClassUserError, 1) },
			run:   []string{"warning requeued"}, why: []string{"warning requeued"},
		},
		"outage": {
			cause: lose,
			run:   []string{"warning outage"}, why: []string{"warning outage"},
		},
		"restarted after an outage": {
			cause: func(l *lab, token fsm.Token) {
				lose(l, token)
				l.start(1)
			},
			run: []string{"info outage", "warning restart"}, why: []string{"info outage"},
		},
		"failed for a known cause": {
			cause: func(l *lab, token fsm.Token) {
				l.finish(token, fsm.ClassUserError, 1)
				l.apply(&fsm.Finish{Token: l.start(1), Node: nodeA, Class: fsm.ClassUserError, Message: message.Plain("BdbQuit")})
			},
			why: []string{"error diagnosis"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			c.cause(l, l.start(l.submit("ana", fsm.Spec{Project: "p", Command: []string{"train"}, Retries: 1})))
			want := func(what string, list api.Conditions, types []string) {
				t.Helper()
				if got := typesOf(list); !slices.Equal(got, types) {
					t.Errorf("%s has %q, want %q", what, got, types)
				}
			}
			run := read[api.Detail](l, tokenViewer, "/api/queue/1")
			why := read[api.Explanation](l, tokenViewer, "/api/queue/1/why")
			want("the run", run.Conditions, c.run)
			want("the list", read[api.Queue](l, tokenViewer, "/api/queue").Experiments[0].Conditions, c.run)
			want("the explanation", why.Conditions, c.why)
		})
	}
}

func TestHiddenRunHasOnlyTheConditionsOfItsMachine(t *testing.T) {
	l := privateLab(t)
	l.stalled = 1
	l.devices = []api.Device{{ID: nodeA, State: "stale", LastHeard: new(9.5)}}
	for token, want := range map[string][]string{
		tokenAna: {"error unreachable", "error stalled"},
		tokenBob: {"error unreachable"},
	} {
		run := read[api.Queue](l, token, "/api/queue?id=1").Experiments[0]
		if got := typesOf(run.Conditions); !slices.Equal(got, want) {
			t.Errorf("hidden = %t: got %q, want %q", run.Hidden, got, want)
		}
	}
}
