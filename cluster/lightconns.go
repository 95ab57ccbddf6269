package cluster

import (
	"bufio"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

const (
	// rpcAppendEntries is the byte with which raft's transport begins such a message.
	rpcAppendEntries = 0
	// Requests are written through shared buffers of requestBuffer bytes. An answer has about 100 bytes.
	requestBuffer, answerBuffer = 32 << 10, 256
)

// lightConns are the connections of a large cluster's leader to its servers. Raft's own transport would keep three to each, with a buffer of
// 256 KiB each: 37 MB for fifty machines. The other end is raft's transport, so the bytes are the same.
type lightConns struct {
	wire      *wire
	addresses book
	limit     time.Duration
	// closeRaftConns closes what raft's transport has kept from the time when the cluster was small.
	closeRaftConns func()
	format         *codec.MsgpackHandle
	writers        sync.Pool // of *bufio.Writer

	mu    sync.Mutex
	conns map[lightRoute]*lightConn
}

// lightRoute names a connection. Each carries one message at a time.
type lightRoute struct {
	to         raft.ServerID
	heartbeats bool // it carries nothing else
}

type lightConn struct {
	mu      sync.Mutex
	conn    net.Conn // nil until it is needed, and after an error
	address raft.ServerAddress
	answers *codec.Decoder
}

func newLightConns(w *wire, addresses book, limit time.Duration, closeRaftConns func()) *lightConns {
	l := &lightConns{
		wire: w, addresses: addresses, limit: limit, closeRaftConns: closeRaftConns, format: &codec.MsgpackHandle{},
		conns: map[lightRoute]*lightConn{},
	}
	l.format.TimeNotBuiltin = true
	l.writers.New = func() any { return bufio.NewWriterSize(nil, requestBuffer) }
	return l
}

func (l *lightConns) of(route lightRoute) *lightConn {
	l.mu.Lock()
	c, known := l.conns[route]
	if !known {
		c = &lightConn{}
		l.conns[route] = c
	}
	l.mu.Unlock()
	if !known {
		l.closeRaftConns() // it writes to the network, so messages to other servers must not wait for it
	}
	return c
}

func (l *lightConns) send(route lightRoute, to raft.ServerAddress, m *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) error {
	c := l.of(route)
	c.mu.Lock()
	defer c.mu.Unlock()
	if now, err := l.addresses.ServerAddr(route.to); err == nil {
		to = now
	}
	if c.address != to {
		c.close()
	}
	if c.conn == nil {
		conn, err := l.wire.Dial(to, l.limit)
		if err != nil {
			return err
		}
		c.conn, c.address, c.answers = conn, to, codec.NewDecoder(bufio.NewReaderSize(conn, answerBuffer), l.format)
	}
	var refusal string
	err := l.write(c.conn, m)
	if err == nil {
		err = c.answers.Decode(&refusal)
	}
	if err == nil {
		err = c.answers.Decode(answer)
	}
	if err != nil {
		c.close()
	} else if refusal != "" {
		err = errors.New(refusal)
	}
	return err
}

func (l *lightConns) write(conn net.Conn, m *raft.AppendEntriesRequest) error {
	out := l.writers.Get().(*bufio.Writer)
	defer l.writers.Put(out)
	out.Reset(conn)
	defer out.Reset(nil)
	return errors.Join(conn.SetDeadline(time.Now().Add(l.limit)), out.WriteByte(rpcAppendEntries), codec.NewEncoder(out, l.format).Encode(m), out.Flush())
}

func (c *lightConn) close() {
	if c.conn != nil {
		_ = c.conn.Close() // no message is under way
		c.conn = nil
	}
}
