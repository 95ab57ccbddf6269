package peer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/fsm"
)

// ReadRequest decodes the JSON request of another node into q. If the request is invalid or has
// unknown fields, it sends an error response and returns false.
func ReadRequest(w http.ResponseWriter, r *http.Request, q any) bool {
	d := json.NewDecoder(io.LimitReader(r.Body, 2*fsm.MaxEntry))
	d.DisallowUnknownFields()
	err := d.Decode(q)
	if err != nil {
		http.Error(w, r.URL.Path+": "+err.Error(), http.StatusBadRequest)
	}
	return err == nil
}

// Server serves requests from other nodes.
type Server struct {
	Handler  http.Handler
	Identify func(net.Conn) string // returns the ID of the remote member
	Logger   *slog.Logger
}

type peerKey struct{}

// From returns the ID of the node that sent r.
func From(r *http.Request) string {
	id, _ := r.Context().Value(peerKey{}).(string)
	return id
}

// Run serves peers on l until ctx is done.
func (s *Server) Run(ctx context.Context, l net.Listener) error {
	srv := &http.Server{
		Handler:           s.Handler,
		ReadHeaderTimeout: 5 * time.Second,
		IdleTimeout:       2 * time.Minute,
		ErrorLog:          slog.NewLogLogger(s.Logger.Handler(), slog.LevelDebug),
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, peerKey{}, s.Identify(c))
		},
	}
	g, gctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		if err := srv.Serve(l); !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			return fmt.Errorf("serve HTTP: %w", err)
		}
		return nil
	})
	g.Go(func() error {
		<-gctx.Done()
		return srv.Close()
	})
	return g.Wait()
}

// Respond writes v as the JSON response.
func Respond(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	// An error here means that the caller's connection failed; the caller retries.
	_ = json.NewEncoder(w).Encode(v)
}
