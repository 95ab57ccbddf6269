// Package wire provides the framing and rate limiting that the archive and tree
// transfers share.
package wire

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

// Stall is how long a peer may be silent in the middle of a frame; its disk may be busy.
const Stall = 30 * time.Second

// Kind is the type of a frame. A frame is its kind (u8), its payload's length (u32) and the
// payload.
type Kind byte

// Conn sends and receives frames. One goroutine may write while another reads.
type Conn struct {
	node  string
	conn  net.Conn
	in    *bufio.Reader
	head  [5]byte
	limit int
}

// NewConn returns a Conn to node that accepts payloads of up to limit bytes.
func NewConn(node string, conn net.Conn, limit int) *Conn {
	return &Conn{node: node, conn: conn, in: bufio.NewReaderSize(conn, 64<<10), limit: limit}
}

// Close closes the connection.
func (c *Conn) Close() error { return c.conn.Close() }

// CloseWith closes the connection when ctx ends, so that nothing waits for a silent peer. Call stop
// when done.
func (c *Conn) CloseWith(ctx context.Context) (stop func() bool) {
	return context.AfterFunc(ctx, func() { c.conn.Close() })
}

// Write sends a frame whose payload is the concatenation of pieces.
func (c *Conn) Write(kind Kind, pieces ...[]byte) error {
	n := 0
	for _, p := range pieces {
		n += len(p)
	}
	if err := c.conn.SetWriteDeadline(time.Now().Add(Stall)); err != nil {
		return fmt.Errorf("send to node %s: %w", c.node, err)
	}
	head := binary.BigEndian.AppendUint32([]byte{byte(kind)}, uint32(n))
	if len(pieces) > 0 && len(pieces[0]) < 4<<10 {
		head = append(head, pieces[0]...) // one TLS record instead of two
		pieces = pieces[1:]
	}
	for _, p := range append([][]byte{head}, pieces...) {
		if len(p) == 0 {
			continue
		}
		if _, err := c.conn.Write(p); err != nil {
			return fmt.Errorf("send to node %s: %w", c.node, err)
		}
	}
	return nil
}

// Next reads the header of a frame and returns its kind and length. A timeout of 0 waits forever.
func (c *Conn) Next(timeout time.Duration) (Kind, int, error) {
	deadline := time.Time{}
	if timeout > 0 {
		deadline = time.Now().Add(timeout)
	}
	if err := c.conn.SetReadDeadline(deadline); err != nil {
		return 0, 0, fmt.Errorf("receive from node %s: %w", c.node, err)
	}
	if _, err := io.ReadFull(c.in, c.head[:]); err != nil {
		return 0, 0, fmt.Errorf("receive from node %s: %w", c.node, err)
	}
	n := binary.BigEndian.Uint32(c.head[1:])
	if int64(n) > int64(c.limit) {
		return 0, 0, fmt.Errorf("receive from node %s: invalid frame size %d", c.node, n)
	}
	return Kind(c.head[0]), int(n), nil
}

// Payload reads the n bytes that follow a header, into buf if it is large enough.
func (c *Conn) Payload(n int, buf []byte) ([]byte, error) {
	if err := c.conn.SetReadDeadline(time.Now().Add(Stall)); err != nil {
		return nil, fmt.Errorf("receive from node %s: %w", c.node, err)
	}
	if cap(buf) < n {
		buf = make([]byte, n)
	}
	buf = buf[:n]
	if _, err := io.ReadFull(c.in, buf); err != nil {
		return nil, fmt.Errorf("receive from node %s: %w", c.node, err)
	}
	return buf, nil
}

// Serve calls handle in a new goroutine for each connection of l, until ctx ends. It closes l and
// waits for the handlers, whose context ends when Serve is about to return.
func Serve(ctx context.Context, l net.Listener, handle func(context.Context, net.Conn)) error {
	var handlers sync.WaitGroup
	defer handlers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	handlers.Go(func() {
		<-ctx.Done()
		_ = l.Close() // it may be closed already
	})
	for {
		conn, err := l.Accept()
		switch {
		case err == nil:
			handlers.Go(func() { handle(ctx, conn) })
		case ctx.Err() != nil || errors.Is(err, net.ErrClosed):
			<-ctx.Done()
			return nil
		default:
			return fmt.Errorf("accept a connection: %w", err)
		}
	}
}
