package peer

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/archive/internal/wire"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/runs"
)

// On a connection, one end asks and the other answers, in frames: kind u8, length of the payload u32, payload.
//
//	question  JSON of a question            → answer (JSON), or data, or failure (a sentence)
//	lacks     digests, 32 bytes each        → lacks: a byte for each, 1 for those that are lacking
//	chunks    heads, bytes                  → nothing; what went wrong is told by the answer to the next question
//	tail      JSON of where, the bytes      → nothing, likewise
type frame = wire.Kind

const (
	FrameQuestion frame = 'q'
	FrameAnswer   frame = 'a'
	FrameFailure  frame = 'f'
	FrameData     frame = 'd'
	FrameLacks    frame = 'l'
	FrameChunks   frame = 'c'
	FrameTail     frame = 't'

	// maxFrame is the size of a payload in bytes: a whole listing.
	maxFrame = store.MaxListing + 1<<20
	// stall is how long a peer may be silent in the middle of something; its disk may be busy.
	stall = wire.Stall
)

// Failures that a machine reports to another.
var (
	ErrBusy = errors.New("another transfer of it is in progress")
	// ErrAbsent means that a machine knows a file of an ended run, but does not have its content.
	ErrAbsent = errors.New("no reachable machine has a copy")
	ErrFull   = errors.New("the remote archive is full")
)

// failure is a kind of what may go wrong at a peer, with its code, the first byte of the sentence; any other has a '-'.
type failure struct {
	code byte
	kind error
}

// failures are sorted so that the first one that fits counts: what the store lacks is damage.
func failures() []failure {
	return []failure{
		{'d', store.ErrDamaged}, {'d', store.ErrMissing}, {'c', runs.ErrChanged}, {'x', runs.ErrNotRegular},
		{'m', fs.ErrNotExist}, {'i', fs.ErrInvalid}, {'b', ErrBusy}, {'f', ErrFull}, {'a', ErrAbsent},
	}
}

// CodeOf returns the code under which an error is sent.
func CodeOf(err error) byte {
	for _, f := range failures() {
		if errors.Is(err, f.kind) {
			return f.code
		}
	}
	return '-'
}

// failureOf makes an error of what a peer has said.
func failureOf(node string, payload []byte) error {
	if len(payload) == 0 {
		return fmt.Errorf("node %s: failed without an error message", node)
	}
	for _, f := range failures() {
		if f.code == payload[0] {
			return fmt.Errorf("node %s: %.500s: %w", node, payload[1:], f.kind)
		}
	}
	return fmt.Errorf("node %s: %.500s", node, payload[1:])
}

// Link is one connection, seen from either end. It is used by one goroutine at a time.
type Link struct {
	Node string // ID of the other end
	conn *wire.Conn
	// Patience is how long an answer may take, if not stall.
	Patience  time.Duration
	idleSince time.Time
}

// NewLink returns a Link to a node. Its traffic yields to that of the jobs.
func NewLink(node string, conn net.Conn) *Link {
	mesh.Background(conn)
	return &Link{Node: node, conn: wire.NewConn(node, conn, maxFrame)}
}

// Close closes the connection.
func (l *Link) Close() error { return l.conn.Close() }

// Write sends a frame whose payload is in pieces.
func (l *Link) Write(kind frame, pieces ...[]byte) error { return l.conn.Write(kind, pieces...) }

// Next reads the head of a frame.
func (l *Link) Next(patience time.Duration) (frame, int, error) { return l.conn.Next(patience) }

// Payload reads the rest of a frame; buf is used if it has room.
func (l *Link) Payload(n int, buf []byte) ([]byte, error) { return l.conn.Payload(n, buf) }

