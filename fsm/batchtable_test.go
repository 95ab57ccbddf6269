package fsm

import (
	"cmp"
	"reflect"
	"slices"
	"testing"
)

func TestEveryFieldOfASubmissionSurvivesPacking(t *testing.T) {
	var packed []string
	for _, part := range []func(*Batch) any{func(b *Batch) any { return b }, func(b *Batch) any { return &b.Spec }} {
		for field := range reflect.TypeOf(part(&Batch{})).Elem().Fields() {
			if field.Name == "Spec" {
				continue
			}
			table := batchTable{stored: newSorted[uint64, storedBatch](cmp.Compare[uint64])}
			table.set(new(edit), &Batch{ID: 1, Count: 1})
			b := &Batch{ID: 2, Count: 1}
			notZero(t, reflect.ValueOf(part(b)).Elem().FieldByIndex(field.Index))
			want := *b
			if table.set(new(edit), b); !reflect.DeepEqual(*table.get(b.ID), want) {
				t.Errorf("with %s, %+v comes back as %+v", field.Name, want, *table.get(b.ID))
			}
			if _, is := table.stored.get(b.ID).(*packedBatch); is {
				packed = append(packed, field.Name)
			}
		}
	}
	if want := []string{"ID", "Program", "Config", "Command", "Shell", "Name"}; !slices.Equal(packed, want) {
		t.Errorf("a submission is packed if it differs in %v, want %v", packed, want)
	}
}

func TestEveryFieldOfAnAnswerSurvivesPacking(t *testing.T) {
	usual := key{ID: "ana\x00k", Seq: 3, Digest: []byte("0123456789abcdef"), At: 7, Result: Result{Code: OK, Index: 9, Experiments: []uint64{5}}}
	if p := packKey(&usual); p.whole != nil || !reflect.DeepEqual(*p.unpack(), usual) {
		t.Errorf("the key of a submission is stored as %+v", p)
	}
	for field := range reflect.TypeFor[Result]().Fields() {
		k := usual
		if field.Name == "Group" { // it holds answers itself
			k.Result.Group = []Result{{}}
		} else {
			notZero(t, reflect.ValueOf(&k.Result).Elem().FieldByIndex(field.Index))
		}
		if got := packKey(new(k)).unpack(); !reflect.DeepEqual(*got, k) {
			t.Errorf("with %s, %+v comes back as %+v", field.Name, k, *got)
		}
	}
}
