package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// bed is a cluster to which one scenario does its faults, with what was promised to the outside meanwhile.
type bed struct {
	*trial
	l    *lab
	id   string // of the scenario; begins its keys
	self string // this program
	file string // the history, outside the cluster
	rnd  *rand.Rand
	line func(format string, args ...any)
	// slack is by how much the promised times may be exceeded, 1 for not at all; end is when a long form is to stop.
	slack time.Duration
	end   time.Time
	// untimed disables within: tests check what happens, not how fast.
	untimed bool
	// requeues says that the faults may cost attempts that run: then the attempts must only not overlap.
	requeues bool

	before    holdings // of the nodes, before the first fault
	got       outcome  // of the faults so far
	testimony ledger
	ops       ops

	mu           sync.Mutex
	keys         int
	clients      int
	acknowledged map[string]uint64 // experiments by idempotency key
	witnesses    []uint64
}

func newBed(l *lab, id, self string, rnd *rand.Rand, line func(string, ...any)) *bed {
	file := filepath.Join(l.o.dir, "history-"+id)
	return &bed{trial: l.trial, l: l, id: id, self: self, rnd: rnd, line: line, acknowledged: map[string]uint64{}, file: file, slack: 1, testimony: ledger{file: file}}
}

// more says whether a fault is to be done once more: n times, or until the time of a long form is over.
func (b *bed) more(done, n int) bool {
	return done < n && (done == 0 || b.end.IsZero() || time.Now().Before(b.end))
}

// within judges a figure by what is promised.
func (b *bed) within(d, limit time.Duration, what string) {
	if !b.untimed {
		b.must(atMost(d, limit*b.slack, what))
	}
}

// atMost judges a figure.
func atMost(d, limit time.Duration, what string) error {
	if d > limit {
		return fmt.Errorf("%s was %v, at most %v is promised", what, d.Round(time.Millisecond), limit)
	}
	return nil
}

// Bounds of what is waited for.
const (
	healLimit  = 30 * time.Second // until all is well after a fault: G8
	steadyFor  = 3 * time.Second  // in which neither leader nor term may change
	submitMost = 60 * time.Second // until a submission is acknowledged, with all its repeats
	jobsLimit  = 60 * time.Second // until jobs that were told to end are recorded
	seenLimit  = 30 * time.Second // until a submitted job testifies, on a cluster that is well
)

// errTwice marks a key that was acknowledged as two experiments.
var errTwice = errors.New("G1: one key was acknowledged as two experiments")

// everyone makes a client that knows all nodes and repeats; it asks first first.
func (b *bed) everyone(first *member) *client.Client { return b.l.client(first, b.l.except(first)...) }

// newKey gives a key that nobody has used.
func (b *bed) newKey() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.keys++
	return b.id + "-" + strconv.Itoa(b.keys)
}

// newClient numbers those who ask, for the history of what they asked, and gives each dice of its own.
func (b *bed) newClient() (int, *rand.Rand) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.clients++
	return b.clients, rand.New(rand.NewPCG(b.rnd.Uint64(), uint64(b.clients)))
}

func (b *bed) acknowledge(key string, added api.Added) (uint64, error) {
	if len(added.Experiments) != 1 {
		return 0, fmt.Errorf("submit: %d experiments were made for key %s", len(added.Experiments), key)
	}
	id := added.Experiments[0].ID
	b.mu.Lock()
	defer b.mu.Unlock()
	if before, known := b.acknowledged[key]; known && before != id {
		return 0, fmt.Errorf("%w: %s as %d and as %d", errTwice, key, before, id)
	}
	b.acknowledged[key] = id
	return id, nil
}

// submit repeats a submission under one key until it is acknowledged.
func (b *bed) submit(ctx context.Context, c *client.Client, r api.AddRequest) uint64 {
	client, _ := b.newClient()
	return b.insist(ctx, client, c, b.keyed(r))
}

// keyed gives a submission a key, which is its name, too.
func (b *bed) keyed(r api.AddRequest) api.AddRequest {
	r.Key = b.newKey()
	r.Name = r.Key
	return r
}

// insist repeats one submission until it is acknowledged.
func (b *bed) insist(ctx context.Context, client int, c *client.Client, r api.AddRequest) uint64 {
	ctx, cancel := context.WithTimeout(ctx, submitMost)
	defer cancel()
	for {
		id, err := b.add(ctx, client, c, r)
		if err == nil {
			return id
		}
		if waited := backoff.Sleep(ctx, 20*time.Millisecond); waited != nil || errors.Is(err, errTwice) {
			b.mustf(errors.Join(waited, err), "submit")
		}
	}
}

// try submits once to one node; an acknowledgement counts like any other.
func (b *bed) try(ctx context.Context, c *client.Client) (uint64, error) {
	client, _ := b.newClient()
	return b.add(ctx, client, c, b.keyed(held()))
}

