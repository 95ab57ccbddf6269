package status

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/node/worker"
)

// orphanKiller is the worker of this machine.
type orphanKiller interface {
	KillOrphan(ctx context.Context, token fsm.Token, by string) error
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
func (m *Machines) KillOrphan(ctx context.Context, node string, token fsm.Token, by string) error {
	a := strayAnswer{}
	var err error
	if node == m.Member.ID() {
		a, err = m.killLocal(ctx, token, by)
	} else {
		err = m.Peers.PostJSON(ctx, node, "/strays/kill", strayRequest{Token: token, By: by}, &a)
	}
	if err != nil {
		return fmt.Errorf("kill orphaned attempt %s: %w", token, err)
	}
	if !a.Found {
		return fmt.Errorf("kill orphaned attempt %s: %w", token, fs.ErrNotExist)
	}
	return nil
}

func (m *Machines) killLocal(ctx context.Context, token fsm.Token, by string) (strayAnswer, error) {
	err := m.Worker.KillOrphan(ctx, token, by)
	if errors.Is(err, worker.ErrNoOrphan) {
		return strayAnswer{}, nil
	}
	return strayAnswer{Found: err == nil}, err
}

func (m *Machines) killStray(w http.ResponseWriter, r *http.Request) {
	var q strayRequest
	if !peer.ReadRequest(w, r, &q) {
		return
	}
	a, err := m.killLocal(r.Context(), q.Token, q.By)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	peer.Respond(w, a)
}
