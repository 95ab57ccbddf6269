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
)

// StreamProtocol names a connection to a port in the handshake. Each binary message is a piece of it, and an empty one is the end of
// what this side sends.
const StreamProtocol = "cvlab.port.1"

// errBothEnded ends a stream of which both sides have said all.
var errBothEnded = errors.New("the stream has ended")

// Join passes on what comes from either side to the other, until both have ended or one breaks. It closes both. Used is told of each piece; nil
// for nobody.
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
			select {
			case <-ended:
			case <-ctx.Done():
				return nil
			}
		}
		return errBothEnded
	})
	err := g.Wait()
	if errors.Is(err, errBothEnded) {
		_ = ws.Close(websocket.StatusNormalClosure, "") // the other end may be gone
		return nil
	}
	return err
}

// upload sends what the connection says.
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

// download hands the connection what the other side sends.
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
			continue // a WebSocket hears of its own end only by reading
		}
		if used != nil {
			used()
		}
		if _, err := conn.Write(data); err != nil {
			return fmt.Errorf("write a stream: %w", err)
		}
	}
}
