package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/node/worker"
	"github.com/deveronica/cvlab/ui/api"
)

// keeper is the worker as this machine's word on itself needs it.
type attemptStatus interface {
	Frozen() []worker.Frozen
	Orphans() []worker.Orphan
	KillOrphan(ctx context.Context, token fsm.Token, by string) error
}

// newNodeAlerts puts what the worker knows of its attempts into a health report.
func newNodeAlerts(k attemptStatus, warnings []string) nodeAlerts {
	b := nodeAlerts{Warnings: warnings}
	for _, f := range k.Frozen() {
		b.Frozen = append(b.Frozen, frozenReport{Token: f.Token, Since: f.Since.Unix(), Lease: int64(f.Lease.Seconds())})
	}
	for _, s := range k.Orphans() {
		b.Strays = append(b.Strays, orphanReport{Token: s.Token, Experiment: s.Experiment, Reason: s.Reason})
	}
	return b
}

// alerts gives all that people should know of this machine's attempts and, while it leads, of the others.
func (n *Node) alerts(k attemptStatus, aside []message.Message) nodeAlerts {
	b := newNodeAlerts(k, n.archive.Warnings())
	b.Alerts, b.Unable = slices.Concat(troubles(n.monitor.Reading()), aside, n.certs.alerts()), n.unable
	if !n.o.NoExec {
		b.Alerts = append(b.Alerts, accountsAdvice(n.member.State().View())...)
	}
	b.Astray, b.Replica = n.onWrongGPU(), n.member.ReplicaCheck()
	if n.member.IsLeader() {
		b.Missing = n.member.Unavailable()
	}
	return b
}

// troubles says which GPUs get no work because of a fault, and what to do.
func troubles(r gpu.Reading) []message.Message {
	var list []message.Message
	for _, g := range r.GPUs {
		if !g.Trouble.IsZero() && !slices.Contains(list, g.Trouble) { // instances of one card share its
			list = append(list, g.Trouble)
		}
	}
	return list
}

// asides says which attempt directories made no sense and lie in dir now.
func asides(found []executor.Found, dir string) []message.Message {
	var names []string
	for _, f := range found {
		if f.State == executor.Quarantined && !f.Alive {
			names = append(names, f.Token)
		}
	}
	const most = 3
	switch n := len(names); {
	case n == 0:
		return nil
	case n == 1:
		return []message.Message{message.New("cluster.attempt_quarantined", "attempts", names[0], "dir", dir)}
	case n > most:
		return []message.Message{message.New("cluster.more_attempts_quarantined", "count", n, "attempts", strings.Join(names[:most], ", "), "dir", dir)}
	default:
		return []message.Message{message.New("cluster.attempts_quarantined", "count", n, "attempts", strings.Join(names, ", "), "dir", dir)}
	}
}

// show adds what a machine said of its attempts to a device, and what follows from its silence: a lease ends without a word.
func (b nodeAlerts) show(d *api.Device, v fsm.View, heard time.Duration, everHeard bool) {
	warnings := slices.Clone(b.Alerts)
	for _, a := range b.Astray {
		d.Astray = append(d.Astray, a.shown())
		warnings = append(warnings, a.shown().Message())
	}
	for _, w := range b.Warnings {
		warnings = append(warnings, message.Plain(w))
	}
	d.Warnings = d.Codes.SayAll("warnings", warnings)
	for _, s := range b.Strays {
		stray := api.Stray{Token: s.Token, Experiment: s.Experiment}
		stray.Reason = stray.Codes.Say("reason", message.Decode(s.Reason))
		d.Strays = append(d.Strays, stray)
	}
	told := map[fsm.Token]bool{}
	for _, f := range b.Frozen {
		a := v.Attempt(f.Token)
		if a == nil || !a.Open() {
			continue // it has ended since
		}
		told[f.Token] = true
		d.Frozen = append(d.Frozen, api.Frozen{Token: f.Token, Experiment: a.Experiment, Since: time.Unix(f.Since, 0).UTC(), Lease: float64(f.Lease)})
	}
	if !everHeard {
		return
	}
	for a := range v.Open(d.ID) {
		lease := time.Duration(a.Lease)
		if a.State != fsm.AttemptStarted || lease <= 0 || heard < lease || told[a.Token] {
			continue
		}
		d.Frozen = append(d.Frozen, api.Frozen{
			Token: a.Token, Experiment: a.Experiment, Since: time.Now().Add(lease - heard).UTC().Truncate(time.Second), Lease: lease.Seconds(), Presumed: true,
		})
	}
}

// strayRequest asks a node to kill one of its orphans.
type strayRequest struct {
	Token fsm.Token `json:"token"`
	By    string    `json:"by"`
}

type strayAnswer struct {
	Found bool `json:"found"`
}

// KillOrphan implements api.Machines.
func (m *machines) KillOrphan(ctx context.Context, node string, token fsm.Token, by string) error {
	a := strayAnswer{}
	var err error
	if node == m.member.ID() {
		a, err = m.killLocal(ctx, token, by)
	} else {
		err = m.peers.postJSON(ctx, node, "/strays/kill", strayRequest{Token: token, By: by}, &a)
	}
	if err != nil {
		return fmt.Errorf("kill orphaned attempt %s: %w", token, err)
	}
	if !a.Found {
		return fmt.Errorf("kill orphaned attempt %s: %w", token, fs.ErrNotExist)
	}
	return nil
}

func (m *machines) killLocal(ctx context.Context, token fsm.Token, by string) (strayAnswer, error) {
	err := m.keeper.KillOrphan(ctx, token, by)
	if errors.Is(err, worker.ErrNoOrphan) {
		return strayAnswer{}, nil
	}
	return strayAnswer{Found: err == nil}, err
}

func (s *peerServer) killStray(w http.ResponseWriter, r *http.Request) {
	var q strayRequest
	if !readQuestion(w, r, &q) {
		return
	}
	a, err := s.machines.killLocal(r.Context(), q.Token, q.By)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	answer(w, a)
}
