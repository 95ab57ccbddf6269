package read

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Piece is a part of a file, with the file's metadata.
type Piece struct {
	runs.File
	version string
	data    []byte
}

func pieceOf(f *runs.Reader, from int64, most int) (Piece, error) {
	p := Piece{File: f.File, version: f.Version, data: make([]byte, max(0, min(int64(most), f.Size-from)))}
	if len(p.data) == 0 {
		return p, nil
	}
	n, err := f.ReadAt(p.data, from)
	p.data = p.data[:n]
	if err != nil && !errors.Is(err, io.EOF) {
		return p, fmt.Errorf("read %s: %w", f.Path, err)
	}
	return p, nil
}

// The wire format of a piece is: size u64, time i64 in ns, flags u8, the version with a u8 length
// prefix if flagVersion is set, then the data.
const (
	pieceHead    = 17
	flagFinal    = 1
	flagVersion  = 2
	firstVersion = "?" // requests the version when none is known yet
)

// Encode returns the wire format of a piece.
func (p Piece) Encode() []byte {
	out := make([]byte, pieceHead, pieceHead+1+len(p.version)+len(p.data))
	binary.BigEndian.PutUint64(out, uint64(p.Size))
	binary.BigEndian.PutUint64(out[8:], uint64(p.Modified.UnixNano()))
	if p.Final {
		out[16] |= flagFinal
	}
	out[16] |= flagVersion
	out = append(append(out, byte(len(p.version))), p.version...)
	return append(out, p.data...)
}

func decodePiece(path string, data []byte) (Piece, error) {
	if len(data) < pieceHead {
		return Piece{}, store.ErrDamaged
	}
	p := Piece{data: data[pieceHead:], File: runs.File{
		Path: path, Size: int64(binary.BigEndian.Uint64(data)), Final: data[16]&flagFinal != 0,
		Modified: time.Unix(0, int64(binary.BigEndian.Uint64(data[8:]))).UTC(),
	}}
	if data[16]&flagVersion != 0 {
		if len(p.data) == 0 || len(p.data) <= int(p.data[0]) {
			return Piece{}, store.ErrDamaged
		}
		n := int(p.data[0])
		p.version = string(p.data[1 : 1+n])
		p.data = p.data[1+n:]
	}
	return p, nil
}

// readAt reads a part of a file from the given machine.
func (rd *Reader) readAt(ctx context.Context, node string, q peer.Request) (Piece, error) {
	if node == rd.Topo.Self {
		return rd.Local.Read(ctx, q)
	}
	var data []byte
	err := rd.Topo.Pool.With(ctx, node, func(l *peer.Link) (err error) {
		l.Patience = Timeout
		if q.Wait {
			l.Patience += maxWait
		}
		data, err = l.AskData(q, peer.FrameData)
		return err
	})
	if errors.Is(err, fs.ErrInvalid) {
		// For example, the path leads out of the run directory.
		return Piece{}, fmt.Errorf("%w: %w", runs.ErrNotRegular, err)
	}
	if err != nil {
		return Piece{}, err
	}
	p, err := decodePiece(q.Path, data)
	if err != nil {
		err = fmt.Errorf("receive from node %s: %w", node, err)
	}
	return p, err
}

// Timeout is the timeout for reading a piece from a machine whose disk is busy. It can delay
// the start of a run.
const Timeout = 10 * time.Second

// OpenAt opens a file of a run on the given machine.
func (rd *Reader) OpenAt(ctx context.Context, node string, run runs.Ref, path string) (*runs.Reader, error) {
	if node == rd.Topo.Self {
		return rd.Local.openHere(ctx, run, path)
	}
	r := &remote{reader: rd, ctx: ctx, node: node, run: run, path: path, version: firstVersion}
	p, err := r.fetch(0, 64<<10)
	if err != nil {
		return nil, err
	}
	r.size = p.Size
	r.version = p.version
	r.ahead = p.data
	return &runs.Reader{File: p.File, Version: p.version, Content: remoteSection{io.NewSectionReader(r, 0, r.size)}}, nil
}

// remoteSection is a file on another machine, as of the time it was opened.
type remoteSection struct{ *io.SectionReader }

// Close implements io.Closer.
func (remoteSection) Close() error { return nil }

// remote reads a file on another machine. It reads ahead, so that sequential reads need few
// requests.
type remote struct {
	reader  *Reader
	ctx     context.Context //nolint:containedctx // of the one who opened it; readers have no place for one
	node    string
	run     runs.Ref
	path    string
	version string
	size    int64

	mu    sync.Mutex
	ahead []byte
	from  int64 // offset of ahead
}

func (r *remote) fetch(at int64, most int) (Piece, error) {
	p, err := r.reader.readAt(r.ctx, r.node, peer.Request{Ask: peer.AskRead, Run: r.run, Path: r.path, From: at, Most: most, Version: r.version})
	if err == nil && len(p.data) == 0 && at < r.size {
		err = fmt.Errorf("read %s: %w: the file was truncated", r.path, io.ErrUnexpectedEOF)
	}
	return p, err
}

// ReadAt implements io.ReaderAt.
func (r *remote) ReadAt(p []byte, at int64) (done int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for done < len(p) {
		if at >= r.size {
			return done, io.EOF
		}
		if end := r.from + int64(len(r.ahead)); at < r.from || at >= end {
			most := maxRead
			if at != end {
				most = min(most, len(p)-done)
			}
			part, err := r.fetch(at, most)
			if err != nil {
				return done, err
			}
			r.ahead = part.data
			r.from = at
		}
		n := copy(p[done:], r.ahead[at-r.from:])
		done += n
		at += int64(n)
	}
	return done, nil
}
