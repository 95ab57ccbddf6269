package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/deveronica/cvlab/fsm"
)

// Each entry waits for a signal from the test, so the test controls which submissions are grouped.
func TestSubmissionsThatWaitShareAnEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		entries, proceed := make(chan fsm.Entry, 10), make(chan struct{})
		g := newGroupCommit(func(ctx context.Context, e fsm.Entry) (r fsm.Result, err error) {
			entries <- e
			<-proceed
			r = fsm.Result{Code: fsm.OK, Node: e.Key}
			if c, is := e.Command.(*fsm.Group); is {
				for _, s := range c.Submissions {
					r.Group = append(r.Group, fsm.Result{Code: fsm.OK, Node: s.Key})
				}
			}
			return r, ctx.Err()
		})
		gone, leave := context.WithCancel(t.Context())
		var callers sync.WaitGroup
		for i := range 5 {
			ctx := t.Context()
			key := fmt.Sprint("k", i)
			first := i == 1
			if first || i == 2 {
				ctx = gone
			}
			callers.Go(func() {
				s, _ := asGrouped(submission(key))
				r, err := g.submit(ctx, &s)
				if ctx == gone && !first {
					if !errors.Is(err, ErrUnknown) {
						t.Errorf("a caller who left hears %v, although its submission may be made", err)
					}
				} else if err != nil || r.Node != key {
					t.Errorf("%s hears %+v, %v", key, r, err)
				}
			})
			synctest.Wait()
		}
		leave()
		synctest.Wait()
		if len(entries) != 1 {
			t.Errorf("%d entries are under way", len(entries))
		}
		close(proceed)
		callers.Wait()
		if len(entries) != 2 {
			t.Errorf("there were %d entries, want one for all that waited", len(entries))
		}
	})
}

func TestWhatSharesNoEntry(t *testing.T) {
	mayShare := func(e fsm.Entry) bool { _, may := asGrouped(e); return may }
	large := submission("k")
	large.Command.(*fsm.Submit).Spec.Config = strings.Repeat("x", groupedBytes)
	if !mayShare(submission("k")) {
		t.Error("a small submission shares none")
	}
	if mayShare(submission("")) || mayShare(large) ||
		mayShare(fsm.Entry{Key: "k", Command: &fsm.Cancel{}}) {
		t.Error("a submission without a key, a large one or another command shares one")
	}
}

func TestGroupsAreCompressed(t *testing.T) {
	var got *fsm.Group
	g := newGroupCommit(func(_ context.Context, e fsm.Entry) (fsm.Result, error) {
		got = e.Command.(*fsm.Group)
		return fsm.Result{}, fsm.Fit(got, fsm.Floor)
	})
	s, _ := asGrouped(submission("k"))
	group := &waitingGroup{entries: []*fsm.Grouped{&s, &s}, done: make(chan struct{})}
	if g.send(t.Context(), group); group.err != nil || !got.Compress {
		t.Errorf("compressed: %v, %v", got.Compress, group.err)
	}
}

func TestGroupsSurviveTheDeathOfTheLeader(t *testing.T) {
	t.Parallel()
	all := lab(t, 3)
	waitVoters(t, all[0], 3)
	leader, others := leaderOf(t, all)
	const clients, each = 24, 12
	var mu sync.Mutex
	made := map[uint64]string{}
	entries := map[uint64]bool{}
	half := make(chan struct{})
	var callers sync.WaitGroup
	for c := range clients {
		callers.Go(func() {
			for i := 0; i < each; {
				key := fmt.Sprint(c, "-", i)
				r, err := others[c%2].member.Propose(t.Context(), submission(key))
				if err != nil { // as a client does
					continue
				}
				mu.Lock()
				if r.Refused() || made[r.Experiments[0]] != "" {
					t.Errorf("%s hears %+v", key, r)
				} else if made[r.Experiments[0]], entries[r.Index] = key, true; len(made) == clients*each/2 {
					close(half)
				}
				mu.Unlock()
				i++
			}
		})
	}
	<-half
	leader.kill()
	callers.Wait()
	if len(entries) > len(made)/2 {
		t.Errorf("%d submissions took %d entries", len(made), len(entries))
	}
	if err := others[0].member.Barrier(t.Context()); err != nil {
		t.Fatal(err)
	}
	if v := others[0].member.State().View(); v.Experiment(clients*each) == nil || v.Experiment(clients*each+1) != nil {
		t.Errorf("the state has not exactly %d experiments", clients*each)
	}
	if id := submit(t, others[1], made[7]); id != 7 {
		t.Errorf("a repeat of experiment 7 made %d", id)
	}
}
