package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/fsm"
)

const elevenYears = 11 * 365 * 24 * time.Hour

// One of two machines with correct clocks gets a wrong clock. The cluster's time continues
// unchanged on both until that clock is corrected.
func TestTwoClocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		<-time.After(time.Until(membership.Oldest().Add(24 * time.Hour)))
		wrong := time.Duration(0)
		a, b := membership.NewClocks(nil), membership.NewClocks(func() time.Time { return time.Now().Add(wrong) })
		meet := func() {
			a.Note("b", b.Wall(), time.Now())
			b.Note("a", a.Wall(), time.Now())
		}
		meet()
		if !a.Read(2, time.Time{}).Certain || !b.Read(2, time.Time{}).Certain {
			t.Fatal("two that agree are not certain")
		}
		for _, wrong = range []time.Duration{elevenYears, -time.Hour, 0} {
			<-time.After(time.Minute)
			news := a.News()
			meet()
			select {
			case <-news:
			default:
				t.Error("nobody is told that a clock was set")
			}
			for name, c := range map[string]*membership.Clocks{"a": a, "b": b} {
				r := c.Read(2, time.Time{})
				if off := time.Until(r.Now).Abs(); off > time.Second || r.Certain != (wrong == 0) {
					t.Errorf("b is %v ahead: %s is %v off, certain %t", wrong, name, off, r.Certain)
				}
			}
			if got := a.Read(2, time.Time{}).Ahead["b"]; got != wrong {
				t.Errorf("b is %v ahead, a says %v", wrong, got)
			}
		}
		news := a.News()
		meet()
		select {
		case <-news:
			t.Error("a clock that goes on as before is news")
		default:
		}
	})
}

// ahead sets a machine's clock eleven years ahead.
func ahead(set func(*Options)) func(*Options) {
	return func(o *Options) {
		set(o)
		o.Clock = func() time.Time { return time.Now().Add(elevenYears) }
	}
}

func TestNoMachineMovesTheClustersTime(t *testing.T) {
	t.Parallel()
	m := []*machine{newMachine(t, "m0"), newMachine(t, "m1"), newMachine(t, "m2")}
	m[0].start(found("lab"))
	m[1].start(joining(m[0].addr, newToken(t, m[0], 1)))
	m[2].start(ahead(joining(m[0].addr, newToken(t, m[0], 1))))
	waitVoters(t, m[0], 3)
	check := func(by *machine, key string) {
		t.Helper()
		id := submit(t, by, key)
		e := by.member.State().View().Experiment(id)
		if off := time.Until(e.CreatedAt).Abs(); off > time.Minute {
			t.Errorf("what %s submits is dated %v", by.name, e.CreatedAt)
		}
		if off := time.Until(by.member.Ends(0)).Abs(); off > time.Minute {
			t.Errorf("a token of %s would be dated %v", by.name, by.member.Ends(0))
		}
	}
	check(m[2], "it follows")
	for _, by := range m {
		eventually(t, by.name+" says whose clock is wrong", func() bool {
			w := by.member.WrongClocks()
			return len(w) == 1 && w[m[2].member.id].Sentence.Code() == "cluster.clock_ahead"
		})
	}
	for _, other := range m[:2] { // restart all to forget clocks; the wrong one leads
		_ = other.stop()
	}
	_ = m[2].stop()
	for _, x := range m[:2] {
		x.start(again)
	}
	m[2].start(ahead(again))
	makeLeader(t, m[2], m[:2]...)
	check(m[2], "it leads")
	check(m[0], "another follows it")
	heard := func(word string) {
		for _, by := range m[:2] {
			eventually(t, by.name+" hears "+word, func() bool {
				m[2].member.PublishHealth([]byte(word))
				return string(by.member.gossip.Health.Last(m[2].member.id)) == word
			})
		}
	}
	heard("low")
	_ = m[2].stop()
	m[2].start(again) // corrected clock: this start predates the last
	heard("ok")
}

// A state that an older version dated eleven years ahead returns to the correct time.
func TestFactsFindBack(t *testing.T) {
	t.Parallel()
	all := tunedLab(t, 3, func(o *Tuning) { o.ClockSteady = 400 * time.Millisecond })
	waitVoters(t, all[0], 3)
	leader, _ := leaderOf(t, all)
	data, err := fsm.Encode(fsm.Entry{By: "ana", At: time.Now().Add(elevenYears), Command: submission("x").Command})
	if err != nil {
		t.Fatal(err)
	}
	if err := leader.probe().Apply(data, time.Second).Error(); err != nil {
		t.Fatal(err)
	}
	for _, m := range all {
		eventually(t, m.name+" is back", func() bool {
			v := m.member.State().View()
			return v.Experiment(1) != nil && time.Until(v.Time()).Abs() < time.Minute
		})
		if e := m.member.State().View().Experiment(1); time.Until(e.CreatedAt).Abs() > time.Minute {
			t.Errorf("%s: the experiment is dated %v", m.name, e.CreatedAt)
		}
	}
}
