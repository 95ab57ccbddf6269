package server

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/present"
)

// BenchmarkQueue asks for lists of a cluster in which 10,000 runs of five metrics have ended.
func BenchmarkQueue(b *testing.B) {
	const runs = 10_000
	state, index := fsm.New(), uint64(0)
	apply := func(c fsm.Command) fsm.Result {
		data, err := fsm.Encode(fsm.Entry{By: "ana", At: time.Unix(int64(index), 0), Command: c})
		if err != nil {
			b.Fatal(err)
		}
		index++
		r, err := state.Apply(index, data)
		if err != nil || r.Refused() {
			b.Fatal(r.Message, err)
		}
		return r
	}
	apply(&fsm.Found{Version: fsm.Newest, Cluster: "c", Name: "lab", Node: fsm.Node{ID: nodeA, Name: "gpu1", CPUSlots: 1}})
	axis := fsm.Axis{Key: "optimizer.lr"}
	for i := range runs {
		axis.Values = append(axis.Values, json.RawMessage(strconv.Itoa(i)))
	}
	for i, id := range apply(&fsm.Submit{Spec: fsm.Spec{Project: "p", Name: "vit_{{optimizer.lr}}", Device: fsm.Device{Kind: fsm.DeviceCPU}, Axes: []fsm.Axis{axis}}}).Experiments {
		token := apply(&fsm.Assign{Experiment: id, Node: nodeA}).Token
		apply(&fsm.Start{Token: token, Node: nodeA, BootID: "boot"})
		r := fsm.Results{Epoch: 10, Epochs: 10, Fraction: 1}
		for _, name := range []string{"loss", "acc", "val_loss", "val_acc", "lr"} {
			r.Metrics = append(r.Metrics, fsm.Metric{Name: name, Last: fsm.Real(i*7919%runs) / runs, Max: 1})
		}
		apply(&fsm.Finish{Token: token, Node: nodeA, Class: fsm.ClassCompleted, Results: &r})
	}
	l := new(lab)
	l.setState(state)
	srv, err := New(l.options())
	if err != nil {
		b.Fatal(err)
	}
	b.Run("GPU hours alone", func(b *testing.B) { // their share of "all"
		v, now := state.View(), time.Now()
		for b.Loop() {
			for e := range v.Experiments() {
				v.UsedBy(e, now)
			}
		}
	})
	type ask struct{ name, query string }
	asks := []ask{
		{"all", "limit=10000"}, {"page", "limit=200"}, {"page by metric", "limit=200&sort=-metrics.val_acc"},
		{"search", "text=val_acc%3E0.5+lr%3C100"}, {"word", "text=vit"}, {"search and sort all", "limit=10000&text=val_acc%3E0.1+user:ana&sort=metrics.loss"},
	}
	for _, word := range present.SortWords() { // the columns of the page
		word = strings.NewReplacer("NAME", "val_acc", "KEY", "lr").Replace(word)
		asks = append(asks, ask{"all by " + word, "limit=10000&sort=" + word})
	}
	measure := func(c ask) {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				w := httptest.NewRecorder()
				if err := srv.experiments.List(w, httptest.NewRequest("GET", "/api/queue?"+c.query, nil)); err != nil {
					b.Fatal(err)
				}
				b.SetBytes(int64(w.Body.Len()))
			}
		})
	}
	for _, c := range asks {
		measure(c)
	}
	for name, answer := range map[string]func(http.ResponseWriter, *http.Request) error{"projects": srv.projects.List, "sweeps": srv.results.ListSweeps} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if err := answer(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	apply(&fsm.SetReaders{Project: "p"})
	measure(ask{"all hidden", "limit=10000"})
	measure(ask{"page hidden", "limit=200"})
}