// add makes one submission and notes what came of it.
func (b *bed) add(ctx context.Context, client int, c *client.Client, r api.AddRequest) (id uint64, err error) {
	called := time.Now()
	added, err := c.Add(ctx, r)
	if err == nil {
		id, err = b.acknowledge(r.Key, added)
	}
	b.ops.record(client, wish{opSubmit, r.Key}, called, reply{unknown: err != nil, known: known{id: id}})
	return id, err
}

// held is a submission that is not started: only its acknowledgement is of interest.
func held() api.AddRequest { return api.AddRequest{Command: []string{"true"}, Hold: true} }

// gap is the time to the acknowledgement of a submission that is made now, and repeated.
func (b *bed) gap(ctx context.Context, c *client.Client) time.Duration {
	began := time.Now()
	b.submit(ctx, c, held())
	return time.Since(began)
}

// write keeps submitting to a node until the context ends; what fails is tried again elsewhere under the same key. Now and
// then it reads consistently what it has made, wherever, or cancels it.
func (b *bed) write(ctx, until context.Context, first *member) {
	c := b.everyone(first)
	client, rnd := b.newClient()
	for until.Err() == nil {
		r := b.keyed(held())
		id := b.insist(ctx, client, c, r)
		if rnd.IntN(20) == 0 {
			b.askCancel(ctx, client, c, r.Key, id)
		}
		if rnd.IntN(5) == 0 {
			b.askGet(ctx, client, b.l.nodes[rnd.IntN(len(b.l.nodes))], r.Key, id)
		}
		_ = backoff.Sleep(until, 20*time.Millisecond) // its end ends the loop
	}
}

// writing keeps submitting to every node while f does something bad.
func (b *bed) writing(ctx context.Context, f func()) {
	during, stop := context.WithCancel(ctx)
	var g sync.WaitGroup
	for _, m := range b.l.nodes {
		g.Go(func() { b.write(ctx, during, m) })
	}
	g.Go(func() { defer stop(); f() })
	b.wait(&g)
}

// job submits a witness that lasts so long and ends with the code. Device may be empty.
func (b *bed) job(ctx context.Context, device string, seconds float64, code int) uint64 {
	return b.jobBy(ctx, b.everyone(b.l.nodes[0]), device, seconds, code)
}

// jobBy is job through a client of the caller's. Each of its lines is longer by a number of bytes, if one is given.
func (b *bed) jobBy(ctx context.Context, c *client.Client, device string, seconds float64, code int, padding ...string) uint64 {
	argv := append([]string{b.self, "witness", b.file, strconv.FormatFloat(seconds, 'f', 2, 64), strconv.Itoa(code)}, padding...)
	return b.witness(b.submit(ctx, c, api.AddRequest{Command: argv, Device: device}))
}

// witness notes an experiment that testifies, for the checks.
func (b *bed) witness(id uint64) uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.witnesses = append(b.witnesses, id)
	return id
}

// runningJob is job, and waits until it runs.
func (b *bed) runningJob(ctx context.Context, device string, seconds float64, code int) uint64 {
	id := b.job(ctx, device, seconds, code)
	b.seen(ctx, id)
	return id
}

// aJobEverywhere starts a witness on every node that lasts until the check, and waits until all run.
func (b *bed) aJobEverywhere(ctx context.Context) {
	for i, m := range b.l.nodes {
		b.runningJob(ctx, m.name, 1200, i)
	}
}

// seen waits until an experiment testifies.
func (b *bed) seen(ctx context.Context, id uint64) {
	b.until(ctx, seenLimit, fmt.Sprintf("experiment %d to run", id), func() bool { return len(b.history().attempts(id)) > 0 })
}

// history is what all jobs have testified so far.
func (b *bed) history() history {
	h, err := b.testimony.read()
	b.must(err)
	return h
}

// restart brings a node back that was killed.
func (b *bed) restart(m *member) { b.l.launch(m, "up") }

// pause keeps a scenario waiting.
func (b *bed) pause(ctx context.Context, d time.Duration) { b.must(backoff.Sleep(ctx, d)) }

// ready asks one node's /readyz.
func (b *bed) ready(ctx context.Context, m *member) bool {
	status, _, err := b.get(ctx, m, "/readyz")
	return err == nil && status == http.StatusOK
}

// get makes one plain request to one node.
func (b *bed) get(ctx context.Context, m *member, path string) (status int, body string, err error) {
	return b.ask(ctx, m, http.MethodGet, path, nil)
}

// ask makes one plain request to one node, with its token, and gives the answer as it came.
func (b *bed) ask(ctx context.Context, m *member, method, path string, question []byte) (status int, body string, err error) {
	token, err := datadir.ReadToken(m.dir)
	if err != nil {
		return 0, "", err
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+m.http+path, bytes.NewReader(question))
	if err != nil {
		return 0, "", fmt.Errorf("ask %s: %w", m.name, err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json")
	resp, err := b.l.asker().Do(req)
	if err != nil {
		return 0, "", fmt.Errorf("ask %s: %w", m.name, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, "", fmt.Errorf("ask %s: %w", m.name, err)
	}
	return resp.StatusCode, string(text), nil
}
