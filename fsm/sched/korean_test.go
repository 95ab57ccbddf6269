package sched_test

import (
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
)

// korean.golden.json holds all messages of the plans in testdata/plans, in English and Korean.
// After an intended change, run go test ./fsm/sched -update and review the diff.
func TestKoreanOfPlans(t *testing.T) {
	said := map[string]string{}
	note := func(m message.Message) message.Message {
		if m.Code() != "" {
			said[m.String()] = m.In(message.Korean)
		}
		return m
	}
	all := scenarios(t)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		w := all[name].build(t)
		var waiting []uint64
		for e := range w.state.View().Experiments() {
			if !e.Status.Ended() {
				waiting = append(waiting, e.ID)
			}
		}
		d := decide(w, waiting)
		eachMessage(reflect.ValueOf(&d).Elem(), note)
		for _, s := range []fsm.Spec{gpus(1), gpus(3), {Device: gpus(1).Device, MaxParallel: 1}, {Device: gpus(1).Device, After: []uint64{1}}} {
			note(sched.Preview(w.input(), "ana", &s, 20).Waiting)
		}
	}
	if diff := compareGolden(t, filepath.Join("testdata", "korean.golden.json"), said); diff != "" {
		t.Error(diff)
	}
}
