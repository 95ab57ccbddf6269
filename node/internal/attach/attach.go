// Package attach connects users to the terminals, ports and SSH sessions of running experiments.
package attach

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/terminal"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/ui/api"
)

// Proxy connects users to the terminals and ports of running experiments: directly to supervisors
// and servers on this machine, and through the mesh on other machines.
type Proxy struct {
	Self   string
	Runner *executor.Runner
	Peers  *peer.Client
	GPUs   func() gpu.Reading
	Logger *slog.Logger
}

// Paths of the requests between nodes.
const (
	terminalPath = "/terminal"
	portPath     = "/port"
	sessionPath  = "/session"
)

// Terminal implements server.Attachments.
func (a *Proxy) Terminal(w http.ResponseWriter, r *http.Request, node string, attempt fsm.Token, visitor string) error {
	q := url.Values{"attempt": {attempt.String()}}
	for _, name := range []string{terminal.FromParameter, terminal.RowsParameter, terminal.ColumnsParameter} {
		if r.URL.Query().Has(name) {
			q.Set(name, r.URL.Query().Get(name))
		}
	}
	if visitor != "" {
		q.Set(terminal.VisitorParameter, visitor)
	}
	return a.lead(w, r, node, terminalPath, q)
}

// Port implements server.Attachments.
func (a *Proxy) Port(w http.ResponseWriter, r *http.Request, node string, attempt fsm.Token, port uint16) error {
	return a.lead(w, r, node, portPath, url.Values{"attempt": {attempt.String()}, "port": {strconv.Itoa(int(port))}})
}

// lead routes a request to the machine that can serve it.
func (a *Proxy) lead(w http.ResponseWriter, r *http.Request, node, path string, q url.Values) error {
	at := &url.URL{Scheme: "http", Host: node, Path: path, RawQuery: q.Encode()}
	if node != a.Self {
		return handOn(w, r, a.Peers.HTTP.Transport, at)
	}
	here := r.Clone(r.Context())
	here.URL = at
	return a.paths()[path](w, here)
}

// paths returns the local handlers, by path.
func (a *Proxy) paths() map[string]func(http.ResponseWriter, *http.Request) error {
	return map[string]func(http.ResponseWriter, *http.Request) error{terminalPath: a.terminal, portPath: a.port, sessionPath: a.session}
}

// Mount registers the handlers for requests from other nodes.
func (a *Proxy) Mount(mux *http.ServeMux) {
	for path, do := range a.paths() {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
			err := do(w, r)
			if err == nil {
				return
			}
			refusal, is := errors.AsType[*api.Error](err)
			if !is {
				a.Logger.WarnContext(r.Context(), "connection to an experiment failed", "path", path, "error", err)
				refusal = api.NewError(http.StatusBadGateway, message.Of(err))
			}
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(refusal.Status)
			_ = json.NewEncoder(w).Encode(refusal) // on failure the requesting node retries
		})
	}
}

// handOn proxies a request and the traffic that follows it. It returns an error response as an
// error.
func handOn(w http.ResponseWriter, r *http.Request, to http.RoundTripper, at *url.URL) error {
	var failed error
	p := httputil.ReverseProxy{
		Transport: to,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL = at
			p.Out.Host = at.Host
			for _, private := range []string{"Authorization", "Cookie", "Origin", "Referer"} {
				p.Out.Header.Del(private)
			}
		},
		ModifyResponse: func(resp *http.Response) error {
			if resp.StatusCode < http.StatusBadRequest {
				return nil
			}
			return refusedBy(resp)
		},
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) { failed = err },
		ErrorLog:     slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug),
	}
	p.ServeHTTP(w, r)
	return failed
}

func refusedBy(resp *http.Response) error {
	text, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	refusal := &api.Error{}
	switch {
	case err != nil:
		return fmt.Errorf("read error response: %w", err)
	case json.Unmarshal(text, refusal) == nil && refusal.Title != "":
		refusal.Status = resp.StatusCode
		return refusal
	}
	return &peer.StatusError{Status: resp.StatusCode, Text: string(text)}
}

// awaitTime is how long a request waits for a terminal or port to become available. It is shorter
// than the clients' timeout.
const awaitTime = 5 * time.Second

