//go:build full

package model

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// stream is one direction of a connection. Its buffer is unlimited, so writes never block.
type stream struct {
	mu       sync.Mutex
	packets  []packet
	closed   bool
	deadline time.Time
	changed  chan struct{}
}

type packet struct {
	data    []byte
	arrives time.Time
}

func (s *stream) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// poll reads what has arrived, or else returns how long to wait at most.
func (s *stream) poll(p []byte) (n int, wait time.Duration, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wait = time.Hour
	if !s.deadline.IsZero() {
		wait = time.Until(s.deadline)
	}
	switch {
	case wait <= 0:
		return 0, 0, os.ErrDeadlineExceeded
	case len(s.packets) == 0 && s.closed:
		return 0, 0, io.EOF
	case len(s.packets) == 0:
		return 0, wait, nil
	}
	first := &s.packets[0]
	if delay := time.Until(first.arrives); delay > 0 {
		return 0, min(wait, delay), nil
	}
	n = copy(p, first.data)
	if first.data = first.data[n:]; len(first.data) == 0 {
		s.packets = s.packets[1:]
	}
	return n, 0, nil
}

// conn is an in-memory connection.
type conn struct {
	in, out *stream
	peer    string
	latency *atomic.Int64
}

func connect(from, to string, latency *atomic.Int64) (client, server *conn) {
	up, down := &stream{changed: make(chan struct{}, 1)}, &stream{changed: make(chan struct{}, 1)}
	return &conn{down, up, to, latency}, &conn{up, down, from, latency}
}

func (c *conn) Read(p []byte) (int, error) {
	for {
		n, wait, err := c.in.poll(p)
		if wait == 0 {
			return n, err
		}
		select {
		case <-c.in.changed:
		case <-time.After(wait):
		}
	}
}

func (c *conn) Write(p []byte) (n int, err error) {
	arrives := time.Now().Add(time.Duration(c.latency.Load()))
	c.out.update(func() {
		if c.out.closed {
			err = net.ErrClosed
		} else if n = len(p); n > 0 {
			c.out.packets = append(c.out.packets, packet{bytes.Clone(p), arrives})
		}
	})
	return n, err
}

func (c *conn) Close() error {
	c.in.update(func() {
		c.in.closed = true
		c.in.packets = nil
	})
	c.out.update(func() { c.out.closed = true })
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.update(func() { c.in.deadline = t })
	return nil
}

func (c *conn) SetDeadline(t time.Time) error    { return c.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(time.Time) error { return nil }
func (c *conn) LocalAddr() net.Addr              { return &net.UnixAddr{} }
func (c *conn) RemoteAddr() net.Addr             { return &net.UnixAddr{Name: c.peer} }

type listener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error   { l.once.Do(func() { close(l.closed) }); return nil }
func (l *listener) Addr() net.Addr { return &net.UnixAddr{} }
