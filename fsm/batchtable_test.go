package fsm

import (
	"fmt"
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
			table := batchTable{stored: newDense[storedBatch]()}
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

// People take turns with two configs, and change a line or two of them each time.
func TestEditedConfigsTakeOnlyTheirEdits(t *testing.T) {
	config := func(family string, run int) string {
		text := fmt.Sprintf("name: %s_%d\n", family, run)
		for i := range 100 {
			text += fmt.Sprintf("%s_option_%d: %d\n", family, i, i)
			if i == 50 && run%3 == 0 {
				text += "added: true\n"
			}
		}
		return text + fmt.Sprintf("seed: %d", run)
	}
	table := batchTable{stored: newDense[storedBatch]()}
	for run := 1; run <= 20; run++ {
		b := Batch{ID: uint64(run), Count: 1, Spec: Spec{Config: config([]string{"vit", "resnet"}[run%2], run), Command: []string{"python", "", "a", "b"}[:1+run%4]}}
		if table.set(new(edit), new(b)); !reflect.DeepEqual(*table.get(b.ID), b) {
			t.Errorf("%+v comes back as %+v", b, *table.get(b.ID))
		}
		if p, packed := table.stored.get(b.ID).(*packedBatch); packed != (run > 2) || packed && len(p.deltas) > 80 {
			t.Errorf("run %d is stored as %+v", run, table.stored.get(b.ID))
		}
	}
}
