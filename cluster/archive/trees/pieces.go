package trees

import (
	"context"
	"io"
	"math"
	"os"
	"sort"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// The division of a tree into pieces is part of the protocol between nodes.
const (
	// PieceSize is the maximum size of a piece: one block of a large file, or consecutive small
	// files.
	PieceSize = 4 << 20
	// MaxSkip is the maximum length of Want.Skip.
	MaxSkip = maxPieceFiles / 8

	maxPieceFiles = 512
)

// markEvery is the number of entries between two of layout.marks.
const markEvery = 128

// Bitmap is a set of small integers. Bit i%8 of byte i/8 represents i.
type Bitmap []byte

// Has reports whether i is in the set.
func (b Bitmap) Has(i int) bool { return i >= 0 && i/8 < len(b) && b[i/8]&(1<<(i%8)) != 0 }

func newBitmap(n int) Bitmap { return make(Bitmap, (n+7)/8) }
func (b Bitmap) add(i int)   { b[i/8] |= 1 << (i % 8) }

// Want requests a piece, or some of its files.
type Want struct {
	Piece int
	Skip  Bitmap // files of the piece that the receiver has; at most MaxSkip bytes
	Bytes int    // the size of the response; ReadPiece ignores it
}

// layout locates the pieces of a tree in its manifest.
type layout struct {
	manifest *os.File
	start    position
	spans    []span
	marks    []position
	pieces   int
	entries  int64
}

// span is a piece of small files, or all pieces of a large file.
type span struct {
	piece int // the first one
	files int
	bytes int64
	room  int64    // bytes, without holes and further hard links
	at    position // before the first file
	large *entry   // without blocks
	// digests is the offset of a large file's block digests in the manifest.
	digests int64
}

func (s *span) pieces() int { return blockCount(s.bytes) }

// part is a small file or a block of a large one.
type part struct {
	file   *entry
	offset int64
	length int
	digest store.Digest
	// content is set if the part need not be read from its file.
	content []byte
}

// implied reports whether a part needs no transfer, because it is a hole or a further hard link.
func (p *part) implied() bool { return p.file.linkDistance > 0 || p.file.isHole(p.digest) }

// openLayout indexes the manifest at path.
func openLayout(path string) (*layout, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	l := &layout{manifest: f}
	if err := l.index(); err != nil {
		f.Close()
		return nil, &Error{Err: ErrDamaged, Path: path, Cause: err}
	}
	return l, nil
}

func (l *layout) index() error {
	d, _, err := newDecoder(io.NewSectionReader(l.manifest, 0, math.MaxInt64))
	if err != nil {
		return err
	}
	l.start = d.position
	var e entry
	for at := d.position; d.next(&e); at = d.position {
		if at.index%markEvery == 0 {
			l.marks = append(l.marks, at)
		}
		if e.size == 0 {
			continue
		}
		if n := len(l.spans); n > 0 {
			if s := &l.spans[n-1]; s.files < maxPieceFiles && s.bytes+e.size <= PieceSize {
				s.files++
				s.bytes += e.size
				s.room += e.room()
				continue
			}
		}
		s := span{piece: l.pieces, files: 1, bytes: e.size, room: e.room(), at: at}
		if e.isLarge() {
			large := e
			large.blocks = nil
			s.large = &large
			s.digests = d.offset - int64(len(e.blocks))
		}
		l.spans = append(l.spans, s)
		l.pieces += s.pieces()
	}
	l.entries = d.index
	return d.err
}

func (l *layout) close() error { return l.manifest.Close() }

func (l *layout) damaged(err error) error {
	return &Error{Err: ErrDamaged, Path: l.manifest.Name(), Cause: err}
}

func (l *layout) spanOf(piece int) *span {
	return &l.spans[sort.Search(len(l.spans), func(i int) bool { return l.spans[i].piece > piece })-1]
}

// parts returns the content of a piece.
func (l *layout) parts(piece int) ([]part, error) {
	if piece < 0 || piece >= l.pieces {
		return nil, invalid("there is no piece %d", piece)
	}
	s := l.spanOf(piece)
	if s.large != nil {
		block := int64(piece - s.piece)
		p := part{file: s.large, offset: block * PieceSize}
		p.length = int(min(PieceSize, s.bytes-p.offset))
		if _, err := l.manifest.ReadAt(p.digest[:], s.digests+block*int64(digestSize)); err != nil {
			return nil, l.damaged(err)
		}
		if p.file.isHole(p.digest) {
			p.content = zeros[:p.length]
		}
		return []part{p}, nil
	}
	d := decoderAt(l.manifest, s.at)
	files, parts := make([]entry, s.files), make([]part, 0, s.files)
	for len(parts) < s.files {
		e := &files[len(parts)]
		if !d.next(e) {
			return nil, l.damaged(d.err)
		}
		if e.size > 0 {
			parts = append(parts, part{file: e, length: int(e.size), digest: e.digest})
		}
	}
	return parts, nil
}

// firstName returns the path of the file to which e is a further hard link.
func (l *layout) firstName(e *entry) (string, error) {
	index := e.index - e.linkDistance
	var first entry
	for d := decoderAt(l.manifest, l.marks[index/markEvery]); d.index <= index; {
		if !d.next(&first) {
			return "", l.damaged(d.err)
		}
	}
	if first.typ != e.typ || first.size != e.size || first.digest != e.digest {
		return "", invalid("%.200q is a hard link to other content", e.path)
	}
	return first.path, nil
}

// each calls f for every entry, in order.
func (l *layout) each(ctx context.Context, f func(*entry) error) error {
	d := decoderAt(l.manifest, l.start)
	for e := new(entry); d.next(e); {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := f(e); err != nil {
			return err
		}
	}
	if d.err != nil {
		return l.damaged(d.err)
	}
	return nil
}
