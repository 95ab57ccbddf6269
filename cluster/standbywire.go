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

// standbyWire is the leader's one connection to a stand-by. Raft's own transport would keep three, with a buffer of 256 KiB each: 37 MB for
// fifty machines. The other end is raft's transport, so the bytes are the same.
type standbyWire struct {
	mu   sync.Mutex
	conn net.Conn // nil until it is needed, and after an error
	out  *bufio.Writer
	enc  *codec.Encoder
	dec  *codec.Decoder
}

// rpcAppendEntries is the byte with which raft's transport begins such a message.
const rpcAppendEntries = 0

func (w *standbyWire) appendEntries(dial func() (net.Conn, error), limit time.Duration, m *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.conn == nil {
		conn, err := dial()
		if err != nil {
			return err
		}
		format := &codec.MsgpackHandle{}
		format.TimeNotBuiltin = true
		w.conn, w.out = conn, bufio.NewWriter(conn)
		w.enc, w.dec = codec.NewEncoder(w.out, format), codec.NewDecoder(bufio.NewReader(conn), format)
	}
	var refusal string
	err = errors.Join(w.conn.SetDeadline(time.Now().Add(limit)), w.out.WriteByte(rpcAppendEntries))
	for _, step := range []func() error{
		func() error { return w.enc.Encode(m) }, w.out.Flush, func() error { return w.dec.Decode(&refusal) }, func() error { return w.dec.Decode(answer) },
	} {
		if err == nil {
			err = step()
		}
	}
	if err != nil {
		_ = w.conn.Close() // it has failed already
		w.conn = nil
	} else if refusal != "" {
		err = errors.New(refusal)
	}
	return err
}
