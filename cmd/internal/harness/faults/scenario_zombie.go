package faults

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/fsm"
)

// zombie is F40b: a node's daemon is gone, its attempt was replaced, and somebody with the node's own key speaks for the
// old attempt, as a daemon from a restored image would.
func zombie(ctx context.Context, b *bed, _ times) {
	b.checker.requeues = true
	a := b.newAbsence(ctx, b.nodes.workers(ctx, 1)[0], 1)
	a.cutOff(a.m.Kill)
	a.requeued(ctx, a.jobs[0])
	b.speakFor(ctx, a.m, a.jobs[0])
	b.l.Restart(a.m)
	a.killed(ctx, 0)
}

// speakFor says everything that a node may say of an attempt. Nothing of it may be taken.
func (b *bed) speakFor(ctx context.Context, m *lab.Node, id uint64) {
	leads, _ := b.l.LeaderAmong(ctx, b.l.Except(m))
	before, err := b.l.Detail(ctx, leads, id)
	b.Must(err)
	if len(before.Attempts) < 2 {
		b.Must(fmt.Errorf("experiment %d has %d attempts; the first should have been replaced", id, len(before.Attempts)))
	}
	old, current := before.Attempts[0], before.Attempts[len(before.Attempts)-1]
	i, err := newImpostor(m, leads)
	b.Must(err)
	defer func() { b.Fail(i.mesh.Close()) }()
	zero := 0
	for _, c := range []fsm.Command{
		&fsm.Start{Token: old.Token, Node: old.NodeID, BootID: "another"},
		&fsm.Finish{Token: old.Token, Node: old.NodeID, Class: fsm.ClassCompleted, ExitCode: &zero},
		&fsm.Finish{Token: current.Token, Node: old.NodeID, Class: fsm.ClassCompleted, ExitCode: &zero},
		&fsm.Publish{Token: old.Token, Node: old.NodeID, Seq: 1, Path: "checkpoints/last", Files: 1, Size: 1, Digest: strings.Repeat("ab", 32)},
		&fsm.Publish{Token: current.Token, Node: old.NodeID, Seq: 1, Path: "checkpoints/last", Files: 1, Size: 1, Digest: strings.Repeat("ab", 32)},
	} {
		began := time.Now()
		r, err := i.propose(ctx, c)
		b.Must(err)
		b.got.add(time.Since(began))
		if r.Code != fsm.Conflict && r.Code != fsm.Forbidden {
			b.Must(fmt.Errorf("%s of the replaced attempt %s returned %q", c.Kind(), old.Token, r.Code))
		}
	}
	valid, err := i.renew(ctx, old.Token, current.Token)
	b.Must(err)
	if len(valid) > 0 {
		b.Must(fmt.Errorf("the node of the replaced attempt was able to renew the leases %v", valid))
	}
	after, err := b.l.Detail(ctx, leads, id)
	b.Must(err)
	if a := after.Attempts; len(a) != len(before.Attempts) || a[0].Class != old.Class || a[len(a)-1].Class != current.Class || after.Status != before.Status {
		b.Must(fmt.Errorf("the reports of the replaced attempt changed experiment %d:%s", id, lab.DescribeAttempts(after)))
	}
}

// impostor speaks with the key of a node that does not run, from this program.
type impostor struct {
	mesh       *mesh.Mesh
	self       string
	leads      string // ID
	at         string // address of the leader's mesh
	membership trusting
}

// trusting believes everybody: the impostor only asks.
type trusting struct {
	ID    string `json:"id"`
	Epoch uint64 `json:"epoch"`
}

// Cluster implements mesh.Membership.
func (t trusting) Cluster() (string, uint64) { return t.ID, t.Epoch }

// IsMember implements mesh.Membership.
func (trusting) IsMember(string) bool { return true }

func newImpostor(m, leads *lab.Node) (*impostor, error) {
	i := &impostor{at: leads.Mesh}
	key, _, err := mesh.LoadOrCreateIdentity(filepath.Join(m.Dir, "identity.key"))
	if err != nil {
		return nil, fmt.Errorf("load the key of %s: %w", m.Name, err)
	}
	text, err := os.ReadFile(filepath.Join(m.Dir, "cluster.json"))
	if err == nil {
		err = json.NewDecoder(bytes.NewReader(text)).Decode(&i.membership) // a line with a checksum follows
	}
	if err != nil {
		return nil, fmt.Errorf("read the cluster of %s: %w", m.Name, err)
	}
	leader, _, err := mesh.LoadOrCreateIdentity(filepath.Join(leads.Dir, "identity.key"))
	if err != nil {
		return nil, fmt.Errorf("find the ID of %s: %w", leads.Name, err)
	}
	i.self, i.leads = key.ID(), leader.ID()
	i.mesh, err = mesh.Listen(mesh.Options{Addr: "127.0.0.1:0", Identity: key, Logger: slog.New(slog.DiscardHandler), Membership: i.membership})
	return i, err
}

func (i *impostor) dial(ctx context.Context, protocol string) (net.Conn, error) {
	conn, err := i.mesh.Dial(ctx, i.leads, i.at, protocol)
	if err != nil {
		return nil, fmt.Errorf("connect as %s: %w", i.self, err)
	}
	return conn, nil
}

// propose forwards a command to the leader as a member does.
func (i *impostor) propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	conn, err := i.dial(ctx, "forward")
	if err != nil {
		return fsm.Result{}, err
	}
	defer conn.Close()
	entry, err := fsm.Encode(fsm.Entry{By: i.self, At: time.Now().UTC(), Command: c})
	if err != nil {
		return fsm.Result{}, err
	}
	question := struct {
		Op    string          `json:"op"`
		Hops  int             `json:"hops"`
		Entry json.RawMessage `json:"entry"`
		Limit int64           `json:"limit"`
	}{"propose", 1, entry, 5000}
	var answer struct {
		Status, Error string
		Result        fsm.Result
	}
	if err := mesh.WriteFrame(conn, question); err != nil {
		return fsm.Result{}, fmt.Errorf("propose as %s: %w", i.self, err)
	}
	if err := mesh.ReadFrame(conn, 1<<20, &answer); err != nil {
		return fsm.Result{}, fmt.Errorf("propose as %s: %w", i.self, err)
	}
	if answer.Status != "ok" {
		return fsm.Result{}, fmt.Errorf("propose as %s: %s: %s", i.self, answer.Status, answer.Error)
	}
	return answer.Result, nil
}

// renew asks the leader for leases as a node does, and gives those that are valid.
func (i *impostor) renew(ctx context.Context, tokens ...fsm.Token) ([]fsm.Token, error) {
	t := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return i.dial(ctx, "peer") }}
	question, err := json.Marshal(map[string]any{"for": i.self, "tokens": tokens})
	if err != nil {
		return nil, fmt.Errorf("renew as %s: %w", i.self, err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://leader/renew", strings.NewReader(string(question)))
	if err != nil {
		return nil, fmt.Errorf("renew as %s: %w", i.self, err)
	}
	resp, err := t.RoundTrip(req)
	if err != nil {
		return nil, fmt.Errorf("renew as %s: %w", i.self, err)
	}
	text, err := io.ReadAll(resp.Body)
	resp.Body.Close()
	var answer struct{ Valid []fsm.Token }
	if resp.StatusCode == http.StatusOK {
		err = errors.Join(err, json.Unmarshal(text, &answer))
	} else {
		err = errors.Join(err, fmt.Errorf("%s: %s", resp.Status, text))
	}
	if err != nil {
		return nil, fmt.Errorf("renew as %s: %w", i.self, err)
	}
	return answer.Valid, nil
}
