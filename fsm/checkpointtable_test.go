package fsm

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// The table must say what a sorted list says, and what was read from it before must stay as it was.
func TestCheckpointTableIsASortedList(t *testing.T) {
	order := func(a, b *Checkpoint) int {
		return cmp.Or(cmp.Compare(a.Experiment, b.Experiment), a.Token.compare(b.Token), cmp.Compare(a.Seq, b.Seq))
	}
	rapid.Check(t, func(t *rapid.T) {
		table, want := newTables().checkpoints, []*Checkpoint(nil)
		small := rapid.Uint64Range(1, 3)
		for step := range 30 {
			before, wantBefore := table, want
			c := &Checkpoint{Experiment: small.Draw(t, "experiment"), Token: Token{1, small.Draw(t, "token")}, Seq: small.Draw(t, "seq"), Files: step}
			c.Digest = rapid.SampledFrom([]string{strings.Repeat("ab", 32), strings.Repeat("AB", 32), ""}).Draw(t, "digest")
			c.Written = rapid.SampledFrom([]time.Time{{}, time.Unix(5, 6).UTC(), time.Unix(5, 6).In(time.FixedZone("", 9*3600))}).Draw(t, "written")
			want = slices.DeleteFunc(slices.Clone(want), func(o *Checkpoint) bool { return order(c, o) == 0 })
			if rapid.Bool().Draw(t, "remove") {
				table.remove(new(edit), c)
			} else {
				table.set(new(edit), c)
				want = append(want, c)
			}
			want = slices.SortedFunc(slices.Values(want), order)
			if got := slices.Collect(values(table.all())); !reflect.DeepEqual(got, want) {
				t.Fatalf("got %v, want %v", got, want)
			}
			if got := slices.Collect(values(before.all())); !reflect.DeepEqual(got, wantBefore) {
				t.Fatalf("an older view has %v, want %v", got, wantBefore)
			}
		}
	})
}

func TestAnOrdinaryCheckpointIsPacked(t *testing.T) {
	var c Checkpoint
	notZero(t, reflect.ValueOf(&c).Elem())
	c.Digest = strings.Repeat("ab", 32)
	if packCheckpoint(&c).whole != nil {
		t.Error("packedCheckpoint lacks a field")
	}
}