// await polls look until it returns true or awaitTime has elapsed.
func await(ctx context.Context, look func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, awaitTime)
	defer cancel()
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, 250*time.Millisecond) {
		ok, err := look()
		if ok || backoff.Sleep(ctx, pause) != nil {
			return err
		}
	}
}

// terminal proxies to the supervisor of a local attempt. The start is committed before the program
// is launched, so the supervisor may take a moment to appear.
func (a *Proxy) terminal(w http.ResponseWriter, r *http.Request) error {
	var to http.RoundTripper
	err := await(r.Context(), func() (ready bool, err error) {
		to, err = a.Runner.Terminal(r.URL.Query().Get("attempt"))
		return err == nil, err
	})
	if err == nil {
		err = handOn(w, r, to, &url.URL{Scheme: "http", Host: "supervisor", Path: "/", RawQuery: r.URL.RawQuery})
	}
	if err != nil { // the attempt has ended or is about to
		a.Logger.InfoContext(r.Context(), "cannot attach to the terminal", "error", err)
		return api.NewError(http.StatusConflict, message.New("api.attach_not_running"))
	}
	return nil
}

// port proxies to a server of a local attempt. Without an Upgrade header it only reports whether a
// server is listening.
func (a *Proxy) port(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	token := q.Get("attempt")
	port, err := strconv.ParseUint(q.Get("port"), 10, 16)
	if err != nil || port == 0 {
		return api.NewError(http.StatusBadRequest, message.New("api.port_invalid", "port", message.Clip(q.Get("port"), 20)))
	}
	asks := r.Header.Get("Upgrade") == ""
	listens := false
	err = await(r.Context(), func() (bool, error) {
		var err error
		listens, err = a.Runner.Listens(token, uint16(port))
		return listens || asks, err
	})
	switch {
	case err != nil:
		a.Logger.InfoContext(r.Context(), "cannot forward the port", "error", err)
		return api.NewError(http.StatusConflict, message.New("api.attach_not_running"))
	case !listens:
		return api.NewError(http.StatusConflict, message.New("api.port_closed", "port", port), message.New("api.port_own_only"))
	case asks:
		peer.Respond(w, api.PortAnswer{Port: int(port), Listens: true})
		return nil
	}
	conn, err := a.Runner.DialPort(r.Context(), token, uint16(port))
	if errors.Is(err, supervisor.ErrNotListening) {
		return api.NewError(http.StatusConflict, message.New("api.port_closed", "port", port), message.New("api.port_own_only"))
	}
	if err != nil {
		return api.NewError(http.StatusBadGateway, message.New("api.port_refused", "port", port, "error", err))
	}
	// The node that the user connected to has already checked authentication and the request's
	// origin.
	ws, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: []string{terminal.StreamProtocol}, InsecureSkipVerify: true})
	if err != nil {
		return conn.Close() // Accept has already responded
	}
	if err := terminal.Join(r.Context(), ws, conn, a.using(r.Context(), token)); err != nil {
		a.Logger.DebugContext(r.Context(), "connection to an experiment was interrupted", "port", port, "error", err)
	}
	return nil
}

// usedEvery is how often an interactive experiment is notified that it is in use.
const usedEvery = 20 * time.Second

// using returns the callback that is invoked for each chunk of data on a connection.
func (a *Proxy) using(ctx context.Context, token string) func() {
	var told atomic.Int64
	return func() {
		now := time.Now().UnixNano()
		if last := told.Load(); now-last > int64(usedEvery) && told.CompareAndSwap(last, now) {
			a.use(ctx, token)
		}
	}
}

func (a *Proxy) use(ctx context.Context, token string) {
	if err := a.Runner.Use(ctx, token); err != nil {
		a.Logger.DebugContext(ctx, "could not mark an experiment as in use", "error", err)
	}
}

// Run marks interactive experiments as in use while their GPUs are busy, which only the node can
// see. It runs until ctx is done.
func (a *Proxy) Run(ctx context.Context) error {
	for backoff.Sleep(ctx, usedEvery) == nil {
		for token, held := range a.Runner.Interactive() {
			if slices.ContainsFunc(a.GPUs().GPUs, func(g gpu.GPU) bool { return g.Utilization > 0 && slices.Contains(held, g.UUID) }) {
				a.use(ctx, token)
			}
		}
	}
	return ctx.Err()
}
