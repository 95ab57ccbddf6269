package mesh

import (
	"bufio"
	"net"
	"sync"
)

// gatherLimit is how many bytes wait for each other at most. TLS hands over 16 KiB at a time; each would cost a call of the kernel, and wake the other end.
const gatherLimit = 128 << 10

// gather sends what TLS makes of one write together, and reads more than one record at once where many come.
type gather struct {
	net.Conn
	in *bufio.Reader // nil until a record came that was full

	// buffers lends waiting its memory during a write, so that an idle connection keeps none.
	buffers *sync.Pool // of *[]byte

	mu      sync.Mutex
	writers int // how many writes are being made into records
	waiting []byte
	lent    *[]byte // from buffers
	err     error   // the first; the stream has a hole then
}

// Read implements net.Conn. TLS calls it for one goroutine at a time.
func (g *gather) Read(p []byte) (int, error) {
	if g.in != nil {
		return g.in.Read(p)
	}
	n, err := g.Conn.Read(p)
	if n >= fullRecord {
		g.in = bufio.NewReaderSize(g.Conn, gatherLimit)
	}
	return n, err
}

// fullRecord is how many bytes TLS puts into one record at most.
const fullRecord = 16 << 10

// Write implements net.Conn. What is written between begin and end may wait until the end.
func (g *gather) Write(p []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.err != nil {
		return 0, g.err
	}
	if g.writers == 0 && len(g.waiting) == 0 {
		return g.Conn.Write(p)
	}
	g.waiting = append(g.waiting, p...)
	if len(g.waiting) >= gatherLimit {
		g.sendLocked()
	}
	return len(p), g.err
}

func (g *gather) begin() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.writers++; g.writers == 1 {
		if g.lent, _ = g.buffers.Get().(*[]byte); g.lent == nil {
			g.lent = new([]byte)
		}
		g.waiting = *g.lent
	}
}

func (g *gather) end() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sendLocked()
	if g.writers--; g.writers == 0 {
		*g.lent = g.waiting
		g.buffers.Put(g.lent)
		g.lent, g.waiting = nil, nil
	}
	return g.err
}

func (g *gather) sendLocked() {
	if len(g.waiting) > 0 && g.err == nil {
		_, g.err = g.Conn.Write(g.waiting)
	}
	g.waiting = g.waiting[:0]
}
