// Package attach connects users to the terminals and ports of running experiments, and opens
// sessions inside them.
package attach

import (
	"context"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Handlers serves the terminal, port and session routes.
type Handlers struct {
	*handler.Base
	Attachments Attachments // nil if the node cannot attach
}

// Attachments connects users to attempts running on any machine. Terminal and Port either respond
// with a WebSocket or return an error without writing a response.
type Attachments interface {
	// Terminal connects to the terminal of an interactive attempt. visitor is the name of a user
	// who joins the owner, or "" for the owner.
	Terminal(w http.ResponseWriter, r *http.Request, node string, attempt fsm.Token, visitor string) error
	// Port connects to a server of an attempt. A request without an upgrade only checks whether the
	// server exists.
	Port(w http.ResponseWriter, r *http.Request, node string, attempt fsm.Token, port uint16) error
	// Session starts an SSH server inside an attempt and returns the connection to it. ctx applies
	// only to connecting.
	Session(ctx context.Context, node string, attempt fsm.Token) (net.Conn, error)
}

func (s *Handlers) Terminal(w http.ResponseWriter, r *http.Request) error {
	v := s.View(r)
	if e, err := handler.ExperimentOf(v, r); err == nil && !v.Spec(e).Interactive {
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.not_interactive", "experiment", e.ID), message.New("api.not_interactive_hint", "experiment", e.ID))
	}
	return s.attach(w, r, func(r *http.Request, e *fsm.Experiment, a *fsm.Attempt) error {
		visitor := handler.CallerOf(r).User
		if visitor == e.User {
			visitor = ""
		}
		return s.Attachments.Terminal(w, r, a.Node, a.Token, visitor)
	})
}

func (s *Handlers) Port(w http.ResponseWriter, r *http.Request) error {
	port, err := strconv.ParseUint(handler.PathValue(r, "port"), 10, 16)
	if err != nil || port == 0 {
		return api.NewError(http.StatusBadRequest, message.New("api.port_invalid", "port", message.Clip(handler.PathValue(r, "port"), 20)))
	}
	return s.attach(w, r, func(r *http.Request, _ *fsm.Experiment, a *fsm.Attempt) error {
		return s.Attachments.Port(w, r, a.Node, a.Token, uint16(port))
	})
}

// attach finds the requested attempt and keeps the caller connected to it for as long as the caller
// is authorized.
func (s *Handlers) attach(w http.ResponseWriter, r *http.Request, lead func(r *http.Request, e *fsm.Experiment, a *fsm.Attempt) error) error {
	if err := needToken(r); err != nil {
		return err
	}
	e, err := s.authorize(r)
	if err != nil {
		return err
	}
	wait := startWait
	if r.Header.Get("Upgrade") == "" { // only a probe
		wait = 0
	}
	a, err := s.awaitStart(r.Context(), e.ID, wait)
	if err != nil {
		return err
	}
	ctx, stop := while(r.Context(), func() bool { return s.stillAllowed(r, e) })
	defer stop()
	if err := lead(r.WithContext(ctx), e, a); err != nil {
		return s.NotNow(r, err, message.New("api.attach_unreachable", "node", present.New(s.View(r)).NodeName(a.Node)))
	}
	return nil
}

// needToken rejects a request that has only a cookie. Browsers send the cookie with a WebSocket
// opened by any website, without a preflight. They never send an Authorization header on their own.
func needToken(r *http.Request) error {
	if r.Header.Get("Authorization") == "" {
		return api.NewError(http.StatusForbidden, message.New("api.attach_needs_token"), message.New("api.attach_by_command"))
	}
	return nil
}

// authorize returns the requested experiment if the caller is its owner or an administrator.
func (s *Handlers) authorize(r *http.Request) (*fsm.Experiment, error) {
	e, err := handler.ExperimentOf(s.View(r), r)
	if err != nil {
		return nil, err
	}
	if err := handler.MayChange(handler.CallerOf(r), e); err != nil {
		return nil, err
	}
	if s.Attachments == nil {
		return nil, api.NewError(http.StatusNotImplemented, message.New("api.attach_not_yet"))
	}
	return e, nil
}

// stillAllowed reports whether the caller may stay connected to e. The token may have been revoked,
// or its role lowered.
func (s *Handlers) stillAllowed(r *http.Request, e *fsm.Experiment) bool {
	now := s.CallerNow(r)
	return now.Role.Allows(fsm.Member) && handler.MayChange(now, e) == nil
}

// while returns a context that is canceled once holds, which it polls, returns false.
func while(ctx context.Context, holds func() bool) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watch sync.WaitGroup
	watch.Go(func() {
		for backoff.Sleep(ctx, handler.RecheckTime) == nil {
			if !holds() {
				cancel()
			}
		}
	})
	return ctx, func() { cancel(); watch.Wait() }
}

// startWait is how long a request waits for an experiment to start. After that it reports that the
// experiment has not started, and the client can show why.
const startWait = 5 * time.Second

// awaitStart waits for the experiment to start and returns the running attempt.
func (s *Handlers) awaitStart(ctx context.Context, id uint64, wait time.Duration) (*fsm.Attempt, error) {
	limit := time.After(wait)
	for state := s.Cluster.State(); ; {
		changed := state.Changed()
		v := state.View()
		e := v.Experiment(id)
		if a := v.Attempt(e.Token); a != nil && a.State == fsm.AttemptStarted {
			return a, nil
		}
		refused := api.NewError(http.StatusConflict, message.New("api.attach_status", "experiment", id, "status", message.Word(e.Status)))
		if e.Status.Ended() {
			return nil, refused
		}
		select {
		case <-changed:
		case <-limit:
			return nil, refused
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}
