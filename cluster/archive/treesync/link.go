package treesync

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/deveronica/cvlab/cluster/archive/internal/wire"
	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/cluster/mesh"
)

// The kinds of frames. DESIGN.md describes their order.
const (
	frameManifest wire.Kind = 'm' // tree ID
	frameHeader   wire.Kind = 's' // JSON of a trees.Header
	frameOpen     wire.Kind = 'o' // tree ID
	frameHave     wire.Kind = 'h' // runs of pieces
	frameRequest  wire.Kind = 'r' // piece u32, noReferral u8, bitmap of the files to skip
	frameReferral wire.Kind = 'p' // the ID of a node that was sent the piece
	frameData     wire.Kind = 'd' // part of a piece or stream
	frameS2       wire.Kind = 'c' // the same, compressed with S2
	frameEnd      wire.Kind = 'e' // end of a piece or stream
	frameFailure  wire.Kind = 'f' // JSON of a failure; the connection ends
)

const (
	// frameSize is the most content in one frame. It is the unit of compression, rate limiting and
	// stall detection.
	frameSize  = 256 << 10
	maxFrame   = 4 << 20
	headerSize = 5
	// dialTimeout covers the TCP connection and the handshake.
	dialTimeout = 10 * time.Second
)

// link is a connection about one tree. Only one goroutine may read, and only one may send content.
type link struct {
	s    *Syncer
	t    *transfer
	node string
	conn *wire.Conn

	writing sync.Mutex
	in, out []byte // buffers for a received payload and for a compressed one
}

func (s *Syncer) newLink(node string, conn net.Conn) *link {
	mesh.Background(conn)
	return &link{s: s, node: node, conn: wire.NewConn(node, conn, maxFrame)}
}

// connect dials a peer, sends the first frame and calls use. It closes the connection when use
// returns or ctx ends.
func (s *Syncer) connect(ctx context.Context, t *transfer, node string, kind wire.Kind, id trees.ID, use func(*link) error) error {
	dialing, cancel := context.WithTimeout(ctx, dialTimeout)
	conn, err := s.o.Dial(dialing, node)
	cancel()
	if err != nil {
		return fmt.Errorf("connect to node %s: %w", node, err)
	}
	l := s.newLink(node, conn)
	l.t = t
	defer l.conn.Close()
	defer l.conn.CloseWith(ctx)()
	if err := l.write(kind, id[:]); err != nil {
		return err
	}
	return use(l)
}

func (l *link) write(kind wire.Kind, payload []byte) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.t.sent.Add(int64(headerSize + len(payload)))
	l.s.total.sent.Add(int64(headerSize + len(payload)))
	return l.conn.Write(kind, payload)
}

// writeContent sends content in data frames, within the rate limits.
func (l *link) writeContent(ctx context.Context, content []byte) error {
	for part := range slices.Chunk(content, frameSize) {
		kind := frameData
		// S2 skips incompressible content at several GB/s, so no sample is needed.
		l.out = s2.Encode(l.out[:cap(l.out)], part) //nolint:staticcheck // peers read S2, not its successor
		if len(l.out) < len(part)-len(part)/16 {
			kind = frameS2
			part = l.out
		}
		if err := wire.Wait(ctx, l.s.limit, len(part)); err != nil {
			return err
		}
		if err := l.write(kind, part); err != nil {
			return err
		}
	}
	return nil
}

// next reads the header of a frame. A timeout of 0 waits forever.
func (l *link) next(timeout time.Duration) (wire.Kind, int, error) {
	kind, n, err := l.conn.Next(timeout)
	if err == nil {
		l.t.received.Add(int64(headerSize + n))
		l.s.total.received.Add(int64(headerSize + n))
	}
	return kind, n, err
}

// payload reads the rest of a frame; the result is valid until the next call. A failure frame is
// returned as an error.
func (l *link) payload(kind wire.Kind, n int) ([]byte, error) {
	p, err := l.conn.Payload(n, l.in)
	if err != nil {
		return nil, err
	}
	l.in = p
	if kind == frameFailure {
		return nil, decodeFailure(l.node, p)
	}
	return p, nil
}

// expect reads a frame of the given kind.
func (l *link) expect(want wire.Kind, timeout time.Duration) ([]byte, error) {
	kind, n, err := l.next(timeout)
	if err != nil {
		return nil, err
	}
	p, err := l.payload(kind, n)
	if err == nil && kind != want {
		return nil, l.unexpected(kind)
	}
	return p, err
}

