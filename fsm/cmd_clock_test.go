package fsm_test

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

func TestStamp(t *testing.T) {
	for _, c := range []fsm.Entry{
		{By: "ana", At: epoch, Command: &fsm.LeaderEpoch{Node: "a"}},
		{By: `"at":"` + `\"at\":\"`, Key: `"at":"x"`, Command: &fsm.Hold{Experiments: []uint64{1}}},
		{Command: &fsm.Submit{Spec: fsm.Spec{Project: "p", Config: `{"at":"2001-01-01T00:00:00Z"}`}}},
	} {
		for _, at := range []time.Time{epoch.Add(123456789), epoch.Add(time.Hour).In(time.FixedZone("Seoul", 9*3600))} {
			got, err := fsm.Stamp(encode(t, c), at)
			if err != nil {
				t.Fatal(err)
			}
			c.At = at
			if want := encode(t, c); !bytes.Equal(got, want) {
				t.Errorf("got  %s\nwant %s", got, want)
			}
		}
	}
	for _, broken := range []string{``, `{}`, `{"at":"2001`, `{"at":1}`} {
		if got, err := fsm.Stamp([]byte(broken), epoch); !errors.Is(err, fsm.ErrUnknownCommand) {
			t.Errorf("%s became %s, %v", broken, got, err)
		}
	}
}

// dated matches all timestamps in a snapshot, as text or as Unix nanoseconds.
var dated = regexp.MustCompile(`"(\w+)":(?:"(\d{4}-\d\d-\d\dT[0-9:.]+Z)"|(\d{19}))`)

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// A wrong clock moves a random history eleven years ahead at its midpoint. The history continues
// for a while, and then the clock is corrected.
func TestSetClockLeavesNothingAhead(t *testing.T) {
	needs.Slow(t)
	const ahead = 11 * 365 * 24 * time.Hour
	for seed := range 40 {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			log := randomLog(seed, fsm.Newest)
			l := newLab(t)
			from := len(log) / 3
			newest := time.Time{}
			for i, data := range log {
				e, err := fsm.Decode(data)
				if err != nil {
					t.Fatal(err)
				}
				if newest = later(newest, e.At); i >= from {
					e.At = e.At.Add(ahead)
				}
				l.now = e.At
				l.apply(e)
			}
			l.now = newest
			wrong := l.state.View()
			l.ok(&fsm.SetClock{})
			right := l.state.View()
			if !right.Time().Equal(l.now) {
				t.Errorf("the state's time is %v, the clocks show %v", right.Time(), l.now)
			}
			for line := range strings.Lines(string(snapshot(t, l.state))) {
				for _, m := range dated.FindAllStringSubmatch(line, -1) {
					at, err := time.Parse(time.RFC3339Nano, m[2])
					if m[3] != "" {
						var ns int64
						_, err = fmt.Sscan(m[3], &ns)
						at = time.Unix(0, ns)
					}
					if err != nil {
						t.Fatal(err)
					}
					// Future times, such as the end of a wait, stay as far ahead as before.
					if m[1] == "written" || m[1] == "resumed_at" {
						continue // these use a machine's clock
					}
					if (m[1] != "not_before" && at.After(l.now)) || at.After(l.now.Add(time.Hour)) {
						t.Errorf("%s is %v, %v ahead: %s", m[1], at, at.Sub(l.now), line)
					}
				}
			}
			last := time.Time{}
			for e := range right.Experiments() {
				if e.Origin == "" && e.CreatedAt.Before(last) {
					t.Errorf("experiment %d was created before the one before it", e.ID)
				} else if e.Origin == "" {
					last = e.CreatedAt
				}
				for a := range right.Attempts(e.ID) {
					was := wrong.Attempt(a.Token)
					if was.StartedAt.After(l.now) && !was.EndedAt.IsZero() && (was.EndedAt.Sub(was.StartedAt)-a.EndedAt.Sub(a.StartedAt)).Abs() > time.Minute {
						t.Errorf("attempt %s took %v, and %v before", a.Token, a.EndedAt.Sub(a.StartedAt), was.EndedAt.Sub(was.StartedAt))
					}
				}
			}
			if again := restored(t, snapshot(t, l.state)); digest(again) != digest(l.state) {
				t.Error("a replica from a snapshot differs")
			}
		})
	}
}

// A request that is repeated after a SetClock still gets the original response, and its key expires
// a week later.
func TestKeysSurviveSetClock(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	l.now = l.now.Add(11 * 365 * 24 * time.Hour)
	first := l.apply(fsm.Entry{By: "ana", Key: "k", Command: &fsm.Submit{Spec: sweep(1)}})
	l.now = epoch.Add(time.Minute)
	l.ok(&fsm.SetClock{})
	for i := range 10 {
		l.apply(fsm.Entry{By: "bob", Key: fmt.Sprint(i), Command: &fsm.Submit{Spec: sweep(1)}})
	}
	again := func() uint64 {
		return l.apply(fsm.Entry{By: "ana", Key: "k", Command: &fsm.Submit{Spec: sweep(1)}}).Experiments[0]
	}
	if got := again(); got != first.Experiments[0] {
		t.Errorf("the repeated submission made experiment %d", got)
	}
	l.now = l.now.Add(8 * 24 * time.Hour)
	l.apply(fsm.Entry{By: "bob", Key: "late", Command: &fsm.Submit{Spec: sweep(1)}})
	if got := again(); got == first.Experiments[0] {
		t.Error("the key is remembered for ever")
	}
}
