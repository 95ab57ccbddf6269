//go:build full

package main

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// tokenOf creates a token for a user.
func (l *lab) tokenOf(user string) string {
	l.t.Helper()
	return strings.TrimSpace(l.machines[0].must("token", "create", "--user", user, "--role", "member"))
}

// clientOf returns a client for m that uses the given token. It retries for long enough to tolerate
// slow process starts on a busy test machine.
func (m *machine) clientOf(token string, stale func(api.Stale)) *client.Client {
	m.lab.t.Helper()
	c, err := client.New(client.Options{URL: "http://" + m.HTTP, Token: token, RetryFor: 90 * time.Second, Stale: stale})
	m.lab.must(err)
	return c
}

// After a power loss, the first machine to restart must not make the queue appear empty.
func TestAfterAPowerCutTheFirstMachineShowsTheQueue(t *testing.T) {
	needs.Slow(t)
	l := newLab(t, 3, "--sim-gpus", "1")
	first, second := l.machines[1], l.machines[2]
	ana := l.tokenOf("ana")
	for range 4 {
		l.submit(first, api.AddRequest{Command: l.job("600", 0)})
	}
	for _, m := range l.machines {
		l.eventually(30*time.Second, m.Name+" to have all", func() bool {
			q, err := m.client().Queue(t.Context(), api.QueueQuery{})
			return err == nil && len(q.Experiments) == 4 && q.Counts[fsm.Running] == 3
		})
	}
	// A node records its applied index a few milliseconds after a change, and does not apply beyond
	// it without a leader.
	l.eventually(30*time.Second, first.Name+" to note its whole log as applied", func() bool {
		var noted raftlog.LastIndex
		text, _ := os.ReadFile(filepath.Join(first.Dir, "raft", "watermark"))
		body, _, _ := mesh.Unseal(text)
		return json.Unmarshal(body, &noted) == nil && noted.Applied == noted.Last
	})
	for _, m := range l.machines {
		m.kill()
	}

	first.start("up")
	var stale *api.Stale
	l.eventually(30*time.Second, first.Name+" to listen", func() bool {
		_, err := first.client().Cluster(t.Context())
		return err == nil
	})
	page, err := first.clientOf(ana, func(s api.Stale) { stale = &s }).Queue(t.Context(), api.QueueQuery{})
	l.must(err)
	if len(page.Experiments) != 4 || stale == nil || stale.Node != "m2" || stale.WaitsFor != "m1 or m3" || stale.Age > 5*time.Minute {
		t.Errorf("%d experiments, labelled %+v", len(page.Experiments), stale)
	}
	for _, args := range [][]string{{"queue"}, {"queue", "--json"}, {"show", "1"}, {"show", "99"}} {
		out, errs, code := first.cvlab(args...)
		line, _, _ := strings.Cut(errs, "\n")
		if code != exitUnreachable || !strings.HasPrefix(line, "as of ") || !strings.HasSuffix(line, "the cluster has no leader; m2 is waiting for m1 or m3") {
			t.Errorf("cvlab %v: exit code %d\n%s%s", args, code, errs, out)
		}
	}
	out := first.must("cluster")
	for _, name := range []string{"m1", "m2", "m3"} {
		if !strings.Contains(out, name) {
			t.Errorf("cvlab cluster does not name %s:\n%s", name, out)
		}
	}

	second.start("up")
	began := time.Now()
	for {
		stale = nil
		page, err := first.clientOf(ana, func(s api.Stale) { stale = &s }).Queue(t.Context(), api.QueueQuery{})
		if err != nil || len(page.Experiments) != 4 {
			t.Fatalf("while a leader is found: %d experiments, %v", len(page.Experiments), err)
		}
		if stale == nil {
			break
		}
		if time.Since(began) > 60*time.Second {
			t.Fatal("two of three are back, and it still has no leader")
		}
	}
	t.Logf("normal again %v after the second machine's start", time.Since(began).Round(10*time.Millisecond))
	if out, errs, code := first.cvlab("queue"); code != 0 {
		t.Errorf("cvlab queue: exit code %d\n%s%s", code, errs, out)
	}
}

// A client that continuously polls one machine does not notice its restart.
func TestARestartGoesUnnoticed(t *testing.T) {
	needs.Slow(t)
	l := newLab(t, 3)
	m := l.machines[2]
	ana := l.tokenOf("ana")
	ctx, stop := context.WithCancel(t.Context())
	var asked, submitted atomic.Int64
	var longest time.Duration
	var asking sync.WaitGroup
	asking.Go(func() {
		c := m.clientOf(ana, func(s api.Stale) { t.Errorf("an old answer: %+v", s) })
		for ctx.Err() == nil {
			least := submitted.Load()
			began := time.Now()
			page, err := c.Queue(ctx, api.QueueQuery{Limit: 1})
			total := 0
			for _, n := range page.Counts {
				total += n
			}
			if ctx.Err() == nil && (err != nil || total < int(least)) {
				t.Errorf("queue: %d experiments, want %d; %v", total, least, err)
				return
			}
			longest = max(longest, time.Since(began))
			asked.Add(1)
		}
	})
	asking.Go(func() {
		c := m.clientOf(ana, nil)
		for ctx.Err() == nil {
			if _, err := c.Add(ctx, api.AddRequest{Command: []string{"true"}}); err != nil {
				if ctx.Err() == nil {
					t.Errorf("submit: %v", err)
				}
				return
			}
			submitted.Add(1)
		}
	})
	for restarts := 0; ; restarts++ {
		reads := asked.Load()
		writes := submitted.Load()
		l.eventually(60*time.Second, "answers from "+m.Name, func() bool {
			return t.Failed() || (asked.Load() > reads+10 && submitted.Load() > writes+10)
		})
		if restarts == 3 {
			break
		}
		if restarts == 0 {
			l.must(m.Daemon().Process.Signal(syscall.SIGTERM))
			<-m.Daemon().Ended
		} else {
			m.kill()
		}
		m.start("up")
	}
	stop()
	asking.Wait()
	t.Logf("%d reads, the longest took %v; %d submissions", asked.Load(), longest.Round(10*time.Millisecond), submitted.Load())
}
