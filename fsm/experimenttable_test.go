package fsm

import (
	"encoding/json"
	"iter"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

func textOf(t *testing.T, e *Experiment) string {
	t.Helper()
	text, err := json.Marshal(e)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// wantSameExperiment compares the texts of a snapshot, because NaN differs from itself.
func wantSameExperiment(t *testing.T, e *Experiment) (packed bool) {
	t.Helper()
	want, stored := textOf(t, e), packExperiment(e)
	if got := stored.unpack(e.ID, nil); textOf(t, got) != want || got.Hidden != e.Hidden || textOf(t, e) != want {
		t.Errorf("got  %s\nwant %s", textOf(t, got), want)
	}
	if got := stored.summary(); got != e.summary() {
		t.Errorf("summary %+v, want %+v", got, e.summary())
	}
	_, packed = stored.(*packedExperiment)
	return packed
}

func TestEveryFieldOfAnEndedExperimentComesBack(t *testing.T) {
	rare := []string{"Cancelling", "Downed", "NotBefore", "AvoidNode", "Lacks", "Excused", "Hidden", "WholeGPU", "LeastMemory", "Earlier", "UntaggedAt", "QueuedAt", "Ordinal"}
	for field := range reflect.TypeFor[Experiment]().Fields() {
		t.Run(field.Name, func(t *testing.T) {
			e := &Experiment{}
			value := reflect.ValueOf(e).Elem().FieldByIndex(field.Index)
			if notZero(t, value); value.Kind() == reflect.Int8 {
				value.SetInt(1)
			}
			if e.Status = Failed; field.Name != "Ordinal" {
				e.Ordinal = int(e.ID - e.Batch)
			}
			if field.Name == "Priority" {
				e.Priority = High
			}
			if packed := wantSameExperiment(t, e); packed == slices.Contains(rare, field.Name) {
				t.Errorf("packed: %v; a field that many experiments have belongs into packedExperiment, another one into the list of rare ones", packed)
			}
		})
	}
}

func TestEveryFieldOfResultsComesBack(t *testing.T) {
	for field := range reflect.TypeFor[Results]().Fields() {
		r := &Results{}
		notZero(t, reflect.ValueOf(r).Elem().FieldByIndex(field.Index))
		wantSameExperiment(t, &Experiment{Status: Completed, Results: r})
	}
	for field := range reflect.TypeFor[Metric]().Fields() {
		r := &Results{Metrics: make([]Metric, 2)}
		notZero(t, reflect.ValueOf(&r.Metrics[1]).Elem().FieldByIndex(field.Index))
		wantSameExperiment(t, &Experiment{Status: Completed, Results: r})
	}
}

func TestOddValuesOfAnEndedExperimentComeBack(t *testing.T) {
	nan, minusZero := Real(math.NaN()), math.Copysign(0, -1)
	for _, e := range []Experiment{
		{ExitCode: new(0)}, {Results: &Results{}}, {Results: &Results{Fraction: minusZero}},
		{Results: &Results{Metrics: []Metric{{Name: "손실\x00\n", Last: nan, Min: Real(minusZero)}, {}, {Name: "\x03acc", Max: 1}}}},
		{Results: &Results{Metrics: []Metric{{Name: strings.Repeat("a", 255)}}}}, {Results: &Results{Metrics: []Metric{{Name: strings.Repeat("a", 256)}}}},
		{Trial: &Trial{StoppedAt: 1}, Message: message.New(stoppedEarly)},
		{EndedAt: time.Unix(0, 0).UTC()}, {EndedAt: time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)}, {EndedAt: time.Unix(5, 0).In(time.FixedZone("", 9*3600))},
	} {
		e.Status = Cancelled
		wantSameExperiment(t, &e)
	}
}

// Scans reuse one record, so nothing of an experiment may show in the next one.
func TestScansGiveWhatWasStored(t *testing.T) {
	v, want := View{tables: newTables()}, []string{""}
	for i, e := range []Experiment{
		{Status: Completed, ExitCode: new(0), Tags: []string{"keep"}, Results: &Results{Epoch: 3, Metrics: []Metric{{Name: "loss", Last: 1}, {Name: "acc", Max: 2}}}},
		{Status: Cancelled},
		{Status: Held, Notes: "later"},
		{Status: Completed, Results: &Results{Metrics: []Metric{{Name: "f1", Min: 3}}}},
		{Status: Failed, ExitCode: new(2), Results: &Results{Tail: "oops", Metrics: []Metric{{Name: "loss", Diverged: new(7.0)}}}},
		{Status: Completed, Results: &Results{Metrics: []Metric{{Name: "a"}, {Name: "b"}, {Name: "c"}}}},
	} {
		e.ID, e.Batch, e.Ordinal = uint64(i+1), 1, i
		want = append(want, textOf(t, &e))
		v.experiments.set(new(edit), &e)
	}
	for name, c := range map[string]struct {
		scan iter.Seq[*Experiment]
		ids  []uint64
	}{
		"all":    {v.Scan(), []uint64{1, 2, 3, 4, 5, 6}},
		"kept":   {slices.Values(slices.Collect(v.Experiments())), []uint64{1, 2, 3, 4, 5, 6}},
		"newest": {v.ScanNewest(), []uint64{6, 5, 4, 3, 2, 1}},
		"batch":  {v.ScanBatch(&Batch{ID: 2, Count: 3}), []uint64{2, 3, 4}},
		"these":  {v.ScanThese([]uint64{5, 9, 1, 2}), []uint64{5, 1, 2}},
	} {
		var ids []uint64
		for e := range c.scan {
			if ids = append(ids, e.ID); textOf(t, e) != want[e.ID] {
				t.Errorf("%s: got %s, want %s", name, textOf(t, e), want[e.ID])
			}
		}
		if !slices.Equal(ids, c.ids) {
			t.Errorf("%s: got %v, want %v", name, ids, c.ids)
		}
	}
}
