package supervisor

import (
	"bytes"
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"sync"
	"time"

	"github.com/coder/websocket"
	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	conversation "github.com/deveronica/cvlab/executor/terminal"
	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// lookBack is how much recent output a new viewer receives.
	lookBack = 16 << 10
	// closeTimeout is how long the peer may take to close the connection after the program exits.
	closeTimeout = 2 * time.Second
	// settle is how long the output must be quiet after the program exits, before the exit is
	// reported.
	settle = 30 * time.Millisecond
)

// view is one connection to a user's terminal.
type view struct {
	*terminal
	*viewer
	conn *websocket.Conn
	read *os.File // the output file
	sent int64
}

// nonceHeader carries the attempt's nonce, with which the node proves that it is addressing this
// attempt.
const nonceHeader = "Cvlab-Nonce"

type connKey struct{}

// serveTerminal serves the terminal connections that this machine's node forwards, until ctx is
// done.
func (s *standing) serveTerminal(ctx context.Context, t *terminal) {
	l, err := listenOn(s.dir, TerminalFile)
	if err != nil {
		s.log.Error("the job's terminal is unavailable", "error", err)
		return
	}
	srv := &http.Server{
		ReadHeaderTimeout: askTimeout, ErrorLog: slog.NewLogLogger(s.log.Handler(), slog.LevelInfo),
		BaseContext: func(net.Listener) context.Context { return ctx },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) },
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			err := errors.New("this is the supervisor of another attempt")
			if subtle.ConstantTimeCompare([]byte(r.Header.Get(nonceHeader)), []byte(s.rec.Nonce)) == 1 {
				conn, _ := r.Context().Value(connKey{}).(*net.UnixConn)
				err = checkPeer(conn, uint32(os.Geteuid()))
			}
			if err != nil {
				s.log.Warn("rejected a terminal connection", "error", err)
				http.Error(w, err.Error(), http.StatusForbidden)
				return
			}
			t.serveView(w, r)
		}),
	}
	stop := context.AfterFunc(ctx, func() { srv.Close() })
	defer stop()
	if err := srv.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		s.log.Error("serve the terminal", "error", err)
	}
}

// ToTerminal returns a RoundTripper that routes requests to the terminal of the attempt in dir. An
// attempt that was just launched may take a moment to accept them.
func ToTerminal(dir, nonce string) http.RoundTripper {
	reach := func(ctx context.Context, _, _ string) (net.Conn, error) {
		for end := time.Now().Add(askTimeout); ; {
			conn, err := dial(ctx, dir, TerminalFile)
			if err == nil || time.Now().After(end) || backoff.Sleep(ctx, 5*time.Millisecond) != nil {
				return conn, err
			}
		}
	}
	return toTerminal{nonce, &http.Transport{DialContext: reach, DisableKeepAlives: true}}
}

type toTerminal struct {
	nonce string
	http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t toTerminal) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set(nonceHeader, t.nonce)
	return t.RoundTripper.RoundTrip(r)
}

// serveView serves one viewer until the program exits or the peer disconnects.
func (t *terminal) serveView(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	rows, _ := strconv.ParseUint(q.Get(conversation.RowsParameter), 10, 16)
	columns, _ := strconv.ParseUint(q.Get(conversation.ColumnsParameter), 10, 16)
	from, err := strconv.ParseInt(q.Get(conversation.FromParameter), 10, 64)
	if err != nil {
		from = -1
	}
	read, err := OpenRegular(t.path, os.O_RDONLY)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	defer read.Close()
	// The node that the user connected to has already checked the user's identity and the request's
	// origin.
	conn, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: []string{conversation.Protocol}, InsecureSkipVerify: true})
	if err != nil {
		return
	}
	defer func() { _ = conn.CloseNow() }()
	v := &view{terminal: t, conn: conn, read: read}
	back := v.begin(from)
	defer v.leave()
	if rows > 0 && columns > 0 {
		size := t.resize
		if from < 0 {
			size = t.redraw
		}
		if err := size(uint16(rows), uint16(columns)); err != nil {
			t.log.Warn("set the size of the terminal", "error", err)
		}
	}
	if visitor := q.Get(conversation.VisitorParameter); visitor != "" {
		fmt.Fprintf(t, "cvlab: %s\n", message.New("job.terminal_visitor", "user", visitor).String())
	}
	err = v.converse(r.Context(), back)
	if errors.Is(err, errExited) {
		_ = conn.Close(websocket.StatusNormalClosure, "") // the peer may be gone
	}
	t.log.Info("a terminal client disconnected", "why", err)
}

