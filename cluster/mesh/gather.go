package mesh

import (
	"bufio"
	"bytes"
	"net"
	"sync"
)

// gatherLimit is how many bytes wait for each other at most. TLS hands over 16 KiB at a time; each would cost a call of the kernel, and wake the other end.
const gatherLimit = 128 << 10

// gather sends what TLS makes of one write together, and reads more than one record at once where many come.
type gather struct {
	net.Conn
	in *bufio.Reader // nil until a record came that was full

	buffers *sync.Pool // of *bytes.Buffer; shared, so that an idle connection keeps none

	mu      sync.Mutex
	writers int           // how many writes are being made into records
	waiting *bytes.Buffer // from buffers; nil while there are no writers
	err     error         // the first; the stream has a hole then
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
	if g.writers == 0 {
		return g.Conn.Write(p)
	}
	g.waiting.Write(p)
	if g.waiting.Len() >= gatherLimit {
		g.sendLocked()
	}
	return len(p), g.err
}

func (g *gather) begin() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.writers++; g.writers == 1 {
		if g.waiting, _ = g.buffers.Get().(*bytes.Buffer); g.waiting == nil {
			g.waiting = new(bytes.Buffer)
		}
	}
}

func (g *gather) end() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sendLocked()
	if g.writers--; g.writers == 0 {
		g.buffers.Put(g.waiting)
		g.waiting = nil
	}
	return g.err
}

func (g *gather) sendLocked() {
	if g.waiting.Len() > 0 && g.err == nil {
		_, g.err = g.Conn.Write(g.waiting.Bytes())
	}
	g.waiting.Reset()
}
