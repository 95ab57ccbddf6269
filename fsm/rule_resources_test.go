package fsm_test

import (
	"errors"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// resourceLab has the machines a and b, each with two GPUs, 8 cores and 100 GiB of memory.
func resourceLab(t fataler) *lab {
	l := foundedAs(t, fsm.Newest)
	l.ok(&fsm.Admit{Node: machine("b", 2), Access: "j"})
	for _, name := range []string{"a", "b"} {
		n := machine(name, 2)
		n.Capacity = fsm.Resources{CPUs: 8, Memory: 100 << 30}
		l.ok(&fsm.Update{Node: n})
	}
	return l
}

func (l *lab) submitWith(change func(*fsm.Spec)) uint64 {
	s := sweep(1)
	change(&s)
	return l.ok(&fsm.Submit{Spec: s}).Experiments[0]
}

// runGang starts an experiment on the first GPUs of a and b.
func (l *lab) runGang(id uint64) fsm.Token {
	token := l.ok(&fsm.Assign{Experiment: id, Node: "a", GPUs: []string{"a-0"}, Others: []fsm.Slot{{Node: "b", GPUs: []string{"b-0"}}}}).Token
	l.ok(&fsm.Start{Token: token, Node: "a", BootID: "boot", Port: 29500})
	l.ok(&fsm.Start{Token: token, Node: "b", BootID: "boot"})
	return token
}

// resourceLogs returns the scenarios for resources. Each checks its rules and returns its lab, so
// that its log can be recorded.
func resourceLogs() []func(*testing.T) *lab {
	return []func(*testing.T) *lab{reservationsAddUp, victimsAreRequeued, stallRestartsAreBounded, stallsAreReportedOnce, gangStalls, accessIsAudited}
}

func TestReservationsAddUp(t *testing.T)       { reservationsAddUp(t) }
func TestVictimsAreRequeued(t *testing.T)      { victimsAreRequeued(t) }
func TestStallRestartsAreBounded(t *testing.T) { stallRestartsAreBounded(t) }
func TestStallsAreReportedOnce(t *testing.T)   { stallsAreReportedOnce(t) }
func TestGangStalls(t *testing.T)              { gangStalls(t) }
func TestAccessIsAudited(t *testing.T)         { accessIsAudited(t) }

func reservationsAddUp(t *testing.T) *lab {
	l := resourceLab(t)
	first := l.run(l.submitWith(func(s *fsm.Spec) {
		s.CPUs = 5
		s.Memory = 60 << 30
	}), "a", "a-0")
	memory := l.submitWith(func(s *fsm.Spec) { s.Memory = 60 << 30 })
	cores := l.submitWith(func(s *fsm.Spec) { s.CPUs = 4 })
	gang := l.submitWith(func(s *fsm.Spec) {
		s.CPUs = 4
		s.Device.Nodes = 2
	})
	for _, c := range []*fsm.Assign{
		{Experiment: memory, Node: "a", GPUs: []string{"a-1"}},
		{Experiment: cores, Node: "a", GPUs: []string{"a-1"}},
		{Experiment: gang, Node: "b", GPUs: []string{"b-0"}, Others: []fsm.Slot{{Node: "a", GPUs: []string{"a-1"}}}},
	} {
		if r := l.do(c); r.Message.Code() != "state.resources_in_use" {
			t.Errorf("experiment %d beside a reservation: %v", c.Experiment, r.Message)
		}
	}
	l.run(l.submitWith(func(s *fsm.Spec) {
		s.CPUs = 3
		s.Memory = 40 << 30
	}), "a", "a-1")
	l.run(l.submitWith(func(s *fsm.Spec) { s.Device = fsm.Device{Kind: fsm.DeviceCPU} }), "a") // needs no reservation
	if got := restored(t, snapshot(t, l.state)).View().Reserved("a"); got != (fsm.Resources{CPUs: 8, Memory: 100 << 30}) {
		t.Errorf("reserved: %+v", got)
	}

	usage := fsm.ResourceUsage{CPUTime: 1500, PeakMemory: 60 << 30, WrittenBytes: 7}
	l.ok(&fsm.Finish{Token: first, Node: "a", Class: fsm.ClassHostOOM, Usage: &usage})
	if got := l.state.View().Attempt(first).Parts()[0].Usage; got == nil || *got != usage {
		t.Errorf("usage: %+v", got)
	}
	if strikes := l.state.View().Node("a").Strikes; len(strikes) > 0 {
		t.Errorf("a run's own memory limit counts against its machine: %+v", strikes)
	}
	l.run(memory, "a", "a-0")
	return l
}

func victimsAreRequeued(t *testing.T) *lab {
	l := resourceLab(t)
	victim := l.submitWith(func(*fsm.Spec) {})
	for i := range 11 {
		l.ok(&fsm.Finish{Token: l.run(victim, "a", "a-0"), Node: "a", Class: fsm.ClassNeighbor})
		e := l.experiment(victim)
		if again := i < 10; (e.Status == fsm.Pending) != again || e.Failures != 0 || e.NotBefore.After(l.now) != (again && i > 0) {
			t.Fatalf("after %d failures: %+v", i+1, e)
		}
	}
	culprit := l.submitWith(func(s *fsm.Spec) { s.Retries = 1 })
	for _, want := range []fsm.Status{fsm.Pending, fsm.Failed} {
		l.ok(&fsm.Finish{Token: l.run(culprit, "a", "a-0"), Node: "a", Class: fsm.ClassDiskFull})
		if e := l.experiment(culprit); e.Status != want || e.Failures != 1 {
			t.Errorf("the culprit: %+v, want %s", e, want)
		}
	}
	if strikes := l.state.View().Node("a").Strikes; len(strikes) > 0 {
		t.Errorf("the machine is blamed: %+v", strikes)
	}
	return l
}

func stallRestartsAreBounded(t *testing.T) *lab {
	l := resourceLab(t)
	id := l.submitWith(func(s *fsm.Spec) { s.OnStall = fsm.StallRestart })
	for _, c := range []struct {
		saves    bool
		attempts int
	}{{false, 4}, {true, 21}, {false, 4}} {
		attempts := 0
		for ; l.experiment(id).Status == fsm.Pending && attempts < 100; attempts++ {
			token := l.run(id, "a", "a-0")
			if c.saves {
				l.ok(&fsm.Publish{Token: token, Node: "a", Seq: 1, Path: "last.pt", Files: 1, Size: 1, Digest: digestOf(token.String())})
			}
			l.ok(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassStalled, Message: message.Plain("stalled")})
		}
		if e := l.experiment(id); attempts != c.attempts || e.Status != fsm.Failed || e.Failures+e.Losses > 0 || e.Message.Code() != "state.too_many_stalls" {
			t.Errorf("with checkpoints %t: %d attempts, want %d: %+v", c.saves, attempts, c.attempts, e)
		}
		l.ok(&fsm.Retry{Experiments: []uint64{id}})
	}
	return l
}

