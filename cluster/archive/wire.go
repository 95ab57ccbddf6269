package archive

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
	"github.com/deveronica/cvlab/cluster/runs"
)

// Protocol is the name on the mesh under which archives speak to each other.
const Protocol = "archive"

// On a connection, one end asks and the other answers, in frames: kind u8, length of the payload u32, payload.
//
//	question  JSON of a question            → answer (JSON), or data, or failure (a sentence)
//	lacks     digests, 32 bytes each        → lacks: a byte for each, 1 for those that are lacking
//	chunks    heads, bytes                  → nothing; what went wrong is told by the answer to the next question
//	tail      JSON of where, the bytes      → nothing, likewise
type frame = wire.Kind

const (
	frameQuestion frame = 'q'
	frameAnswer   frame = 'a'
	frameFailure  frame = 'f'
	frameData     frame = 'd'
	frameLacks    frame = 'l'
	frameChunks   frame = 'c'
	frameTail     frame = 't'

	// maxFrame is the size of a payload in bytes: a whole listing.
	maxFrame = store.MaxListing + 1<<20
	// stall is how long a peer may be silent in the middle of something; its disk may be busy.
	stall = wire.Stall
)

// question is what one archive asks another.
type question struct {
	Ask string   `json:"ask"`
	Run runs.Ref `json:"run,omitzero"`

	// Of a list: one page of it, as List has it. Machines of the first version know neither, and give the whole list.
	After string `json:"after,omitempty"`
	Limit int    `json:"limit,omitempty"`

	// Of a file: which part of it, in bytes; whether to wait for it; and the version of the file that was read so far, which machines of the first
	// version do not know either.
	Path    string `json:"path,omitempty"`
	From    int64  `json:"from,omitempty"`
	Most    int    `json:"most,omitempty"`
	Wait    bool   `json:"wait,omitempty"`
	Version string `json:"version,omitempty"`

	// Last says of a commit that the transfer ends with it. A machine that knows this says Released, and needs no end.
	Last bool `json:"last,omitempty"`

	Digests []Digest   `json:"digests,omitempty"`
	Runs    []runs.Ref `json:"runs,omitempty"`
}

// Listing is all that a machine has of a run.
type Listing struct {
	Files []runs.File `json:"files"` // sorted by path
	Links []runs.Link `json:"links,omitempty"`
	// Omitted has a sentence for what is not kept, such as links and pipes; at most 100.
	Omitted []string `json:"omitted,omitempty"`
	// Source is the ID of the machine whose files these are: the run's own, or one that has a copy.
	Source string `json:"source"`
}

// answer is what it is told.
type answer struct {
	Listing *Listing   `json:"listing,omitempty"`
	Page    *runs.Page `json:"page,omitempty"`
	Sum     []byte     `json:"sum,omitempty"`
	Path    string     `json:"path,omitempty"`
	// Partly says that the run's own machine has lost its run directory, and lists what it has left.
	Partly bool `json:"partly,omitempty"`
	// Rev and Ended are of the copy that the other has of a run; 0 is none.
	Rev   int64           `json:"rev,omitempty"`
	Ended bool            `json:"ended,omitempty"`
	Tails map[string]mark `json:"tails,omitempty"` // what it has of each growing file
	Has   []bool          `json:"has,omitempty"`
	Revs  []rev           `json:"revs,omitempty"`
	// NoTails says at a begin that there is nothing to settle. Released answers question.Last. Older machines say neither.
	NoTails  bool `json:"no_tails,omitempty"`
	Released bool `json:"released,omitempty"`
}

var (
	errBusy = errors.New("another transfer of it is in progress")
	errFull = errors.New("the remote archive is full")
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
		{'m', fs.ErrNotExist}, {'i', fs.ErrInvalid}, {'b', errBusy}, {'f', errFull},
	}
}

func codeOf(err error) byte {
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

// link is one connection, seen from either end. It is used by one goroutine at a time.
type link struct {
	node string // ID of the other end
	conn *wire.Conn
	bulk *activity
	// patience is how long an answer may take, if not stall.
	patience time.Duration
	// heard counts the frames that have come.
	heard     int
	idleSince time.Time
}

func newLink(node string, conn net.Conn, bulk *activity) *link {
	return &link{node: node, conn: wire.NewConn(node, conn, maxFrame), bulk: bulk}
}

func (l *link) close() error { return l.conn.Close() }

// write sends a frame whose payload is in pieces.
func (l *link) write(kind frame, pieces ...[]byte) error {
	n := 0
	for _, p := range pieces {
		n += len(p)
	}
	l.bulk.moved(n)
	return l.conn.Write(kind, pieces...)
}

// next reads the head of a frame.
func (l *link) next(patience time.Duration) (frame, int, error) {
	kind, n, err := l.conn.Next(patience)
	if err == nil {
		l.heard++
		l.bulk.moved(n)
	}
	return kind, n, err
}

// payload reads the rest of a frame; buf is used if it has room.
func (l *link) payload(n int, buf []byte) ([]byte, error) { return l.conn.Payload(n, buf) }

// expect reads a frame of the wanted kind, or what went wrong.
func (l *link) expect(want frame, buf []byte) ([]byte, error) {
	kind, n, err := l.next(cmp.Or(l.patience, stall))
	if err != nil {
		return nil, err
	}
	data, err := l.payload(n, buf)
	switch {
	case err != nil:
		return nil, err
	case kind == frameFailure:
		return nil, failureOf(l.node, data)
	case kind != want:
		return nil, fmt.Errorf("receive from node %s: got response %q, want %q", l.node, kind, want)
	}
	return data, nil
}

// ask puts a question that is answered in JSON. more follows the question in the same frame, after a line's end.
func (l *link) ask(q question, more ...[]byte) (answer, error) {
	var a answer
	data, err := l.askData(q, frameAnswer, more...)
	if err != nil {
		return a, err
	}
	if err := json.Unmarshal(data, &a); err != nil {
		return a, fmt.Errorf("receive from node %s: %w", l.node, err)
	}
	return a, nil
}

func (l *link) askData(q question, want frame, more ...[]byte) ([]byte, error) {
	if err := l.put(q, more...); err != nil {
		return nil, err
	}
	return l.expect(want, nil)
}

// put sends a question whose answer is read by the caller.
func (l *link) put(q question, more ...[]byte) error {
	text, err := json.Marshal(q)
	if err != nil {
		return fmt.Errorf("request to node %s: %w", l.node, err)
	}
	return l.write(frameQuestion, append([][]byte{append(text, '\n')}, more...)...)
}

// chunkHead is the size of what is said of each chunk: digest, size of the content u32, size as sent u32, 1 if compressed.
const chunkHead = 41

// sendChunks sends chunks in one frame: their number u16, a head for each, then the bytes of all.
func (l *link) sendChunks(chunks []store.Chunk) error {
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
	return l.write(frameChunks, pieces...)
}

// decodeChunks reads chunks off the wire; their bytes are those of p, and not checked.
func decodeChunks(p []byte) ([]store.Chunk, error) {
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

// closeWith ends a connection when a context does, so that nobody waits for a silent peer; call the result when done.
func (l *link) closeWith(ctx context.Context) (stop func() bool) {
	return l.conn.CloseWith(ctx)
}
