package fsm_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
)

func woken(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestChangedWakes(t *testing.T) {
	l := foundedLab(t)
	c := l.state.Changed()
	if woken(c) {
		t.Fatal("woken before anything happened")
	}
	l.submit(1)
	if !woken(c) {
		t.Error("not woken by an entry")
	}
	c = l.state.Changed()
	if woken(c) {
		t.Error("the new channel is closed already")
	}
	// A refusal moves the index, for which a reader may wait.
	l.do(&fsm.Release{Experiments: []uint64{9}})
	if !woken(c) {
		t.Error("not woken by a refused entry")
	}
	c = l.state.Changed()
	if err := l.state.Restore(bytes.NewReader(snapshot(t, l.state))); err != nil {
		t.Fatal(err)
	}
	if !woken(c) {
		t.Error("not woken by a restore")
	}
	c = l.state.Changed()
	if _, err := l.state.Apply(99, []byte("junk")); err == nil || woken(c) {
		t.Errorf("woken by an entry that was not applied (%v)", err)
	}
}

// A reader's view stays as it was, down to the records, whatever is applied meanwhile.
func TestViewNeverChanges(t *testing.T) {
	l := livedInLab(t)
	gang := sweep(1)
	gang.Device.Nodes = 2
	id := l.ok(&fsm.Submit{Spec: gang}).Experiments[0]
	token := l.ok(&fsm.Assign{Experiment: id, Node: "d", Others: []fsm.Slot{{Node: "c"}}}).Token
	view := l.state.View()
	before, words := view.Digest(), show(view)
	l.ok(&fsm.Start{Token: token, Node: "d", BootID: "boot", Port: 29500})
	l.ok(&fsm.Start{Token: token, Node: "c", BootID: "boot"})
	l.ok(&fsm.Drain{Node: "d", On: true, Now: true})
	l.ok(&fsm.Finish{Token: token, Node: "d", Class: fsm.ClassPreempted})
	l.run(3, "a", "a-1")
	l.ok(&fsm.Annotate{Experiments: []uint64{1, 2, 3, 4, 5}, Name: ptr("new"), Tags: ptr([]string{"new"})})
	l.ok(&fsm.Retry{Experiments: []uint64{4}})
	l.ok(&fsm.Update{Node: machine("a", 2)})
	l.ok(&fsm.Remove{Node: "a", Off: true})
	l.ok(&fsm.Revoke{ID: "j"})
	l.submit(3)
	if view.Digest() != before {
		t.Error("the view's digest changed")
	}
	if diff := cmp.Diff(words, show(view)); diff != "" {
		t.Error(diff)
	}
}

// A caller may keep what a view yields: neither the next step of the iterator, nor another walk,
// nor a later entry overwrites it.
func TestYieldedRecordsNeverChange(t *testing.T) {
	l := livedInLab(t)
	l.ok(&fsm.Cancel{Experiments: l.submit(3)})
	waiting := l.submit(3)
	marshal := func(record any) string {
		text, err := json.Marshal(record)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	var kept []any
	var want []string
	keep := func(record any) { kept, want = append(kept, record), append(want, marshal(record)) }
	walk := func(v fsm.View) {
		walks := []iter.Seq[*fsm.Experiment]{v.Experiments(), v.Newest(), v.Modified(0), v.ByStatus(fsm.Pending)}
		for _, experiments := range walks {
			for e := range experiments {
				keep(e)
				keep(v.Batch(e.Batch))
				for a := range v.Attempts(e.ID) {
					keep(a)
				}
				keep(v.Checkpoints(e.ID))
			}
		}
		for _, q := range v.Queue() {
			keep(q)
		}
	}
	walk(l.state.View())
	l.ok(&fsm.Hold{Experiments: waiting[:1]})
	l.ok(&fsm.Annotate{Experiments: []uint64{1, 2, 3, 4, 5}, Tags: ptr([]string{"new"})})
	l.ok(&fsm.Retry{Experiments: []uint64{4}})
	walk(l.state.View())
	for i, record := range kept {
		if got := marshal(record); got != want[i] {
			t.Errorf("a kept %T has changed:\ngot  %s\nwant %s", record, got, want[i])
		}
	}
}

// Readers and the writer at once, for the race detector: a batch is seen whole or not at all.
func TestReadWhileApplying(t *testing.T) {
	l := foundedLab(t)
	var wg sync.WaitGroup
	done := make(chan struct{})
	for range 3 {
		wg.Go(func() {
			for last := uint64(0); !woken(done); {
				v := l.state.View()
				n := 0
				for range v.ByStatus(fsm.Pending) {
					n++
				}
				if n%7 != 0 || v.Index() < last {
					t.Errorf("%d pending at index %d after %d", n, v.Index(), last)
				}
				last = v.Index()
			}
		})
	}
	for range 50 {
		l.submit(7)
	}
	close(done)
	wg.Wait()
}

func TestViewOrders(t *testing.T) {
	l := foundedLab(t)
	l.submit(3)
	l.ok(&fsm.Annotate{Experiments: []uint64{2}, Priority: ptr(fsm.Urgent)})
	l.ok(&fsm.Annotate{Experiments: []uint64{1}, Priority: ptr(fsm.Low)})
	v := l.state.View()
	var queue, newest, modified []uint64
	for e := range v.ByStatus(fsm.Pending) {
		queue = append(queue, e.ID)
	}
	for e := range v.Newest() {
		newest = append(newest, e.ID)
	}
	for e := range v.Modified(3) {
		modified = append(modified, e.ID)
	}
	if !slices.Equal(queue, []uint64{2, 3, 1}) || !slices.Equal(newest, []uint64{3, 2, 1}) || !slices.Equal(modified, []uint64{2, 1}) {
		t.Errorf("queue %v, newest %v, modified %v", queue, newest, modified)
	}
}

func TestFindNode(t *testing.T) {
	l := foundedLab(t)
	for _, id := range []string{"ABCDEFGH", "ABCDEFXY"} {
		n := machine("n"+id[6:], 0)
		n.ID = id
		l.ok(&fsm.Admit{Node: n, Access: "j"})
	}
	for word, want := range map[string]string{
		"nGH": "ABCDEFGH", "ABCDEFGH": "ABCDEFGH", "ABCDEFG": "ABCDEFGH", "ABCDEF": "", "ABCDE": "", "a": "a", "": "", "zzz": "",
	} {
		got := ""
		if n := l.state.View().FindNode(word); n != nil {
			got = n.ID
		}
		if got != want {
			t.Errorf("FindNode(%q) = %q, want %q", word, got, want)
		}
	}
}

// People's configs say names of machines. They go on meaning the same machine.
func TestNamesStayWithTheirMachines(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	join := func(id string) {
		n := machine("ubuntu", 0)
		n.ID, n.Mesh = id, id+":8001"
		l.ok(&fsm.Admit{Node: n, Access: "j"})
	}
	says := func(id, name string) {
		n := *l.state.View().Node(id)
		n.Name = name
		l.ok(&fsm.Update{Node: n})
	}
	find := func(name, want string) {
		t.Helper()
		got := ""
		if n := l.state.View().FindNode(name); n != nil {
			got = n.ID
		}
		if got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	join("first")
	join("second")
	join("third")
	l.ok(&fsm.Remove{Node: "first"})
	says("third", "ubuntu")
	says("second", "ubuntu")
	find("ubuntu", "")
	find("ubuntu-2", "second")
	find("ubuntu-3", "third")

	says("third", "vision")
	find("vision", "third")
	find("ubuntu-3", "third")

	// A wiped machine comes back with another key on its address.
	n := machine("vision", 0)
	n.ID, n.Mesh = "wiped", "third:8001"
	l.ok(&fsm.Admit{Node: n, Access: "j"})
	find("vision-2", "wiped")
	l.ok(&fsm.Remove{Node: "third"})
	says("wiped", "vision")
	find("vision", "wiped")
}

func TestBatchLimit(t *testing.T) {
	l := foundedLab(t)
	if r := l.do(&fsm.Submit{Spec: sweep(fsm.MaxBatch + 1)}); r.Code != fsm.Invalid {
		t.Errorf("%d experiments at once: %+v", fsm.MaxBatch+1, r)
	}
	if r := l.do(&fsm.Submit{Spec: sweep(fsm.MaxBatch)}); len(r.Experiments) != fsm.MaxBatch {
		t.Errorf("made %d experiments, %s", len(r.Experiments), r.Message)
	}
	// Lengths whose product overflows must not come out small.
	s := fsm.Spec{Device: fsm.Device{Kind: fsm.DeviceCPU}}
	for range 16 {
		s.Axes = append(s.Axes, sweep(16).Axes...)
	}
	if r := l.do(&fsm.Submit{Spec: s}); r.Code != fsm.Invalid {
		t.Errorf("16^16 experiments: %s", r.Code)
	}
}

// The infrastructure's budget ends too, with waits that double up to ten minutes.
func TestLossesEnd(t *testing.T) {
	l := foundedLab(t)
	l.submit(1)
	var waits []string
	for range 11 {
		token := l.run(1, "a", "a-0")
		l.ok(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassNodeLost})
		if e := l.experiment(1); e.Status == fsm.Pending {
			waits = append(waits, e.NotBefore.Sub(l.now).String())
		}
	}
	want := []string{"10s", "20s", "40s", "1m20s", "2m40s", "5m20s", "10m0s", "10m0s", "10m0s", "10m0s"}
	if diff := cmp.Diff(want, waits); diff != "" {
		t.Error(diff)
	}
	if e := l.experiment(1); e.Status != fsm.Failed || e.Attempts != 11 || e.Failures != 0 {
		t.Errorf("after 11 losses it is %+v", e)
	}
}

// A training of two weeks runs on machines that somebody switches off every evening, mostly one alone. It saves a checkpoint each day.
func TestNightsCostNothingButTheNights(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	for _, name := range []string{"b", "c", "d"} {
		l.ok(&fsm.Admit{Node: machine(name, 1), Access: "j"})
	}
	l.submit(1)
	for night := range 14 {
		node := string(rune('a' + night%4))
		token := l.run(1, node, node+"-0")
		l.now = l.now.Add(8 * time.Hour)
		l.ok(&fsm.Publish{Token: token, Node: node, Seq: 1, Path: "last.pt", Files: 1, Size: 1, Digest: digestOf(fmt.Sprint(night))})
		class := fsm.ClassNodeLost
		if night%3 == 0 {
			class = fsm.ClassPreempted // in order
		}
		l.ok(&fsm.Finish{Token: token, Node: node, Class: class})
		if e := l.experiment(1); e.Status != fsm.Pending || e.NotBefore.Sub(l.now) > 10*time.Second {
			t.Fatalf("after night %d it is %s, %q, and waits for %v", night+1, e.Status, e.Message, e.NotBefore.Sub(l.now))
		}
		l.now = l.now.Add(16 * time.Hour)
	}
}

// A daemon may report an end hours late: because it was away, or because there was no leader.
func TestLateReportsKeepTheTimeOfTheEnd(t *testing.T) {
	l := foundedLab(t)
	for _, x := range []struct {
		name              string
		reported, ran, is time.Duration
	}{
		{"late", time.Hour, 10 * time.Minute, 10 * time.Minute},
		{"in time", time.Minute, time.Minute, time.Minute},
		{"a clock that runs fast", time.Minute, time.Hour, time.Minute},
		{"nobody knows", time.Minute, 0, time.Minute},
	} {
		id := l.submit(1)[0]
		token := l.run(id, "a", "a-0")
		l.now = l.now.Add(x.reported)
		l.ok(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassCompleted, Ran: x.ran})
		e, a := l.experiment(id), l.state.View().Attempt(token)
		if got := e.EndedAt.Sub(e.StartedAt); got != x.is || !a.EndedAt.Equal(e.EndedAt) {
			t.Errorf("%s: it took %v, want %v; its attempt ended at %v", x.name, got, x.is, a.EndedAt)
		}
	}
}