func (l *link) unexpected(kind wire.Kind) error {
	return fmt.Errorf("node %s: %w of kind %q", l.node, errProtocol, kind)
}

// readContent appends the content of a data frame to buf, which does not grow beyond its capacity.
func (l *link) readContent(kind wire.Kind, n int, buf []byte) ([]byte, error) {
	free := buf[len(buf):]
	if kind == frameData {
		if n > cap(free) {
			return nil, l.unexpected(kind)
		}
		_, err := l.conn.Payload(n, free)
		return buf[:len(buf)+n], err
	}
	block, err := l.payload(kind, n)
	if err != nil {
		return nil, err
	}
	if size, err := s2.DecodedLen(block); err == nil && size <= min(cap(free), frameSize) {
		if content, err := s2.Decode(free[:size], block); err == nil {
			return append(buf, content...), nil // the decoder may have used a buffer of its own
		}
	}
	return nil, sourceError(l.node, trees.ErrInvalid, fmt.Errorf("%w: invalid compressed data", trees.ErrInvalid))
}

// streamWriter sends bytes as data frames. Wrap it in a buffer of frameSize.
type streamWriter struct {
	ctx context.Context
	l   *link
}

func (w streamWriter) Write(p []byte) (int, error) {
	if err := w.l.writeContent(w.ctx, p); err != nil {
		return 0, err
	}
	return len(p), nil
}

// streamReader reads the content of data frames up to an end frame.
type streamReader struct {
	l         *link
	buf, rest []byte
	err       error
}

func (l *link) stream() *streamReader {
	return &streamReader{l: l, buf: make([]byte, 0, frameSize)}
}

func (r *streamReader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 && r.err == nil {
		r.rest, r.err = r.fill()
	}
	if r.err != nil {
		return 0, r.err
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *streamReader) fill() ([]byte, error) {
	kind, n, err := r.l.next(r.l.s.o.Timeout)
	if err != nil {
		return nil, err
	}
	if kind == frameData || kind == frameS2 {
		return r.l.readContent(kind, n, r.buf)
	}
	if _, err := r.l.payload(kind, n); err != nil {
		return nil, err
	}
	if kind != frameEnd {
		return nil, r.l.unexpected(kind)
	}
	return nil, io.EOF
}

// request asks for a piece. Without noReferral, the source may refer it to another receiver.
type request struct {
	trees.Want
	noReferral bool
}

func (r request) encode() []byte {
	p := append(binary.BigEndian.AppendUint32(nil, uint32(r.Piece)), 0)
	if r.noReferral {
		p[4] = 1
	}
	return append(p, r.Skip...)
}

func decodeRequest(p []byte, pieces int) (request, bool) {
	if len(p) < 5 || len(p) > 5+trees.MaxSkip || int64(binary.BigEndian.Uint32(p)) >= int64(pieces) {
		return request{}, false
	}
	want := trees.Want{Piece: int(binary.BigEndian.Uint32(p)), Skip: slices.Clone(p[5:])}
	return request{Want: want, noReferral: p[4] != 0}, true
}

// encodeHave encodes the pieces that are in now but not in before. Each run is two uvarints: its
// distance from the end of the previous run, and its length.
func encodeHave(before, now trees.Bitmap) []byte {
	var p []byte
	added := func(i int) bool { return now.Has(i) && !before.Has(i) }
	for i, end := 0, 0; i < 8*len(now); i++ {
		if i%8 == 0 && i/8 < len(before) && now[i/8] == before[i/8] {
			i += 7
			continue
		}
		if start := i; added(i) {
			for added(i) {
				i++
			}
			p = binary.AppendUvarint(binary.AppendUvarint(p, uint64(start-end)), uint64(i-start))
			end = i
		}
	}
	return p
}

// decodeHave returns the pieces of a have frame, in order.
func decodeHave(p []byte, pieces int) (list []int, ok bool) {
	for at := 0; len(p) > 0; {
		var run [2]int
		for i := range run {
			v, n := binary.Uvarint(p)
			if n <= 0 || v > uint64(pieces) {
				return nil, false
			}
			run[i] = int(v)
			p = p[n:]
		}
		end := at + run[0] + run[1]
		if end > pieces {
			return nil, false
		}
		for at += run[0]; at < end; at++ {
			list = append(list, at)
		}
	}
	return list, true
}
