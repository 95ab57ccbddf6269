// Package machines serves the routes that list, drain, remove and upgrade machines.
package machines

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net/http"

	"github.com/gorilla/mux"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/live"
)

// Handlers serves the machine routes.
type Handlers struct {
	*handler.Base
	Live     *live.Status
	Machines interface {
		KillOrphan(ctx context.Context, node string, token fsm.Token, by string) error
	}
	Storage  Storage
	Programs Programs // nil if the node cannot upgrade
}

func (s *Handlers) List(w http.ResponseWriter, r *http.Request) error {
	devices, age := s.Live.Devices(r.Context())
	handler.SetAge(w, age)
	view := s.View(r)
	for i, d := range devices {
		devices[i] = present.RedactDevice(view, d)
	}
	return handler.Answer(w, http.StatusOK, api.DevicesAnswer{Devices: devices})
}

func (s *Handlers) Heartbeats(w http.ResponseWriter, r *http.Request) error {
	devices, age := s.Live.Devices(r.Context())
	handler.SetAge(w, age)
	out := map[string]*float64{}
	for _, d := range devices {
		out[d.Name] = d.LastHeard
	}
	return handler.Answer(w, http.StatusOK, out)
}

func (s *Handlers) IgnoreHeartbeat(w http.ResponseWriter, _ *http.Request) error {
	return handler.Done(w, message.New("api.heartbeat_ignored"))
}

func (s *Handlers) Drain(w http.ResponseWriter, r *http.Request, body api.DrainBody) error {
	if body.Now {
		return s.setDrain(w, r, fsm.Drain{On: true, Now: true}, "api.drained_now")
	}
	return s.setDrain(w, r, fsm.Drain{On: true}, "api.drained")
}

func (s *Handlers) Resume(w http.ResponseWriter, r *http.Request) error {
	return s.setDrain(w, r, fsm.Drain{}, "api.undrained")
}

func (s *Handlers) setDrain(w http.ResponseWriter, r *http.Request, c fsm.Drain, code string) error {
	n, err := s.Node(r)
	if err != nil {
		return err
	}
	c.Node = n.ID
	if _, err := s.Commit(w, r, &c); err != nil {
		return err
	}
	return handler.Done(w, message.New(code, "node", n.Name))
}

// KillOrphan kills an attempt that is unknown to the state. It does not change the state, so it
// needs no leader.
func (s *Handlers) KillOrphan(w http.ResponseWriter, r *http.Request) error {
	n, err := s.Node(r)
	if err != nil {
		return err
	}
	token, err := fsm.ParseToken(cmp.Or(mux.Vars(r)["attempt"], mux.Vars(r)["stray"]))
	if err != nil {
		return api.NewError(http.StatusBadRequest, message.New("api.attempt_token_invalid"), message.New("api.list_orphans"))
	}
	switch err := s.Machines.KillOrphan(r.Context(), n.ID, token, handler.CallerOf(r).User); {
	case errors.Is(err, fs.ErrNotExist):
		return api.NewError(http.StatusNotFound, message.New("api.orphan_not_found", "node", n.Name, "attempt", token), message.New("api.list_machines"))
	case err != nil:
		return s.NotNow(r, err, message.New("api.orphan_not_killed", "node", n.Name))
	}
	return handler.Done(w, message.New("api.orphan_killed", "attempt", token, "node", n.Name))
}

func (s *Handlers) Remove(w http.ResponseWriter, r *http.Request) error {
	n, err := s.Node(r)
	if err != nil {
		return err
	}
	d := api.Departure{Off: handler.Flag(r, "off"), AcceptLoss: handler.Flag(r, "accept_loss")}
	started := 0
	for a := range s.View(r).Open(n.ID) {
		if a.State == fsm.AttemptStarted {
			started++
		}
	}
	if started > 0 && !d.Off { // refused before the handover drains it
		return api.NewError(http.StatusConflict, message.New("state.node_may_run", "node", n.Name, "experiments", started))
	}
	out, err := s.Release(r, n, d)
	if err != nil {
		return err
	}
	remove := &fsm.Remove{Node: n.ID, Off: d.Off}
	if started > 0 {
		remove.Silent = fsm.Duration(s.Live.Silence(r.Context(), n.ID))
	}
	if _, err := s.Commit(w, r, remove); err != nil {
		return err
	}
	out.Message = out.Codes.Say("message", message.New("api.machine_removed", "node", n.Name))
	return handler.Answer(w, http.StatusOK, out)
}