// begin registers the viewer and returns the recent output to show before it follows from the end.
// It returns nil if the viewer specifies an offset.
func (v *view) begin(from int64) (back []byte) {
	v.mu.Lock()
	size := v.size
	v.sent = min(from, size)
	if from < 0 {
		v.sent = size
	}
	v.viewer = &viewer{taken: v.sent}
	v.viewers[v.viewer] = struct{}{}
	v.mu.Unlock()
	if from >= 0 {
		return nil
	}
	back = make([]byte, min(size, lookBack))
	n, _ := v.read.ReadAt(back, size-int64(len(back))) // unreadable output is skipped
	back = back[:n]
	if size > lookBack {
		_, back, _ = bytes.Cut(back, []byte("\n"))
	}
	return queries().ReplaceAll(back, nil)
}

// queries matches the escape sequences with which programs query a terminal. If they were replayed,
// the terminal would respond again, and the response would be treated as typed input.
var queries = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\x1b\[[?>=]?[0-9;]*(?:c|n|\$p|u|t)|\x1b\[>[0-9;]*q|\x1b\][0-9;]*;\?(?:\x07|\x1b\\)|\x1bP[^\x1b]*\x1b\\|\x05`)
})

func (v *view) leave() {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.viewers, v.viewer)
	v.tellLocked()
}

var errExited = errors.New("the program has ended")

func (v *view) converse(ctx context.Context, back []byte) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return v.listen(ctx) })
	g.Go(func() error {
		defer v.leave() // the job must not wait for a finished writer
		if len(back) > 0 {
			if err := conversation.Send(ctx, v.conn, websocket.MessageBinary, back); err != nil {
				return err
			}
		}
		if err := conversation.Say(ctx, v.conn, conversation.Notice{At: &v.sent}); err != nil {
			return err
		}
		return v.tell(ctx)
	})
	return g.Wait()
}

// tell streams the output as it arrives, and finally the program's exit status.
func (v *view) tell(ctx context.Context) error {
	piece := make([]byte, conversation.Piece)
	for stuck := time.Now(); ; {
		v.mu.Lock()
		size := v.size
		taken := v.taken
		exit := v.exit
		whole := v.whole
		changed := v.changed
		v.mu.Unlock()
		switch room := taken + conversation.Window - v.sent; {
		case v.sent < size && room > 0:
			n, err := v.read.ReadAt(piece[:min(int64(len(piece)), size-v.sent, room)], v.sent)
			if n == 0 {
				return fmt.Errorf("read the output: %w", err)
			}
			if err := conversation.Send(ctx, v.conn, websocket.MessageBinary, piece[:n]); err != nil {
				return err
			}
			v.sent += int64(n)
			stuck = time.Now()
			continue
		case v.sent < size && time.Since(stuck) > viewerPatience:
			// A viewer that is only slow reconnects.
			return errors.New("the client is not reading")
		case exit != nil && v.sent == size:
			if !whole && backoff.Sleep(ctx, settle) == nil && v.grown(size) {
				continue
			}
			if err := conversation.Say(ctx, v.conn, conversation.Notice{Exit: exit}); err != nil {
				return err
			}
			// Let the peer close the connection. Closing it here could drop data that is still in
			// transit.
			_ = backoff.Sleep(ctx, closeTimeout)
			return errExited
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-changed:
		case <-time.After(viewerPatience):
			ping, cancel := context.WithTimeout(ctx, viewerPatience)
			err := v.conn.Ping(ping)
			cancel()
			if err != nil {
				return fmt.Errorf("the client is not responding: %w", err)
			}
		}
	}
}

// viewerPatience is how long a viewer may accept no data, or take to respond to a ping.
const viewerPatience = 20 * time.Second

func (v *view) grown(size int64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.size > size
}

// listen forwards keyboard input to the job.
func (v *view) listen(ctx context.Context) error {
	v.conn.SetReadLimit(1 << 20)
	for {
		kind, data, err := v.conn.Read(ctx)
		if err != nil {
			return fmt.Errorf("read terminal input: %w", err)
		}
		if kind == websocket.MessageBinary {
			v.use()
			if _, err := v.master.Write(data); err != nil && !errors.Is(err, io.ErrClosedPipe) {
				return fmt.Errorf("forward terminal input: %w", err)
			}
			continue
		}
		var c conversation.Control
		// Lenient: a newer client may send more fields.
		if err := json.Unmarshal(data, &c); err != nil {
			return fmt.Errorf("read terminal input: %w", err)
		}
		if c.Rows > 0 && c.Columns > 0 {
			if err := v.resize(c.Rows, c.Columns); err != nil {
				v.log.Warn("set the size of the terminal", "error", err)
			}
		}
		if c.Taken > 0 {
			v.mu.Lock()
			v.taken = max(v.taken, min(c.Taken, v.size))
			v.tellLocked()
			v.mu.Unlock()
		}
	}
}
