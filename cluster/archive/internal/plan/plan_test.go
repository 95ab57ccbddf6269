//go:build full

package plan

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
)

func entry(name string, size, minute int64) store.Entry {
	return store.Entry{Path: name, Modified: time.Unix(60*minute, 0), Content: store.Content{Digest: store.Sum([]byte(name)), Size: size}}
}

// ended returns the input of a machine for an ended attempt of machine a. The machines a, b, ...
// have room, know the snapshot, and have all its files in the places that holds gives.
func ended(self string, holds []Hold, entries ...store.Entry) *Input {
	run := runs.Ref{Experiment: 1, Attempt: 1, Node: "a"}
	in := &Input{Self: self, Copies: 2, Classifier: saves.Classifier{}, Runs: map[runs.Ref]Status{}}
	for i, hold := range holds {
		m := &Machine{ID: string(rune('a' + i)), Room: Room{1 << 30, 1 << 30, 1 << 30, 1 << 30, 1 << 30}, Holds: map[store.Content]Hold{}}
		for _, e := range entries {
			m.Holds[e.Content] = hold
		}
		in.Machines = append(in.Machines, m)
	}
	in.Machines[0].Owns = []runs.Ref{run}
	in.add((&snapshot.Snapshot{Run: run, Rev: 9, Ended: true, Verdict: &snapshot.Verdict{}}).With(entries...))
	return in
}

// add makes a snapshot known to all machines.
func (in *Input) add(s *snapshot.Snapshot) {
	in.Snapshots = append(in.Snapshots, s)
	in.Runs[s.Run] = Status{}
	for _, m := range in.Machines {
		m.Knows = append(m.Knows, s.ID())
	}
}

func describe(p Plan) string {
	var steps []string
	for _, s := range p.Sends {
		steps = append(steps, fmt.Sprintf("send %d to %s", len(s.Contents), s.To.ID))
	}
	for _, d := range p.Drops {
		steps = append(steps, fmt.Sprint("drop ", map[Hold]string{Packed: "packed ", Spare: "spare ", Twice: "twice "}[d.From], d.Verifiers))
	}
	for _, id := range p.Obsolete {
		steps = append(steps, "forget "+string(id.Label))
	}
	if p.Pending && len(p.Sends) == 0 {
		steps = append(steps, "wait")
	}
	if p.Short != (Room{}) {
		steps = append(steps, "short")
	}
	if p.Extra != (Room{}) {
		steps = append(steps, "extra")
	}
	if p.Missing {
		steps = append(steps, "missing")
	}
	return strings.Join(steps, ", ")
}

