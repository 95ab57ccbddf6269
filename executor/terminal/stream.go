package terminal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/coder/websocket"
	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/executor/lib/chans"
)

// StreamProtocol is the WebSocket subprotocol for a connection to a port. Each binary message is a
// piece of the stream, and an empty one marks the end of that side's data.
const StreamProtocol = "cvlab.port.1"

// errBothEnded ends a stream after both sides have finished sending.
var errBothEnded = errors.New("the stream has ended")

// Join copies data in both directions until both sides have finished or one fails. It closes both
// connections. If used is not nil, it is called for each piece.
func Join(ctx context.Context, ws *websocket.Conn, conn net.Conn, used func()) error {
	defer func() { _ = ws.CloseNow() }()
	defer conn.Close()
	ws.SetReadLimit(1 << 20)
	g, ctx := errgroup.WithContext(ctx)
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	ended := make(chan struct{}, 2)
	g.Go(func() error { return upload(ctx, ws, conn, used, ended) })
	g.Go(func() error { return download(ctx, ws, conn, used, ended) })
	g.Go(func() error {
		for range 2 {
			if chans.Wait(ctx, ended) != nil {
				return nil
			}
		}
		return errBothEnded
	})
	err := g.Wait()
	if errors.Is(err, errBothEnded) {
		_ = ws.Close(websocket.StatusNormalClosure, "") // the peer may be gone
		return nil
	}
	return err
}

// upload sends the data read from conn to the WebSocket.
func upload(ctx context.Context, ws *websocket.Conn, conn net.Conn, used func(), ended chan<- struct{}) error {
	buffer := make([]byte, 32<<10)
	for {
		n, err := conn.Read(buffer)
		if n > 0 {
			if used != nil {
				used()
			}
			if err := ws.Write(ctx, websocket.MessageBinary, buffer[:n]); err != nil {
				return fmt.Errorf("send stream data: %w", err)
			}
		}
		switch {
		case errors.Is(err, io.EOF):
			if err := ws.Write(ctx, websocket.MessageBinary, nil); err != nil {
				return fmt.Errorf("send the end of a stream: %w", err)
			}
			ended <- struct{}{}
			return nil
		case err != nil:
			return fmt.Errorf("read a stream: %w", err)
		}
	}
}

// download writes the data received from the WebSocket to conn.
func download(ctx context.Context, ws *websocket.Conn, conn net.Conn, used func(), ended chan<- struct{}) error {
	over := false
	for {
		_, data, err := ws.Read(ctx)
		switch {
		case err != nil:
			if over {
				return nil
			}
			return fmt.Errorf("receive stream data: %w", err)
		case over:
			return errors.New("receive stream data: unexpected data after the end of the stream")
		case len(data) == 0:
			over = true
			if half, can := conn.(interface{ CloseWrite() error }); can {
				_ = half.CloseWrite() // it may be closed already
			}
			ended <- struct{}{}
			continue // a WebSocket detects a close only by reading
		}
		if used != nil {
			used()
		}
		if _, err := conn.Write(data); err != nil {
			return fmt.Errorf("write a stream: %w", err)
		}
	}
}
