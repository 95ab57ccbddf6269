package submit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/coder/websocket"
	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	conversation "github.com/deveronica/cvlab/executor/terminal"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// session connects the local terminal to an experiment's terminal, reconnecting as needed.
type session struct {
	c    *client.Client
	id   uint64
	keys <-chan []byte
	show io.Writer
	size func() (columns, rows int)
	note func(text string)
	from int64 // output offset shown so far; negative if unknown
}

const (
	// sizeEvery is the interval for polling the window size, since not all systems signal a resize.
	sizeEvery = 250 * time.Millisecond
	// pingEvery and pingTime detect a connection that died while this computer was asleep.
	pingEvery = 5 * time.Second
	pingTime  = 10 * time.Second
	// quietFor is how long a connection may be down before the user is notified.
	quietFor = time.Second
)

func (s *session) open(ctx context.Context) (*websocket.Conn, error) {
	columns, rows := s.size()
	return s.c.Terminal(ctx, s.id, client.Screen{Rows: rows, Columns: columns, From: s.from})
}

// run shows the terminal until its program exits, and returns the exit status. If the connection is
// lost, it reconnects through any node.
func (s *session) run(ctx context.Context, conn *websocket.Conn) (conversation.Exit, error) {
	for {
		exit, err := s.talk(ctx, conn)
		switch {
		case exit != nil && exit.Code >= 0:
			return *exit, nil
		case ctx.Err() != nil:
			return conversation.Exit{}, context.Cause(ctx)
		case errors.Is(err, errScreen):
			return conversation.Exit{}, err
		}
		if conn, err = s.reopen(ctx); err != nil {
			return conversation.Exit{}, err
		}
	}
}

// reopen retries until it has reconnected or gets a permanent error.
func (s *session) reopen(ctx context.Context) (*websocket.Conn, error) {
	lost := time.Now()
	said := false
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, 2*time.Second) {
		conn, err := s.open(ctx)
		if err == nil {
			if said {
				s.note("reconnected")
			}
			return conn, nil
		}
		if refusal, is := errors.AsType[*api.Error](err); is {
			if !passes(refusal) {
				return nil, err
			}
			if d, asked := s.c.Get(ctx, s.id); asked == nil && d.Status.Ended() {
				return nil, ended(d)
			}
		}
		if !said && time.Since(lost) > quietFor {
			said = true
			s.note("connection lost, reconnecting (press Enter ~ . to detach)")
		}
		if backoff.Sleep(ctx, pause) != nil {
			return nil, context.Cause(ctx)
		}
	}
}

var (
	errEnded  = errors.New("the program has exited")
	errScreen = errors.New("the local terminal is closed")
)

// talk runs the session over one connection.
func (s *session) talk(ctx context.Context, conn *websocket.Conn) (exit *conversation.Exit, err error) {
	defer func() { _ = conn.CloseNow() }()
	conn.SetReadLimit(1 << 20)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		exit, err = s.listen(ctx, conn)
		return err
	})
	g.Go(func() error { return s.tell(ctx, conn) })
	g.Go(func() error {
		for backoff.Sleep(ctx, pingEvery) == nil {
			bounded, cancel := context.WithTimeout(ctx, pingTime)
			err := conn.Ping(bounded)
			cancel()
			if err != nil {
				return fmt.Errorf("the connection timed out: %w", err)
			}
		}
		return nil
	})
	err = g.Wait()
	return exit, err
}

// listen displays incoming output. It always returns an error, even when the program has exited.
func (s *session) listen(ctx context.Context, conn *websocket.Conn) (*conversation.Exit, error) {
	said := s.from // last offset acknowledged to the peer
	for {
		kind, data, err := conn.Read(ctx)
		if err != nil {
			return nil, fmt.Errorf("read terminal output: %w", err)
		}
		if kind == websocket.MessageText {
			var n conversation.Notice
			// Not strict: a newer node may send more fields.
			if err := json.Unmarshal(data, &n); err != nil {
				return nil, fmt.Errorf("read terminal output: %w", err)
			}
			if n.At != nil {
				s.from, said = *n.At, *n.At
			}
			if n.Exit != nil {
				return n.Exit, errEnded
			}
			continue
		}
		if _, err := s.show.Write(data); err != nil {
			return nil, fmt.Errorf("%w: %w", errScreen, err)
		}
		if s.from < 0 { // replayed output
			continue
		}
		s.from += int64(len(data))
		if s.from-said >= conversation.Window/4 {
			said = s.from
			if err := conversation.Say(ctx, conn, conversation.Control{Taken: said}); err != nil {
				return nil, err
			}
		}
	}
}

// tell sends keyboard input and window size changes.
func (s *session) tell(ctx context.Context, conn *websocket.Conn) error {
	columns, rows := s.size()
	tick := time.NewTicker(sizeEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case text := <-s.keys:
			if err := conversation.Send(ctx, conn, websocket.MessageBinary, text); err != nil {
				return err
			}
		case <-tick.C:
			if c, r := s.size(); c > 0 && (c != columns || r != rows) {
				columns = c
				rows = r
				if err := conversation.Say(ctx, conn, conversation.Control{Rows: uint16(r), Columns: uint16(c)}); err != nil {
					return err
				}
			}
		}
	}
}
