package server

import (
	"encoding/json"
	"fmt"
	"math"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

// reached gives an ended experiment of the story results: they come with the report of its end.
func reached(l *lab, spec fsm.Spec, class fsm.Class, r fsm.Results) uint64 {
	id := l.submit("ana", spec)
	l.apply(&fsm.Finish{Token: l.start(id), Node: nodeA, Class: class, Message: message.Plain("ValueError: x"), Results: &r})
	return id
}

func accuracy(last float64) fsm.Results {
	return fsm.Results{Metrics: []fsm.Metric{{Name: "val_acc", Last: fsm.Real(last), Min: 0.1, Max: fsm.Real(last + 0.05)}}, Epoch: 3, Epochs: 4, Fraction: 0.75}
}

// labWithResults has a project whose experiments have reached something: 9 is good, 10 failed early, 11 wrote NaN, 12 is best.
func labWithResults(t *testing.T) *lab {
	l := story(t)
	vit := fsm.Spec{Project: "vit", Name: "a b"}
	reached(l, vit, fsm.ClassCompleted, accuracy(0.8))
	early := accuracy(0.2)
	early.Tail = "Traceback\nValueError: x"
	reached(l, vit, fsm.ClassUserError, early)
	reached(l, vit, fsm.ClassCompleted, accuracy(math.NaN()))
	reached(l, vit, fsm.ClassCompleted, accuracy(0.9))
	return l
}

func ids(q api.Queue) []uint64 {
	var got []uint64
	for _, e := range q.Experiments {
		got = append(got, e.ID)
	}
	return got
}

func TestSearchAndSortByResults(t *testing.T) {
	l := labWithResults(t)
	for _, c := range []struct {
		text, sort string
		want       []uint64
	}{
		{"val_acc>0.5", "id", []uint64{9, 12}},
		{"val_acc<=0.2", "id", []uint64{10}},
		{"VAL_ACC>=0.8 val_acc<0.85", "id", []uint64{9}},
		{"max.val_acc>0.9", "id", []uint64{12}},
		{"min.val_acc=0.1", "id", []uint64{9, 10, 12}},
		{"val_acc!=0.9", "id", []uint64{9, 10}},
		{"val_acc>high", "id", nil},
		{"lr<0.01", "id", []uint64{8}},
		{"optimizer.lr=0.1", "id", []uint64{6}},
		{"lr!=auto", "id", []uint64{6, 8}},
		{`"a b" status:failed`, "id", []uint64{10}},
		{`"b a"`, "id", nil},
		{"b a project:vi", "id", []uint64{9, 10, 11, 12}},
		{"owner:bob", "id", []uint64{3, 4}},
		{"user:an", "id", nil},
		{"node:gpu1 project:cats", "id", []uint64{1, 2}},
		{"http://x", "id", nil},
		{"project:vit", "-metrics.val_acc", []uint64{12, 9, 10, 11}},
		{"project:vit", "metrics.val_acc", []uint64{10, 9, 12, 11}},
		{"project:vit", "-max.val_acc", []uint64{12, 9, 10, 11}},
		{"project:birds", "params.lr", []uint64{8, 6, 7, 5}},
		{"project:birds", "-params.lr", []uint64{7, 6, 8, 5}},
	} {
		q := decoded[api.Queue](t, l.ask("GET", "/api/queue?text="+url.QueryEscape(c.text)+"&sort="+c.sort, tokenViewer, ""))
		if got := ids(q); !slices.Equal(got, c.want) {
			t.Errorf("%s by %s: got %v, want %v", c.text, c.sort, got, c.want)
		}
		var paged []uint64
		for cursor := ""; ; {
			p := decoded[api.Queue](t, l.ask("GET", "/api/queue?limit=1&cursor="+cursor+"&text="+url.QueryEscape(c.text)+"&sort="+c.sort, tokenViewer, ""))
			paged = append(paged, ids(p)...)
			if cursor = p.Next; cursor == "" {
				break
			}
		}
		if !slices.Equal(paged, c.want) {
			t.Errorf("%s by %s, page by page: got %v, want %v", c.text, c.sort, paged, c.want)
		}
	}
	for _, bad := range []string{"sort=metrics.", "sort=loss.x", "text=" + strings.Repeat("a+", 30), "text=" + strings.Repeat("a", 1001)} {
		if w := l.ask("GET", "/api/queue?"+bad, tokenViewer, ""); w.Code != 400 {
			t.Errorf("%.40s: status %d, want 400", bad, w.Code)
		}
	}
}

func TestRowsTellResults(t *testing.T) {
	l := labWithResults(t)
	failed := decoded[api.Detail](t, l.ask("GET", "/api/queue/10", tokenViewer, ""))
	if failed.ErrorLine != "ValueError: x" || !strings.HasPrefix(failed.Tail, "Traceback") || failed.Progress.Fraction != 0.75 || failed.Metrics["val_acc"].Last != 0.2 {
		t.Errorf("a failed one tells %+v", failed)
	}
	if w := l.ask("GET", "/api/queue/11", tokenViewer, ""); !strings.Contains(w.Body.String(), `"val_acc":{"last":null,"min":0.1,"max":null,"split":"validation"}`) {
		t.Errorf("what is no number: %s", w.Body)
	}
	var places []int
	for _, e := range decoded[api.Queue](t, l.ask("GET", "/api/queue?sort=queue&status=pending,held", tokenViewer, "")).Experiments {
		places = append(places, e.Position)
	}
	if want := []int{1, 2, 3, 4, 0}; !slices.Equal(places, want) {
		t.Errorf("positions %v, want %v", places, want)
	}
}

func TestMoveInTheQueue(t *testing.T) {
	l := story(t)
	order := func() []uint64 {
		return ids(decoded[api.Queue](t, l.ask("GET", "/api/queue?sort=queue&status=pending", tokenViewer, "")))
	}
	moved := decoded[api.Moved](t, l.ask("POST", "/api/queue/8/move", tokenAna, `{"to":"top"}`))
	if !slices.Equal(moved.Overtaken, []uint64{6, 7}) || moved.Count != 2 || !slices.Equal(order(), []uint64{4, 8, 6, 7}) {
		t.Errorf("%+v, order %v", moved, order())
	}
	moved = decoded[api.Moved](t, l.ask("POST", "/api/queue/bulk", tokenAna, `{"action":"move","ids":[6,7],"move":{"before":8}}`))
	if !slices.Equal(moved.Experiments, []uint64{6, 7}) || !slices.Equal(order(), []uint64{4, 6, 7, 8}) {
		t.Errorf("%+v, order %v", moved, order())
	}
	for _, c := range []struct {
		path, token, body string
		status            int
	}{
		{"/api/queue/8/move", tokenBob, `{"to":"top"}`, 403},
		{"/api/queue/8/move", tokenAna, `{"to":"left"}`, 422},
		{"/api/queue/8/move", tokenAna, `{"before":4}`, 409},
		{"/api/queue/3/move", tokenBob, `{"to":"top"}`, 409},
		{"/api/queue/99/move", tokenAna, `{"to":"top"}`, 404},
		{"/api/queue/bulk", tokenAna, `{"action":"move","ids":[6]}`, 400},
	} {
		if w := l.ask("POST", c.path, c.token, c.body); w.Code != c.status {
			t.Errorf("%s %s: status %d, want %d: %s", c.path, c.body, w.Code, c.status, w.Body)
		}
	}
}

func TestProjectsTellTheBest(t *testing.T) {
	l := labWithResults(t)
	p := decoded[api.Project](t, l.ask("GET", "/api/projects/vit", tokenViewer, ""))
	if p.Best != nil || !slices.Equal(p.Metrics, []string{"val_acc"}) || p.Experiments != 4 || p.Counts["failed"] != 1 {
		t.Errorf("before anybody chose: %+v", p)
	}
	p = decoded[api.Project](t, l.ask("PATCH", "/api/projects/vit", tokenBob, `{"metric":"val_acc","goal":"max","tags":["paper"],"notes":"for June"}`))
	if p.Best == nil || p.Best.Experiment != 12 || p.Best.Value != 0.9500000000000001 || !slices.Equal(p.Tags, []string{"paper"}) || p.Notes != "for June" {
		t.Errorf("greatest: %+v, best %+v", p, p.Best)
	}
	if p = decoded[api.Project](t, l.ask("PATCH", "/api/projects/vit", tokenBob, `{"goal":"min"}`)); p.Best == nil || p.Best.Value != 0.1 || p.Best.Experiment != 9 {
		t.Errorf("least, the first of equals: %+v", p.Best)
	}
	for body, status := range map[string]int{`{}`: 400, `{"goal":"most"}`: 422, `{"notes":"` + strings.Repeat("x", 2001) + `"}`: 422} {
		if w := l.ask("PATCH", "/api/projects/vit", tokenBob, body); w.Code != status {
			t.Errorf("%.40s: status %d, want %d", body, w.Code, status)
		}
	}
	if w := l.ask("PATCH", "/api/projects/nothing", tokenBob, `{"notes":"x"}`); w.Code != 404 {
		t.Errorf("no such project: status %d", w.Code)
	}
}

func TestAuditTellsWho(t *testing.T) {
	l := story(t)
	l.ask("POST", "/api/queue/4/cancel", tokenBob, "")
	if _, err := l.Commit(fsm.Entry{By: nodeA, Command: &fsm.Finish{Token: fsm.Token{RecoveryEpoch: 9, Index: 9}, Node: nodeA, Class: fsm.ClassCompleted}}); err != nil {
		t.Fatal(err)
	}
	all := decoded[api.Audit](t, l.ask("GET", "/api/audit", tokenViewer, ""))
	if e := all.Entries[0]; e.By != "gpu1" || !e.Refused || !strings.Contains(e.Sentence, "9-9 does not exist") {
		t.Errorf("a refused report: %+v", e)
	}
	if e := all.Entries[1]; e.By != "bob" || e.What != "cancel" || e.Sentence != "cancelled run 4" || e.Refused {
		t.Errorf("a cancel: %+v", e)
	}
	together := &fsm.Group{} // pages end in the middle of it
	for i := range 8 {
		together.Submissions = append(together.Submissions, fsm.Grouped{By: "kim", Key: fmt.Sprint(i), Submit: fsm.Submit{Spec: fsm.Spec{Project: "p", Device: fsm.Device{Kind: fsm.DeviceCPU}}}})
	}
	if r, err := l.Commit(fsm.Entry{Command: together}); err != nil || r.Refused() {
		t.Fatal(r, err)
	}
	all = decoded[api.Audit](t, l.ask("GET", "/api/audit", tokenViewer, ""))
	var paged []api.AuditEntry
	for cursor := ""; ; {
		page := decoded[api.Audit](t, l.ask("GET", "/api/audit?limit=3&cursor="+cursor, tokenViewer, ""))
		paged = append(paged, page.Entries...)
		if cursor = page.Next; cursor == "" {
			break
		}
	}
	if !reflect.DeepEqual(paged, all.Entries) {
		t.Errorf("page by page: %v, want %v", paged, all.Entries)
	}
	if of := decoded[api.Audit](t, l.ask("GET", "/api/audit?user=bob", tokenViewer, "")); len(of.Entries) != 3 {
		t.Errorf("bob did %v", of.Entries)
	}
}

func TestPreviewSaysWhatFits(t *testing.T) {
	l := newLab(t)
	p := decoded[api.Preview](t, l.ask("POST", "/api/queue/preview", tokenViewer, `{"config":"seed: [1, 2, 3]\ncvlab: {command: [true]}\n"}`))
	if p.Fits == nil || p.Fits.Now != 1 || p.Fits.On[0].Name != "gpu1" || p.Fits.Waiting != "the other 2 wait" {
		t.Errorf("fits: %+v", p.Fits)
	}
	if p = decoded[api.Preview](t, l.ask("POST", "/api/queue/preview", tokenViewer, `{"command":["true"],"name":"nobody knows"}`)); p.Count != 1 || p.Fits != nil {
		t.Errorf("without a leader: %+v", p)
	}
}

func TestHistories(t *testing.T) {
	l := story(t)
	h := decoded[api.History](t, l.ask("GET", "/api/devices/gpu1/history?hours=24", tokenViewer, ""))
	if h.Name != "gpu1" || h.Times[0] != 24 || h.GPUs[0].Utilization[0] != 50 || len(h.GPUs[0].Power) != 1 {
		t.Errorf("%+v", h)
	}
	if w := l.ask("GET", "/api/devices/gpu1/history?hours=25", tokenViewer, ""); w.Code != 400 {
		t.Errorf("25 hours: status %d", w.Code)
	}
	token := l.state.View().Experiment(3).Token
	l.mu.Lock()
	l.series = map[fsm.Token][]api.MetricSeries{token: {
		{Key: "cpu", File: curves.SystemFile, Wall: []api.Number{10, 20}, Values: []api.Number{1, 2}},
		{Key: "gpu0/power", File: curves.SystemFile, Wall: []api.Number{20}, Values: []api.Number{300}},
		{Key: "gpu0/strange", File: curves.SystemFile, Wall: []api.Number{20}, Values: []api.Number{300}},
		{Key: "memory", File: curves.SystemFile, Wall: []api.Number{10, 20}, Values: []api.Number{5, 6}},
	}}
	l.mu.Unlock()
	w := l.ask("GET", "/api/queue/3/system", tokenViewer, "")
	var got struct {
		Times, CPU, Memory []float64
		GPUs               []struct {
			UUID  string
			Power []*float64
		}
	}
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || !slices.Equal(got.Times, []float64{10, 20}) || !slices.Equal(got.Memory, []float64{5, 6}) ||
		len(got.GPUs) != 1 || got.GPUs[0].UUID != gpuA || got.GPUs[0].Power[0] != nil || *got.GPUs[0].Power[1] != 300 {
		t.Errorf("%s: %v", w.Body, err)
	}
	if w := l.ask("GET", "/api/queue/4/system", tokenViewer, ""); w.Code != 200 || !strings.Contains(w.Body.String(), `"times":[]`) {
		t.Errorf("not begun: %d %s", w.Code, w.Body)
	}
}
