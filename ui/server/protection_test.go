package server

import (
	"context"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// protectedRuns answers by machine. A machine without an entry does not respond.
type protectedRuns struct {
	runsOf
	byNode map[string]runs.Protection
}

func (f protectedRuns) Protected(ctx context.Context, run runs.Ref) (runs.Protection, error) {
	p, responds := f.byNode[run.Node]
	if !responds {
		<-ctx.Done()
		return p, ctx.Err()
	}
	return p, nil
}

func (l *lab) protectionWith(t *testing.T, byNode map[string]runs.Protection) *api.Protection {
	l.restart(func(o *Options) { o.Runs = protectedRuns{runsOf{l}, byNode} })
	return decoded[api.Detail](t, l.ask("GET", "/api/queue/1", tokenViewer, "")).Protection
}

func TestProtectionInTheDetail(t *testing.T) {
	early := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	late := early.Add(time.Minute)
	copied, behind := runs.Protection{Saved: late, Newest: late}, runs.Protection{Saved: early, Newest: late}
	l, token := gang(t)
	for _, c := range []struct {
		name   string
		byNode map[string]runs.Protection
		want   *api.Protection
	}{
		{"nothing saved", map[string]runs.Protection{nodeA: {}, nodeB: {}}, nil},
		{"one rank saves", map[string]runs.Protection{nodeA: copied, nodeB: {}}, &api.Protection{SavedAt: &late, NewestAt: late}},
		{"one rank is behind", map[string]runs.Protection{nodeA: copied, nodeB: behind}, &api.Protection{SavedAt: &early, NewestAt: late}},
		{"one rank has no copy", map[string]runs.Protection{nodeA: copied, nodeB: {Newest: late}}, &api.Protection{NewestAt: late}},
		{"a machine is down", map[string]runs.Protection{nodeA: copied}, nil},
	} {
		if diff := cmp.Diff(c.want, l.protectionWith(t, c.byNode)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
	}
	all := map[string]runs.Protection{nodeA: copied, nodeB: copied}
	l.apply(&fsm.Finish{Token: token, Node: nodeA, Class: fsm.ClassCompleted})
	l.apply(&fsm.Finish{Token: token, Node: nodeB, Class: fsm.ClassCompleted})
	if got := l.protectionWith(t, all); got != nil {
		t.Errorf("a finished run has %+v", got)
	}

	alone := newLab(t)
	alone.start(alone.submit("ana", fsm.Spec{Project: "p"}))
	if got := alone.protectionWith(t, all); got != nil {
		t.Errorf("a run on the only machine has %+v", got)
	}
}
