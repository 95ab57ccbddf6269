// Package workload drives a test cluster with clients and jobs, and records what they observe so
// that package history can check it.
package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/history"
	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// SubmitTimeout limits the wait for a submission's acknowledgement, including all retries.
const SubmitTimeout = 60 * time.Second

// Clients submits, cancels and reads experiments, and records every response. A method without an
// error result fails the cluster's current trial instead.
type Clients struct {
	Ops history.Operations

	l   *lab.Cluster
	id  string // the prefix of all keys
	rnd *rand.Rand

	mu           sync.Mutex
	keys         int
	clients      int
	acknowledged map[string]uint64 // experiment IDs by idempotency key
}

// NewClients returns clients of l whose idempotency keys start with id.
func NewClients(l *lab.Cluster, id string, rnd *rand.Rand) *Clients {
	return &Clients{l: l, id: id, rnd: rnd, acknowledged: map[string]uint64{}}
}

// Acknowledged returns the ID of each acknowledged experiment by its idempotency key. It must not
// be called while clients submit.
func (cs *Clients) Acknowledged() map[string]uint64 { return cs.acknowledged }

// errTwice indicates that one key was acknowledged as two experiments.
var errTwice = errors.New("G1: one key was acknowledged as two experiments")

// newKey returns an unused idempotency key.
func (cs *Clients) newKey() string {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.keys++
	return cs.id + "-" + strconv.Itoa(cs.keys)
}

// NewClient returns a new client number, for the request history, and a random source for that
// client.
func (cs *Clients) NewClient() (int, *rand.Rand) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.clients++
	return cs.clients, rand.New(rand.NewPCG(cs.rnd.Uint64(), uint64(cs.clients)))
}

func (cs *Clients) acknowledge(key string, added api.Added) (uint64, error) {
	if len(added.Experiments) != 1 {
		return 0, fmt.Errorf("submit: %d experiments were created for key %s", len(added.Experiments), key)
	}
	id := added.Experiments[0].ID
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if before, known := cs.acknowledged[key]; known && before != id {
		return 0, fmt.Errorf("%w: %s as %d and as %d", errTwice, key, before, id)
	}
	cs.acknowledged[key] = id
	return id, nil
}

// Submit retries a submission with the same key until it is acknowledged.
func (cs *Clients) Submit(ctx context.Context, c *client.Client, r api.AddRequest) uint64 {
	client, _ := cs.NewClient()
	return cs.SubmitKeyed(ctx, client, c, cs.WithKey(r))
}

// WithKey returns r with a new key, which is also used as its name.
func (cs *Clients) WithKey(r api.AddRequest) api.AddRequest {
	r.Key = cs.newKey()
	r.Name = r.Key
	return r
}

// SubmitKeyed retries a submission that already has a key until it is acknowledged.
func (cs *Clients) SubmitKeyed(ctx context.Context, client int, c *client.Client, r api.AddRequest) uint64 {
	ctx, cancel := context.WithTimeout(ctx, SubmitTimeout)
	defer cancel()
	for {
		id, err := cs.add(ctx, client, c, r)
		if err == nil {
			return id
		}
		if waited := backoff.Sleep(ctx, 20*time.Millisecond); waited != nil || errors.Is(err, errTwice) {
			cs.l.Mustf(errors.Join(waited, err), "submit")
		}
	}
}

// TrySubmit submits once to one node. An acknowledgment is recorded like any other.
func (cs *Clients) TrySubmit(ctx context.Context, c *client.Client) (uint64, error) {
	client, _ := cs.NewClient()
	return cs.add(ctx, client, c, cs.WithKey(Held()))
}

// add sends one submission and records the result.
func (cs *Clients) add(ctx context.Context, client int, c *client.Client, r api.AddRequest) (id uint64, err error) {
	called := time.Now()
	added, err := c.Add(ctx, r)
	if err == nil {
		id, err = cs.acknowledge(r.Key, added)
	}
	cs.Ops.Record(client, history.Request{Op: history.OpSubmit, Key: r.Key}, called, history.Response{Unknown: err != nil, State: history.State{ID: id}})
	return id, err
}