func stallsAreReportedOnce(t *testing.T) *lab {
	l := resourceLab(t)
	l.ok(subscribe("ana", "ana", ""))
	l.ok(subscribe("ends", "ana", "", fsm.EventEnded))
	l.ok(subscribe("team", "bob", "p"))
	token := l.run(l.submitWith(func(*fsm.Spec) {}), "a", "a-0")
	report := func(after, quiet time.Duration) {
		l.now = l.now.Add(after)
		l.ok(&fsm.ReportStall{Token: token, Quiet: fsm.Duration(quiet), LongestPause: fsm.Duration(time.Minute)})
	}
	report(time.Hour, 10*time.Minute)
	report(0, 10*time.Minute)
	report(time.Hour, 70*time.Minute)
	l.wantOutbox(t, "1-1 ana: stalled 1 a\n")
	l.sent()
	report(time.Hour, 10*time.Minute) // it had made progress in between
	l.wantOutbox(t, "1-2 ana: stalled 1 a\n")
	l.ok(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassCompleted})
	if !l.do(&fsm.ReportStall{Token: token}).Refused() {
		t.Error("an attempt that has ended can stall")
	}
	return l
}

// Rank 1 crashes while rank 0 is being stopped for the stall, and its report arrives first.
func gangStalls(t *testing.T) *lab {
	l := resourceLab(t)
	id := l.submitWith(func(s *fsm.Spec) {
		s.Device.Nodes = 2
		s.OnStall = fsm.StallRestart
	})
	token := l.runGang(id)
	l.ok(&fsm.Finish{Token: token, Node: "b", Class: fsm.ClassUserError, Usage: &fsm.ResourceUsage{PeakMemory: 2}})
	l.ok(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassStalled, Usage: &fsm.ResourceUsage{PeakMemory: 1}})
	a := l.state.View().Attempt(token)
	if e := l.experiment(id); e.Status != fsm.Pending || a.Class != fsm.ClassStalled || a.ByRank(0).Usage.PeakMemory != 1 || a.ByRank(1).Usage.PeakMemory != 2 {
		t.Errorf("experiment %+v, attempt %+v", e, a)
	}
	return l
}

func accessIsAudited(t *testing.T) *lab {
	l := resourceLab(t)
	id := l.submitWith(func(*fsm.Spec) {})
	for _, c := range []struct {
		after   time.Duration
		by, via string
		newLine bool
	}{
		{0, "ana", fsm.ViaSSH, true}, {0, "ana", fsm.ViaExec, true}, {0, "root", fsm.ViaSSH, true},
		{9 * time.Minute, "ana", fsm.ViaSSH, false}, {time.Minute, "ana", fsm.ViaSSH, true}, {0, "ana", "rm -r data", false},
	} {
		l.now = l.now.Add(c.after)
		r := l.apply(fsm.Entry{By: c.by, Command: &fsm.RecordAccess{Experiment: id, Via: c.via}})
		for line := range l.state.View().Audit(0) {
			want := "entered run 1 of ana (" + c.via + ", rank 0)"
			if (line.Index == r.Index) != c.newLine || (c.newLine && (line.By != c.by || line.Sentence.String() != want)) {
				t.Errorf("%+v: the newest line is %+v", c, line)
			}
			break
		}
		l.state = restored(t, snapshot(t, l.state)) // a restarted replica must decide alike
	}
	return l
}

func TestResourcesNeedTheirVersion(t *testing.T) {
	const before = fsm.Version11
	for _, c := range []fsm.Command{
		&fsm.Submit{Spec: fsm.Spec{CPUs: 1}}, &fsm.Submit{Spec: fsm.Spec{Memory: 1}}, &fsm.Submit{Spec: fsm.Spec{OnStall: fsm.StallRestart}},
		&fsm.Submit{Spec: fsm.Spec{Like: 1}}, &fsm.ReportStall{}, &fsm.RecordAccess{},
	} {
		if err := fsm.Fit(c, before); !errors.Is(err, fsm.ErrNotYet) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	for _, class := range []fsm.Class{fsm.ClassPaused, fsm.ClassNeighbor, fsm.ClassDiskFull, fsm.ClassStalled} {
		l := foundedAs(t, before)
		c := &fsm.Finish{Token: l.run(l.submit(1)[0], "a", "a-0"), Node: "a", Class: class}
		if !l.do(c).Refused() {
			t.Errorf("version %d accepts %q, which its own release rejects", before, class)
		}
	}
}
