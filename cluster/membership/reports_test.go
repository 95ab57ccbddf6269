package membership

import (
	"bytes"
	"errors"
	"testing"
	"time"
)

func TestOnlyNewsIsHeard(t *testing.T) {
	table := newHealthTable()
	now := time.Now()
	say := func(kind byte, start, seq uint64, payload string, at time.Time) {
		table.Hear(Heard{Report{Kind: kind, Start: start, Seq: seq, Node: "n", Payload: []byte(payload)}, at})
	}
	want := func(payload string, ago time.Duration) {
		t.Helper()
		all := table.All(now)
		if len(all) != 1 || string(all[0].Payload) != payload || all[0].Heard != ago {
			t.Errorf("have %+v, want %q heard %v ago", all, payload, ago)
		}
	}
	say(KindReport, 5, 10, "ten", now.Add(-4*time.Second))
	want("ten", 4*time.Second)
	say(KindState, 5, 9, "nine, late", now)
	want("ten", 4*time.Second)
	say(KindState, 5, 11, "eleven, by others, old", now.Add(-9*time.Second))
	want("eleven, by others, old", 4*time.Second) // a relayed report never increases the age
	say(KindReport, 5, 12, "", now.Add(-time.Second))
	want("eleven, by others, old", time.Second) // it is alive; its last payload remains
	say(KindState, 4, 99, "from an earlier life", now)
	want("eleven, by others, old", time.Second)
	say(KindReport, 4, 1, "its clock was set back", now)
	want("its clock was set back", 0)
	if _, ago, known := table.Progress("n", now); !known || ago != 0 {
		t.Error("progress of n is not known")
	}
	table.Forget(func(string) bool { return false })
	if len(table.All(now)) != 0 {
		t.Error("a forgotten node is still there")
	}
}

func FuzzDecodeReport(f *testing.F) {
	f.Add(Report{Kind: KindReport, Start: 1, Seq: 2, Applied: 3, Node: "n", Payload: []byte("p")}.Encode())
	f.Add(encodeBatch([]Heard{{Report{Kind: KindState, Node: "n", Payload: []byte("p")}, time.Now()}}, time.Now()))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := decodeReport(b); err == nil {
			back, err := decodeReport(r.Encode())
			if err != nil || back.Node != r.Node || !bytes.Equal(back.Payload, r.Payload) || back.Seq != r.Seq {
				t.Fatalf("%+v came back as %+v, %v", r, back, err)
			}
		}
		all, err := decodeBatch(b, time.Now())
		if err == nil && len(b) == 0 {
			t.Fatal("nothing is a batch")
		}
		if err != nil && errors.Is(err, errShortReport) && len(all) != 0 {
			t.Fatal("half a batch was handed out")
		}
	})
}

func TestReplayedReportsAreNoSignOfLife(t *testing.T) {
	table := newHealthTable()
	then := time.Now()
	recorded := []Report{
		{Kind: KindReport, Start: 4, Seq: 70, Applied: 1, Node: "n", Payload: []byte("before its restart")},
		{Kind: KindState, Start: 5, Seq: 1, Applied: 2, Node: "n", Payload: []byte("free")},
		{Kind: KindReport, Start: 5, Seq: 3, Applied: 4, Node: "n"},
		// Out of order, but the newest payload.
		{Kind: KindReport, Start: 5, Seq: 2, Applied: 3, Node: "n", Payload: []byte("busy")},
	}
	for _, r := range recorded {
		table.Hear(Heard{r, then})
	}
	now := then.Add(time.Hour)
	for _, r := range recorded {
		table.Hear(Heard{r, now})
		if applied, ago, _ := table.Progress("n", now); applied != 4 || ago != time.Hour || string(table.Last("n")) != "busy" {
			t.Errorf("after a replay of report %d of life %d: at entry %d, heard %v ago, saying %q", r.Seq, r.Start, applied, ago, table.Last("n"))
		}
	}
}
