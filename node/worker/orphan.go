package worker

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
)

// orphan is what is known of an attempt that the state does not know, guarded by taskTable.mu.
type orphan struct {
	answers int    // in a row, that did not know it
	frozen  string // why it was frozen for good; "" if it was not
}

// Orphan is an attempt that runs here and that the state neither knows nor takes back. It is frozen
// until a person ends it: its experiment may run elsewhere.
type Orphan struct {
	Token      fsm.Token
	Experiment uint64
	Reason     string
}

// ErrNoOrphan is returned by KillOrphan for what is no orphan of this machine.
var ErrNoOrphan = errors.New("this node has no orphan with that token")

// Orphans gives the orphan attempts of this machine, in the order of their tokens.
func (w *Worker) Orphans() []Orphan {
	w.tasks.mu.Lock()
	defer w.tasks.mu.Unlock()
	var list []Orphan
	for token, t := range w.tasks.all {
		if t.orphan.frozen != "" {
			list = append(list, Orphan{Token: token, Experiment: t.about.experiment, Reason: t.orphan.frozen})
		}
	}
	slices.SortFunc(list, func(a, b Orphan) int { return strings.Compare(a.Token.String(), b.Token.String()) })
	return list
}

// KillOrphan ends an orphan in somebody's name.
func (w *Worker) KillOrphan(ctx context.Context, token fsm.Token, by string) error {
	w.tasks.mu.Lock()
	t := w.tasks.all[token]
	is := t != nil && t.orphan.frozen != ""
	w.tasks.mu.Unlock()
	if !is {
		return ErrNoOrphan
	}
	w.logger.InfoContext(ctx, "killing orphan", "token", token.String(), "by", by)
	return w.o.Fences.Revoke(ctx, token.String(), "killed by "+by+" because the cluster has no record of this attempt")
}

// orphanHandler offers attempts that the state does not know for adoption, and freezes those that
// are rejected.
type orphanHandler struct {
	tasks   *taskTable
	replica *replica.Replica
	fences  Fences
	logger  *slog.Logger
}

// certain is how many answers in a row must not know a token of the present recovery epoch before
// that is believed.
const certain = 2

// unknown deals with an attempt of which an answer said that the state does not know it. It may
// have gone back in time: then they take it up again, or else nothing of it executes any more.
func (h *orphanHandler) unknown(ctx context.Context, token fsm.Token) {
	_, _, epoch := h.replica.View().Cluster()
	h.tasks.mu.Lock()
	t := h.tasks.all[token]
	if t == nil || t.orphan.frozen != "" {
		h.tasks.mu.Unlock()
		return
	}
	t.orphan.answers++
	if token.RecoveryEpoch >= epoch && t.orphan.answers < certain {
		h.tasks.mu.Unlock()
		return
	}
	if !t.lease.launched { // and never will be
		t.lease.revoked = true
		t.lease.wakeLocked()
		h.tasks.mu.Unlock()
		return
	}
	h.tasks.mu.Unlock()
	standing, err := h.fences.Standing(ctx, token.String())
	switch {
	case err != nil:
		h.logger.InfoContext(ctx, "attempt is unknown to the cluster and its supervisor is unreachable; retrying", "token", token.String(), "error", err)
		return
	case standing.Held != "": // by the daemon of before
		h.setOrphan(token, standing.Held)
		return
	}
	r, err := h.adoption(ctx, token, t)
	switch {
	case err != nil:
		h.logger.DebugContext(ctx, "attempt not adopted yet; retrying", "token", token.String(), "error", err)
		return
	case !r.Refused():
		h.logger.InfoContext(ctx, "the cluster adopted an attempt that was missing from its state", "token", token.String())
		return
	}
	err = h.fences.Freeze(ctx, token.String(), r.Message.Encode())
	h.logger.InfoContext(ctx, "the cluster did not adopt this unknown attempt; it stays frozen until a user kills it", "token", token.String(), "why", r.Message, "error", err)
	if err == nil {
		h.setOrphan(token, cmp.Or(r.Message, message.New("job.not_in_state")).Encode())
	}
}

func (h *orphanHandler) setOrphan(token fsm.Token, why string) {
	h.tasks.mu.Lock()
	defer h.tasks.mu.Unlock()
	if t := h.tasks.all[token]; t != nil {
		t.orphan.frozen = why
	}
}

// adoptWithin bounds one offer of an attempt to the state; other leases wait for it.
const adoptWithin = 5 * time.Second

// adoption offers an attempt to a state that does not know it.
func (h *orphanHandler) adoption(ctx context.Context, token fsm.Token, t *task) (fsm.Result, error) {
	if !t.about.known {
		return fsm.Result{Code: fsm.Invalid, Message: message.New("job.record_damaged")}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, adoptWithin)
	defer cancel()
	return h.replica.Commit(ctx, fsm.Entry{By: h.replica.ID(), At: time.Now().UTC(), Command: h.adopting(token, t)})
}

func (h *orphanHandler) adopting(token fsm.Token, t *task) *fsm.Adopt {
	return &fsm.Adopt{
		Token: token, Experiment: t.about.experiment, Number: t.about.number, Node: h.replica.ID(), GPUs: t.about.gpus,
		Lease: fsm.Duration(t.about.lease), BootID: t.about.bootID, StartedAt: t.about.created,
	}
}

// readopt has the state take an ended attempt up again that they had forgotten, so that its end
// counts, and says whether they did.
func (h *orphanHandler) readopt(ctx context.Context, token fsm.Token) bool {
	t := h.tasks.get(token)
	if t == nil || !t.about.known {
		return false
	}
	r, err := h.replica.Propose(ctx, h.adopting(token, t))
	return err == nil && !r.Refused()
}