// Held returns a submission that is never started, for when only the acknowledgment matters.
func Held() api.AddRequest { return api.AddRequest{Command: []string{"true"}, Hold: true} }

// TimeToAck submits an experiment, with retries, and returns the time until it is acknowledged.
func (cs *Clients) TimeToAck(ctx context.Context, c *client.Client) time.Duration {
	began := time.Now()
	cs.Submit(ctx, c, Held())
	return time.Since(began)
}

// Write keeps submitting to a node until the until context is done, and retries failures on other
// nodes with the same key. Occasionally it cancels a submitted experiment, or reads it consistently
// from a random node.
func (cs *Clients) Write(ctx, until context.Context, first *lab.Node) {
	c := cs.l.FailoverClient(first)
	client, rnd := cs.NewClient()
	for until.Err() == nil {
		r := cs.WithKey(Held())
		id := cs.SubmitKeyed(ctx, client, c, r)
		if rnd.IntN(20) == 0 {
			cs.askCancel(ctx, client, c, r.Key, id)
		}
		if rnd.IntN(5) == 0 {
			cs.askGet(ctx, client, cs.l.Nodes[rnd.IntN(len(cs.l.Nodes))], r.Key, id)
		}
		_ = backoff.Sleep(until, 20*time.Millisecond) // the loop condition handles cancellation
	}
}

// WhileWriting keeps submitting to every node while f injects a fault.
func (cs *Clients) WhileWriting(ctx context.Context, f func()) {
	during, stop := context.WithCancel(ctx)
	var g sync.WaitGroup
	for _, m := range cs.l.Nodes {
		g.Go(func() { cs.Write(ctx, during, m) })
	}
	g.Go(func() { defer stop(); f() })
	cs.l.Wait(&g)
}

// Post submits once, without retries, and returns the unparsed response. An acknowledgment is
// recorded.
func (cs *Clients) Post(ctx context.Context, m *lab.Node) (status int, detail string, err error) {
	client, _ := cs.NewClient()
	r := cs.WithKey(Held())
	called := time.Now()
	id := uint64(0)
	defer func() {
		cs.Ops.Record(client, history.Request{Op: history.OpSubmit, Key: r.Key}, called, history.Response{Unknown: id == 0, State: history.State{ID: id}})
	}()
	body, err := json.Marshal(r)
	cs.l.Must(err)
	status, detail, err = cs.l.Request(ctx, m, http.MethodPost, "/api/queue/add", body)
	var added api.Added
	if err == nil && status == http.StatusCreated && json.Unmarshal([]byte(detail), &added) == nil {
		id, err = cs.acknowledge(r.Key, added)
	}
	return status, detail, err
}

// askCancel sends one cancel request and records it under client.
func (cs *Clients) askCancel(ctx context.Context, client int, c *client.Client, key string, id uint64) {
	called := time.Now()
	_, err := c.Cancel(ctx, id, "")
	e, answered := errors.AsType[*api.Error](err)
	r := history.Response{Unknown: err != nil}
	if answered && e.Status == http.StatusConflict {
		r = history.Response{AlreadyEnded: true}
	}
	cs.Ops.Record(client, history.Request{Op: history.OpCancel, Key: key}, called, r)
}

// askGet performs a consistent read of an experiment. A failed read is not recorded.
func (cs *Clients) askGet(ctx context.Context, client int, m *lab.Node, key string, id uint64) {
	called := time.Now()
	status, text, err := cs.l.Get(ctx, m, fmt.Sprintf("/api/queue/%d?consistent=1", id))
	var e api.Experiment
	switch {
	case err == nil && status == http.StatusNotFound:
		cs.Ops.Record(client, history.Request{Op: history.OpGet, Key: key}, called, history.Response{Missing: true})
	case err == nil && status == http.StatusOK && json.Unmarshal([]byte(text), &e) == nil:
		k := history.State{ID: e.ID, Attempt: e.Attempt, Stage: history.StageOf(e.Status), Cancelled: e.Cancelling || e.Status == fsm.Cancelled}
		cs.Ops.Record(client, history.Request{Op: history.OpGet, Key: key}, called, history.Response{State: k})
	}
}
