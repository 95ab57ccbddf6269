package executor

import (
	"context"
	"fmt"
	"net"
	"net/http"

	"github.com/deveronica/cvlab/executor/supervisor"
)

// Terminal returns a RoundTripper that routes requests to the terminal of a running attempt.
func (r *Runner) Terminal(token string) (http.RoundTripper, error) {
	a, err := r.running(token)
	if err != nil {
		return nil, fmt.Errorf("open the terminal of attempt %s: %w", token, err)
	}
	return supervisor.ToTerminal(a.dir, a.rec.Nonce), nil
}

// Session starts an SSH server inside a running attempt and returns the connection to it. The
// server does not authenticate its client, so the caller must. ctx applies only to connecting.
//
// The error wraps supervisor.ErrNoSessions, ErrNotAccepting or ErrTooManySessions if the supervisor
// rejects the request.
func (r *Runner) Session(ctx context.Context, token string) (net.Conn, error) {
	a, err := r.running(token)
	if err != nil {
		return nil, fmt.Errorf("open a session in attempt %s: %w", token, err)
	}
	conn, err := supervisor.DialSession(ctx, a.dir, a.rec.Nonce)
	if err != nil {
		return nil, fmt.Errorf("open a session in attempt %s: %w", token, err)
	}
	return conn, nil
}

// Listens reports whether a process of a running attempt is listening on a port.
func (r *Runner) Listens(token string, port uint16) (bool, error) {
	a, err := r.running(token)
	if err != nil {
		return false, fmt.Errorf("inspect attempt %s: %w", token, err)
	}
	life, err := supervisor.ReadLife(a.dir)
	if err != nil {
		return false, fmt.Errorf("inspect attempt %s: %w", token, err)
	}
	return supervisor.Listens(life, port), nil
}

// DialPort connects to a port on which a process of a running attempt listens. It returns
// supervisor.ErrNotListening if none does.
func (r *Runner) DialPort(ctx context.Context, token string, port uint16) (net.Conn, error) {
	a, err := r.running(token)
	if err != nil {
		return nil, fmt.Errorf("connect to attempt %s: %w", token, err)
	}
	life, err := supervisor.ReadLife(a.dir)
	if err != nil {
		return nil, fmt.Errorf("connect to attempt %s: %w", token, err)
	}
	return supervisor.DialPort(ctx, life, port)
}

// Use records activity in an interactive attempt from outside its terminal. It does nothing for
// other attempts.
func (r *Runner) Use(ctx context.Context, token string) error {
	a, err := r.running(token)
	if err != nil || !a.rec.Terminal.Interactive() {
		return err
	}
	if _, err := supervisor.Ask(ctx, a.dir, a.rec.Nonce, supervisor.Request{Op: supervisor.OpUse}); err != nil {
		return fmt.Errorf("report activity of attempt %s: %w", token, err)
	}
	return nil
}

// Interactive returns the running interactive attempts, each with its GPUs.
func (r *Runner) Interactive() map[string][]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	found := map[string][]string{}
	for token, a := range r.attempts {
		if a.state == Running && a.rec.Terminal.Interactive() {
			found[token] = a.rec.GPUs
		}
	}
	return found
}

func (r *Runner) running(token string) (*attempt, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.getLocked(token, Running)
}
