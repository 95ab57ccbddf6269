package server

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// storageOf is a fake whose machines have the same things at risk.
type storageOf struct {
	atRisk   api.AtRisk
	handover api.Handover // done by default
	err      error
}

func (f *storageOf) Report(_ context.Context, v fsm.View, node string) (s api.Storage) {
	for n := range v.Nodes() {
		if node == "" || node == n.ID {
			s.Machines = append(s.Machines, api.MachineStorage{Node: n.Name, NodeID: n.ID, Disk: &api.DiskUse{State: "low", Copies: 7}, AtRisk: f.atRisk})
		}
	}
	return s
}

func (f *storageOf) Gauges(ctx context.Context, v fsm.View) []api.MachineStorage {
	return f.Report(ctx, v, "").Machines
}

func (f *storageOf) HandOver(context.Context, fsm.View, string, string) (api.Handover, error) {
	h := f.handover
	h.State = cmp.Or(h.State, api.HandoverDone)
	h.Left = f.atRisk
	return h, f.err
}

func TestRemovalNeedsAHandover(t *testing.T) {
	stuck, silent := api.Handover{State: api.HandoverStuck}, api.Handover{State: api.HandoverUnavailable}
	for _, c := range []struct {
		name, query string
		handover    api.Handover
		err         error
		status      int
		lost        bool
	}{
		{"done", "", api.Handover{}, nil, 200, false},
		{"no room", "", stuck, nil, 409, false},
		{"no room, and said to be off", "?off=true", stuck, nil, 409, false},
		{"loss accepted", "?accept_loss=true", stuck, nil, 200, true},
		{"a run has just been assigned", "", api.Handover{Open: 1}, nil, 409, false},
		{"offline", "", silent, nil, 200, true},
		{"silent", "", silent, io.EOF, 503, false},
		{"silent, and said to be off", "?off=true", silent, io.EOF, 200, true},
	} {
		l := newLab(t)
		l.apply(&fsm.Grant{Access: fsm.Access{ID: "j", Kind: fsm.AccessJoin, Secret: signin.SecretOf("j"), Uses: 1}})
		l.apply(&fsm.Admit{Node: fsm.Node{ID: nodeB, Name: "gpu2"}, Access: "j"})
		l.restart(func(o *Options) {
			o.Storage = &storageOf{atRisk: api.AtRisk{Summary: "2 runs"}, handover: c.handover, err: c.err}
		})
		w := l.ask("DELETE", "/api/devices/gpu2"+c.query, tokenAdmin, "")
		removed := l.state.View().FindNode("gpu2") == nil
		if w.Code != c.status || removed != (c.status == 200) || strings.Contains(w.Body.String(), `"lost":{"summary":"2 runs"`) != c.lost {
			t.Errorf("%s: removed: %v, status %d: %s", c.name, removed, w.Code, w.Body)
		}
	}
}

func TestStorageGauges(t *testing.T) {
	l := newLab(t)
	l.restart(func(o *Options) { o.Storage = &storageOf{atRisk: api.AtRisk{Bytes: 5, Experiments: []uint64{1, 2}}} })
	text := l.ask("GET", "/metrics", tokenViewer, "").Body.String()
	for _, want := range []string{
		`cvlab_storage_bytes{machine="gpu1",kind="copies"} 7`, `cvlab_storage_short{machine="gpu1"} 1`,
		`cvlab_storage_at_risk_bytes{machine="gpu1"} 5`, `cvlab_storage_at_risk_experiments{machine="gpu1"} 2`,
	} {
		if !strings.Contains(text, want+"\n") {
			t.Errorf("/metrics lacks %s", want)
		}
	}
}

func TestDeletionNamesKeptAndBestRuns(t *testing.T) {
	l := newLab(t)
	for _, accuracy := range []fsm.Real{0.5, 0.9, 0.7} {
		token := l.start(l.submit("ana", fsm.Spec{Project: "cats"}))
		l.apply(&fsm.Finish{Token: token, Node: nodeA, Class: fsm.ClassCompleted, Results: &fsm.Results{Metrics: []fsm.Metric{{Name: "val_acc", Last: accuracy, Min: accuracy, Max: accuracy}}}})
	}
	l.apply(&fsm.Annotate{Experiments: []uint64{1}, AddTags: []string{fsm.KeepTag}})
	for _, c := range []struct{ options, want string }{{`"dry_run":true`, "[1 2 3] [1] [2]"}, {`"spare_kept":true`, "[3] [1] [2]"}} {
		d := decoded[api.Deleted](t, l.ask("POST", "/api/queue/delete", tokenAdmin, `{"select":{"user":"ana"},`+c.options+`}`))
		if got := fmt.Sprint(d.Experiments, d.Keep, d.Best); got != c.want {
			t.Errorf("%s: deleted, kept and best are %s, want %s", c.options, got, c.want)
		}
	}
	if w := l.ask("POST", "/api/queue/delete", tokenAdmin, `{"ids":[1,2],"spare_kept":true}`); w.Code != 409 || !l.state.View().Experiment(2).HasFiles() {
		t.Errorf("status %d: %s", w.Code, w.Body)
	}
}