// Expect reads a frame of the wanted kind, or what went wrong.
func (l *Link) Expect(want frame, buf []byte) ([]byte, error) {
	kind, n, err := l.Next(cmp.Or(l.Patience, stall))
	if err != nil {
		return nil, err
	}
	data, err := l.Payload(n, buf)
	switch {
	case err != nil:
		return nil, err
	case kind == FrameFailure:
		return nil, failureOf(l.Node, data)
	case kind != want:
		return nil, fmt.Errorf("receive from node %s: got response %q, want %q", l.Node, kind, want)
	}
	return data, nil
}

// Ask puts a question that is answered in JSON. more follows the question in the same frame, after a line's end.
func (l *Link) Ask(q Request, more ...[]byte) (Response, error) {
	var a Response
	data, err := l.AskData(q, FrameAnswer, more...)
	if err != nil {
		return a, err
	}
	if err := json.Unmarshal(data, &a); err != nil {
		return a, fmt.Errorf("receive from node %s: %w", l.Node, err)
	}
	return a, nil
}

// AskData is like Ask for a response in another kind of frame.
func (l *Link) AskData(q Request, want frame, more ...[]byte) ([]byte, error) {
	if err := l.Put(q, more...); err != nil {
		return nil, err
	}
	return l.Expect(want, nil)
}

// Put sends a question whose answer is read by the caller.
func (l *Link) Put(q Request, more ...[]byte) error {
	text, err := json.Marshal(q)
	if err != nil {
		return fmt.Errorf("request to node %s: %w", l.Node, err)
	}
	return l.Write(FrameQuestion, append([][]byte{append(text, '\n')}, more...)...)
}

// chunkHead is the size of what is said of each chunk: digest, size of the content u32, size as sent u32, 1 if compressed.
const chunkHead = 41

// SendChunks sends chunks in one frame: their number u16, a head for each, then the bytes of all.
func (l *Link) SendChunks(chunks []store.Chunk) error {
	heads := make([]byte, 0, 2+len(chunks)*chunkHead)
	heads = binary.BigEndian.AppendUint16(heads, uint16(len(chunks)))
	pieces := make([][]byte, 1, 1+len(chunks))
	for _, c := range chunks {
		heads = append(heads, c.Digest[:]...)
		heads = binary.BigEndian.AppendUint32(heads, uint32(c.Size))
		heads = binary.BigEndian.AppendUint32(heads, uint32(len(c.Stored)))
		form := byte(0)
		if c.Zstd {
			form = 1
		}
		heads = append(heads, form)
		pieces = append(pieces, c.Stored)
	}
	pieces[0] = heads
	return l.Write(FrameChunks, pieces...)
}

// DecodeChunks reads chunks off the wire; their bytes are those of p, and not checked.
func DecodeChunks(p []byte) ([]store.Chunk, error) {
	if len(p) < 2 {
		return nil, fmt.Errorf("read chunks: %w", store.ErrDamaged)
	}
	n := int(binary.BigEndian.Uint16(p))
	if len(p) < 2+n*chunkHead {
		return nil, fmt.Errorf("read chunks: %w", store.ErrDamaged)
	}
	heads, data := p[2:], p[2+n*chunkHead:]
	chunks := make([]store.Chunk, n)
	for i := range chunks {
		h, c := heads[i*chunkHead:], &chunks[i]
		copy(c.Digest[:], h)
		size, stored := binary.BigEndian.Uint32(h[32:]), int64(binary.BigEndian.Uint32(h[36:]))
		if stored > int64(len(data)) || size > store.MaxList || stored > int64(size) || h[40] > 1 {
			return nil, fmt.Errorf("read chunks: %w", store.ErrDamaged)
		}
		c.Size, c.Zstd, c.Stored = int(size), h[40] == 1, data[:stored:stored]
		data = data[stored:]
	}
	if len(data) > 0 {
		return nil, fmt.Errorf("read chunks: %w", store.ErrDamaged)
	}
	return chunks, nil
}

// CloseWith ends a connection when a context does, so that nobody waits for a silent peer; call the result when done.
func (l *Link) CloseWith(ctx context.Context) (stop func() bool) {
	return l.conn.CloseWith(ctx)
}