func TestDecide(t *testing.T) {
	type changes []func(*Input)
	model := entry("model.pt", LargeFile, 0)
	full := func(in *Input) { in.Machine("b").Room = Room{} }
	unaware := func(in *Input) { in.Machine("b").Knows = nil }
	three := func(in *Input) { in.Copies = 3 }
	evict := func(in *Input) { in.Evict = Eviction{1 << 30, Tiers} }
	evictExtra := func(in *Input) { in.Evict = Eviction{1 << 30, Bulk} }
	crowded := func(id string) func(*Input) { return func(in *Input) { in.Machine(id).Room[Extra] = 0 } }
	needed := func(in *Input) { in.Runs[in.Snapshots[0].Run] = Status{Needed: true} }
	quiet := func(in *Input) { in.add(&snapshot.Snapshot{Run: in.Snapshots[0].Run, Rev: 1, At: time.Unix(1, 0)}) }
	torn := func(in *Input) {
		in.Snapshots[0].Verdict = nil
		in.Snapshots[0].Evidence.Cause = runs.CauseOpen
	}
	running := func(in *Input) {
		run := in.Snapshots[0].Run
		in.Snapshots = nil
		in.add(&snapshot.Snapshot{Run: run, Rev: 1, At: time.Unix(1, 0), Entries: []store.Entry{model}})
	}
	handOn := func(next snapshot.Snapshot) func(*Input) {
		return func(in *Input) {
			next.Run = runs.Ref{Experiment: 1, Attempt: 2, Node: "b"}
			next.Rev = 1
			in.Snapshots[0].HandedOn = []string{model.Path}
			in.Snapshots[0].Successor = next.Run
			in.add(&next)
		}
	}
	leaving := func(in *Input) { in.Machine("a").Leaving = true }
	second := func(in *Input) { in.SecondCopies = true }
	noBulk := func(in *Input) { in.Machine("b").Room[Bulk] = 0 }
	sound := snapshot.Snapshot{Ended: true, Verdict: &snapshot.Verdict{}}
	overflowing := sound
	overflowing.Skipped = []string{"z"}
	for name, c := range map[string]struct {
		self    string
		holds   []Hold
		changes changes
		want    string
	}{
		"placement/the first machine":   {"a", []Hold{Original, 0, 0}, nil, "send 1 to b"},
		"placement/three copies":        {"a", []Hold{Original, 0, 0, 0}, changes{three}, "send 1 to b, send 1 to c"},
		"placement/the first with room": {"a", []Hold{Original, 0, 0}, changes{full}, "send 1 to c"},
		"placement/names without room":  {"a", []Hold{Original, 0}, changes{full, unaware}, "send 0 to b, short"},
		"placement/names come first":    {"a", []Hold{Original, 0}, changes{unaware}, "send 0 to b, send 1 to b"},
		"placement/ended content stays": {"a", []Hold{Original, 0, Packed}, nil, ""},
		"placement/live content moves":  {"a", []Hold{Live, 0, Packed}, changes{running}, "send 1 to b"},
		"placement/only by its machine": {"c", []Hold{Live, 0, Packed}, changes{running}, "wait"},
		"placement/a lost original":     {"b", []Hold{0, Packed}, nil, "send 1 to a"},
		"placement/a cache is no copy":  {"a", []Hold{Original, Cached}, nil, "send 1 to b"},
		"placement/nobody has it":       {"a", []Hold{0, 0}, nil, "missing"},

		"verifier/a surplus copy":         {"c", []Hold{Original, Packed, Packed}, nil, "drop packed [a b]"},
		"verifier/a wanted copy":          {"b", []Hold{Original, Packed, Packed}, nil, "extra"},
		"verifier/the own original":       {"a", []Hold{Original | Packed, Packed}, nil, "drop packed [a]"},
		"verifier/a job may inherit it":   {"a", []Hold{Original | Packed, Packed}, changes{needed}, ""},
		"verifier/a job may overwrite it": {"a", []Hold{Live | Packed, Packed}, changes{running}, ""},
		"verifier/a spare file":           {"a", []Hold{Spare, Original, Original}, nil, "drop spare [b c]"},
		"verifier/two spare files":        {"a", []Hold{Spare | Twice, Packed}, nil, "drop twice [a]"},
		"verifier/an eviction":            {"b", []Hold{Original, Packed}, changes{evict}, "drop packed [a]"},
		"verifier/never an original":      {"a", []Hold{Original, Packed, Packed}, changes{evict}, ""},
		"verifier/never the last copy":    {"b", []Hold{Cached, Packed}, changes{evict}, "send 1 to a"},

		"extra/a second copy takes its room": {"a", []Hold{Original, 0}, changes{crowded("b")}, "send 1 to b"},
		"extra/a third copy does not":        {"a", []Hold{Original, Packed, 0}, changes{three, crowded("c")}, "short"},
		"extra/it stays while there is room": {"c", []Hold{Original, Packed, Packed}, changes{three}, "extra"},
		"extra/it is evicted first":          {"c", []Hold{Original, Packed, Packed}, changes{three, evictExtra}, "drop packed [a b]"},
		"extra/a second copy is not":         {"b", []Hold{Original, Packed, 0}, changes{three, crowded("c"), evictExtra}, "short"},

		"quiet/replaced":              {"b", []Hold{Original, Packed}, changes{quiet}, "forget quiet"},
		"quiet/evidence":              {"b", []Hold{Original, Packed}, changes{quiet, torn}, ""},
		"quiet/the final one is lost": {"b", []Hold{0, 0}, changes{quiet}, "missing"},
		"quiet/it is not copied yet":  {"b", []Hold{Original, 0}, changes{quiet}, "wait"},
		"quiet/it cannot be copied":   {"b", []Hold{Original, 0}, changes{quiet, needed, full}, "short"},

		"handover/replaced":            {"a", []Hold{Spare, Packed}, changes{handOn(sound)}, "drop spare []"},
		"handover/gone is not missing": {"a", []Hold{0, 0}, changes{handOn(sound)}, ""},
		"handover/still there":         {"a", []Hold{Spare, Original}, changes{handOn(*sound.With(model))}, ""},
		"handover/still running":       {"a", []Hold{Spare, Packed}, changes{handOn(snapshot.Snapshot{At: time.Unix(1, 0)})}, ""},
		"handover/an unchecked end":    {"a", []Hold{Spare, Packed}, changes{handOn(snapshot.Snapshot{Ended: true})}, ""},
		"handover/too many files":      {"a", []Hold{Spare, Packed}, changes{handOn(overflowing)}, ""},
		"handover/the new one is lost": {"a", []Hold{Spare, Packed}, changes{handOn(*sound.With(entry("new.pt", LargeFile, 1)))}, "missing"},

		"leaving/one copy comes first":       {"a", []Hold{Original, 0, 0}, changes{leaving}, "send 1 to b"},
		"leaving/then a second":              {"a", []Hold{Original, Packed, 0}, changes{leaving, second}, "send 1 to c"},
		"leaving/the first displaces others": {"a", []Hold{Original, 0}, changes{leaving, noBulk}, "send 1 to b"},
		"leaving/the second does not":        {"a", []Hold{Original, 0, Packed}, changes{leaving, second, noBulk}, "short"},
		"leaving/the second is no surplus":   {"c", []Hold{Original, Packed, Packed}, changes{leaving}, ""},
	} {
		in := ended(c.self, c.holds, model)
		for _, change := range c.changes {
			change(in)
		}
		if got := describe(Decide(*in)); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestDecideByTier(t *testing.T) {
	// From the least valuable to the most.
	entries := []store.Entry{entry("e1.pt", LargeFile, 1), entry("e2.pt", LargeFile, 2), entry("e3.pt", LargeFile, 3), entry("train.log", LargeFile, 0), entry("config.yaml", 9, 1)}
	for _, c := range []struct {
		status Status
		evict  Eviction
		want   int // how many entries go
	}{
		{Status{}, Eviction{1 << 30, Bulk}, 0},
		{Status{}, Eviction{1, Tiers}, 1},
		{Status{}, Eviction{1 << 30, Resumable}, 3},
		{Status{}, Eviction{1 << 30, Essential}, 3},
		{Status{}, Eviction{1 << 30, Tiers}, 5},
		{Status{Needed: true}, Eviction{1 << 30, Resumable}, 0},
		{Status{Needed: true}, Eviction{1 << 30, Important}, 2},
		{Status{Needed: true}, Eviction{1 << 30, Essential}, 3},
		{Status{Important: true}, Eviction{1 << 30, Important}, 0},
		{Status{Important: true}, Eviction{1 << 30, Essential}, 3},
	} {
		in := ended("b", []Hold{Original, Packed}, entries...)
		in.Runs[in.Snapshots[0].Run] = c.status
		in.Evict = c.evict
		if drops := Decide(*in).Drops; !slices.EqualFunc(drops, entries[:c.want], func(d Drop, e store.Entry) bool { return d.Content == e.Content }) {
			t.Errorf("%+v: dropped %v", c, drops)
		}
	}

	in := ended("a", []Hold{Original, 0}, entries...)
	in.Machine("b").Room[Bulk] = 2*LargeFile + 9
	if p := Decide(*in); describe(p) != "send 2 to b, send 1 to b, short" || p.Sends[1].Contents[0] != entries[2].Content {
		t.Errorf("with room for one checkpoint: %+v", p)
	}
}
