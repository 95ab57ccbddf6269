// Package httpserver serves TLS and plain HTTP on a node's single HTTP port.
package httpserver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"golang.org/x/sync/errgroup"
)

// Server is the HTTP port. The first byte of a connection says whether it speaks TLS; plain HTTP is served to this
// machine itself (or to all, when asked to) and redirected to HTTPS for others.
type Server struct {
	listener net.Listener
	server   *http.Server
	tls      *tls.Config
	logger   *slog.Logger
	patience time.Duration // for the first byte of a connection
	drain    time.Duration // for open requests, after the node was told to end
}

// Options configures a Server.
type Options struct {
	Listener  net.Listener
	Cert      func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	Handler   http.Handler
	PlainHTTP bool
	Logger    *slog.Logger
}

// New returns a Server that has not started yet.
func New(o Options) *Server {
	f := &Server{
		listener: o.Listener, logger: o.Logger, patience: 5 * time.Second, drain: 2 * time.Second,
		tls: &tls.Config{GetCertificate: o.Cert, MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1"}},
		server: &http.Server{
			Handler:           o.Handler,
			ReadHeaderTimeout: 5 * time.Second,
			ReadTimeout:       60 * time.Second,
			WriteTimeout:      60 * time.Second, // streams lift it for themselves
			IdleTimeout:       120 * time.Second,
			MaxHeaderBytes:    16 << 10,
			ErrorLog:          slog.NewLogLogger(o.Logger.Handler(), slog.LevelDebug),
		},
	}
	f.server.TLSConfig = f.tls.Clone() // of which the server only reads whether to speak HTTP/2
	if !o.PlainHTTP {
		f.server.Handler = plainOnLoopback(o.Handler, o.Cert)
	}
	return f
}

// plainOnLoopback serves this machine in the clear and sends everybody else to HTTPS, so that no token crosses the network in the clear.
func plainOnLoopback(h http.Handler, cert certificateFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS != nil || fromHere(r) {
			h.ServeHTTP(w, r)
			return
		}
		if needsInstructions(r) {
			explainHTTPS(w, r, verifiableHost(r, cert))
			return
		}
		http.Redirect(w, r, "https://"+r.Host+r.URL.RequestURI(), http.StatusPermanentRedirect)
	})
}

// fromHere says whether a request comes from this machine: from loopback, or from the very address it was sent to, as
// happens when the port is bound to one address of the machine.
func fromHere(r *http.Request) bool {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return false
	}
	to, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return from.Addr().Unmap().IsLoopback() || to != nil && from.Addr().Unmap() == to.AddrPort().Addr().Unmap()
}

// Run serves until ctx ends.
func (f *Server) Run(ctx context.Context) error {
	sorted := newHandoff(f.listener.Addr())
	g, gctx := errgroup.WithContext(ctx)
	f.server.BaseContext = func(net.Listener) context.Context { return gctx }
	f.server.Handler = untilDone(gctx, f.server.Handler)
	g.Go(func() error { return f.accept(gctx, sorted) })
	g.Go(func() error { return serving(f.server.Serve(sorted)) })
	g.Go(func() error {
		<-gctx.Done()
		f.listener.Close()
		bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), f.drain)
		defer cancel()
		if err := f.server.Shutdown(bounded); err != nil {
			f.server.Close()
		}
		return nil
	})
	return g.Wait()
}

// untilDone refuses the requests that arrive after ctx has ended, which their clients then repeat. A write
// no longer waits for this node's replica by then, so a read might lack one that has been acknowledged.
func untilDone(ctx context.Context, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if ctx.Err() != nil {
			w.Header().Set("Retry-After", "1")
			http.Error(w, "This machine's node is stopping. Try again in a moment.", http.StatusServiceUnavailable)
			return
		}
		h.ServeHTTP(w, r)
	})
}

func serving(err error) error {
	if errors.Is(err, http.ErrServerClosed) || errors.Is(err, net.ErrClosed) {
		return nil
	}
	return fmt.Errorf("serve HTTP: %w", err)
}

func (f *Server) accept(ctx context.Context, sorted *handoff) error {
	var sniffing sync.WaitGroup
	defer sniffing.Wait()
	for {
		c, err := f.listener.Accept()
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			f.logger.Warn("could not accept a connection on the HTTP port", "error", err)
			_ = backoff.Sleep(ctx, 50*time.Millisecond) // out of file descriptors: let some end
			continue
		}
		sniffing.Go(func() { f.sort(ctx, c, sorted) })
	}
}

// tlsHandshake is the first byte of a TLS connection (RFC 8446 §5.1); no HTTP method begins with it.
const tlsHandshake = 0x16

// sort looks at the first byte and hands the connection to the server, with TLS around it if the client speaks that.
func (f *Server) sort(ctx context.Context, c net.Conn, sorted *handoff) {
	stop := context.AfterFunc(ctx, func() { c.Close() })
	c.SetReadDeadline(time.Now().Add(f.patience))
	var head [1]byte
	_, err := io.ReadFull(c, head[:])
	if !stop() || err != nil {
		c.Close()
		return
	}
	c.SetReadDeadline(time.Time{})
	c = &peeked{Conn: c, first: head[0]}
	if head[0] == tlsHandshake {
		c = tls.Server(c, f.tls)
	}
	sorted.give(c)
}

// peeked is a connection whose first byte was read already.
type peeked struct {
	net.Conn
	first byte
	given bool
}

// Read gives the first byte, then the rest.
func (p *peeked) Read(b []byte) (int, error) {
	if p.given || len(b) == 0 {
		return p.Conn.Read(b)
	}
	p.given = true
	b[0] = p.first
	return 1, nil
}

// handoff is a listener whose connections come from somebody who has looked at them.
type handoff struct {
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
	addr  net.Addr
}

func newHandoff(addr net.Addr) *handoff {
	return &handoff{conns: make(chan net.Conn), done: make(chan struct{}), addr: addr}
}

func (h *handoff) give(c net.Conn) {
	select {
	case h.conns <- c:
	case <-h.done:
		c.Close()
	}
}

// Accept implements net.Listener.
func (h *handoff) Accept() (net.Conn, error) {
	select {
	case c := <-h.conns:
		return c, nil
	case <-h.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (h *handoff) Close() error {
	h.once.Do(func() { close(h.done) })
	return nil
}

// Addr implements net.Listener.
func (h *handoff) Addr() net.Addr { return h.addr }

// Probe asks the node over its own port, as a user would.
func Probe(ctx context.Context, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/healthz", nil)
	if err != nil {
		return fmt.Errorf("local health check: %w", err)
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 10 * time.Second}
	resp, err := client.Do(req)
	if err != nil {
		return fmt.Errorf("local health check: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("local health check: %s", resp.Status)
	}
	return nil
}
