package trees

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"hash"
	"io"
	"math"
	"strings"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// This file encodes and decodes manifests. DESIGN.md describes the format.

const (
	manifestMagic = "cvlab tree 1\n"
	modernMagic   = "cvlab tree 2\n" // adds modes, holes and hard links; not part of the ID
	digestSize    = len(store.Digest{})

	maxEntries  = 20_000_000
	maxFileSize = 4 << 40
	maxSelected = 10_000 // paths in Header.Include or Header.Exclude
)

type entryType byte

const (
	typeEnd entryType = iota
	typeDir
	typeFile
	typeExecutable
	typeLink
)

// entry is a directory, file or symbolic link in a manifest.
type entry struct {
	path   string
	typ    entryType
	mtime  int64 // in nanoseconds; zero for a link
	size   int64
	digest store.Digest // of the content or, for a large file, of blocks
	blocks []byte       // the digests of a large file's blocks
	target string

	// Like mtime, these are not part of the ID.
	index        int64  // in the manifest; set by the decoder
	mode         uint32 // permission bits
	holes        int64  // the bytes of a sparse file that take no room
	linkDistance int64  // for a further hard link, the number of entries since the file's first name
}

// format is what a manifest says about itself and its root directory.
type format struct {
	modern bool
	root   entry
}

// legacyFormat is format 1, as stored by earlier releases. It does not record the root, whose time
// is arbitrary, but the same on all machines.
var legacyFormat = format{root: entry{typ: typeDir, mode: 0o755, mtime: 1e18}}

func (e *entry) isFile() bool  { return e.typ == typeFile || e.typ == typeExecutable }
func (e *entry) isLarge() bool { return e.size > PieceSize }

func (e *entry) block(i int) store.Digest { return store.Digest(e.blocks[i*digestSize:]) }

// equal reports whether two entries differ only in what is not part of the ID.
func (e *entry) equal(o *entry) bool {
	return e.path == o.path && e.typ == o.typ && e.size == o.size && e.digest == o.digest && e.target == o.target
}

func blockCount(size int64) int { return int((size + PieceSize - 1) / PieceSize) }

// room returns the bytes that a file's content takes in a copy.
func (e *entry) room() int64 {
	if e.linkDistance > 0 {
		return 0
	}
	return e.size - e.holes
}

func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

func (h *Header) encode() []byte {
	b := []byte(manifestMagic)
	for _, s := range []string{h.Owner, string(h.Kind), h.Lineage} {
		b = appendString(b, s)
	}
	for _, paths := range [][]string{h.Include, h.Exclude} {
		b = binary.AppendUvarint(b, uint64(len(paths)))
		for _, path := range paths {
			b = appendString(b, path)
		}
	}
	return b
}

// encoder writes a manifest. It validates the entries and computes the ID, so a manifest from a
// peer is checked by encoding it again.
type encoder struct {
	out        *bufio.Writer
	id         streamHash
	coreDigest *streamHash // of the entries that are not disposable; nil while that is all of them
	about      description
	entries    int64
	last       entry
	buf        []byte
}

// description is what encoding a manifest finds out about its tree.
type description struct {
	Summary
	// coreDigest is equal for trees that differ only in disposable entries.
	coreDigest store.Digest
	format
	// unusual is set if an entry has another mode in a copy than in the manifest.
	unusual bool
	// linkless is set if the tree is known to have no link.
	linkless bool
}

// streamHash is a digest of many small writes.
type streamHash struct {
	*bufio.Writer
	state hash.Hash
}

func newStreamHash() streamHash { return continueHash(store.NewHash()) }

func continueHash(state hash.Hash) streamHash {
	return streamHash{bufio.NewWriterSize(state, 64<<10), state}
}

func (h streamHash) add(b []byte) { _, _ = h.Write(b) } // a hash never fails

func (h streamHash) digest() store.Digest {
	_ = h.Flush()
	return store.Digest(h.state.Sum(nil))
}

func newEncoder(w io.Writer, h Header, f format) *encoder {
	enc := &encoder{out: bufio.NewWriterSize(w, 256<<10), id: newStreamHash()}
	enc.about.Header = h
	enc.about.format = f
	enc.about.linkless = true
	head := h.encode()
	enc.id.add(head)
	if f.modern {
		copy(head, modernMagic)
		head = binary.AppendUvarint(binary.AppendVarint(head, f.root.mtime), uint64(f.root.mode))
	}
	_, _ = enc.out.Write(head) // the error is sticky
	return enc
}

// check accepts only entries that can be created in order without leaving the root.
func (enc *encoder) check(e *entry) error {
	dir, _ := split(e.path)
	switch {
	case enc.entries == maxEntries:
		return &Error{Err: ErrTooLarge, Cause: errors.New("it has more than 20 million entries; split it")}
	case !validPath(e.path):
		return invalid("%.200q is not a clean relative path", e.path)
	case comparePaths(enc.last.path, e.path) >= 0:
		return invalid("%.200q is out of order", e.path)
	case dir != "" && (!within(enc.last.path, dir) || (enc.last.path == dir && enc.last.typ != typeDir)):
		// By induction, every proper ancestor of the last path is a directory entry.
		return invalid("the parent of %.200q is not a directory", e.path)
	case e.isFile() && (e.mode&0o111 != 0) != (e.typ == typeExecutable):
		return invalid("the mode of %.200q does not match its type", e.path)
	case e.typ == typeLink && (e.target == "" || strings.IndexByte(e.target, 0) >= 0):
		return invalid("the link %.200q has no valid target", e.path)
	}
	return nil
}

func (enc *encoder) add(e *entry) error {
	if err := enc.check(e); err != nil {
		return err
	}
	shared := commonPrefix(enc.last.path, e.path)
	b := binary.AppendUvarint(append(enc.buf[:0], byte(e.typ)), uint64(shared))
	b = appendString(b, e.path[shared:])
	if e.typ == typeLink {
		b = appendString(b, e.target)
		enc.about.linkless = false
	} else {
		b = binary.AppendVarint(b, e.mtime)
		if enc.about.modern {
			b = binary.AppendUvarint(b, uint64(e.mode))
			enc.about.unusual = enc.about.unusual || e.mode != e.copyMode()
		}
	}
	if e.isFile() {
		b = binary.AppendUvarint(b, uint64(e.size))
		if enc.about.modern {
			b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(e.holes)), uint64(e.linkDistance))
		}
		if e.isLarge() {
			b = append(b, e.blocks...)
		} else if e.size > 0 {
			b = append(b, e.digest[:]...)
		}
		enc.about.Files++
		enc.about.Bytes += e.size
	}
	if _, err := enc.out.Write(b); err != nil {
		return writeError("manifest", err)
	}

	b = appendString(appendString(append(b[:0], byte(e.typ)), e.path), e.target)
	b = append(binary.AppendUvarint(b, uint64(e.size)), e.digest[:]...)
	if disposable := enc.about.isDisposable(e); disposable && enc.coreDigest == nil {
		_ = enc.id.Flush()
		enc.coreDigest = new(continueHash(store.CloneHash(enc.id.state)))
	} else if !disposable && enc.coreDigest != nil {
		enc.coreDigest.add(b)
	}
	enc.id.add(b)
	enc.buf = b
	enc.last = *e
	enc.entries++
	return nil
}

func (enc *encoder) finish() (description, error) {
	enc.about.ID = enc.id.digest()
	enc.about.coreDigest = cmp.Or(enc.coreDigest, &enc.id).digest()
	_ = enc.out.WriteByte(byte(typeEnd)) // the error is sticky
	return enc.about, writeError("manifest", enc.out.Flush())
}

// position is a place between two entries of a manifest, from which decoding can continue.
type position struct {
	offset int64
	index  int64  // of the next entry
	last   string // the path of the previous entry
	modern bool   // see format
}

// decoder reads a manifest. It limits lengths, and leaves other checks to the encoder.
type decoder struct {
	position
	root entry
	in   *bufio.Reader
	err  error
	done bool
	buf  []byte
}

// newDecoder reads the header of a manifest.
func newDecoder(r io.Reader) (*decoder, Header, error) {
	d := &decoder{in: bufio.NewReaderSize(r, 64<<10), root: legacyFormat.root}
	magic := string(d.bytes(len(manifestMagic)))
	d.modern = magic == modernMagic
	if !d.modern && magic != manifestMagic {
		d.fail(invalid("not a manifest, or one of a newer version of cvlab"))
	}
	h := Header{Owner: d.string(), Kind: Kind(d.string()), Lineage: d.string()}
	for _, paths := range []*[]string{&h.Include, &h.Exclude} {
		for range d.number(maxSelected) {
			*paths = append(*paths, d.string())
		}
	}
	if d.modern {
		d.attributes(&d.root)
	}
	if d.err != nil {
		return nil, h, d.err
	}
	return d, h, h.validate()
}

// decoderAt continues to decode a manifest at a position.
func decoderAt(r io.ReaderAt, at position) *decoder {
	return &decoder{position: at, in: bufio.NewReaderSize(io.NewSectionReader(r, at.offset, math.MaxInt64-at.offset), 32<<10)}
}

func (d *decoder) fail(err error) {
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if d.err == nil {
		d.err = err
	}
}

func (d *decoder) byte() byte {
	if d.err != nil {
		return 0
	}
	b, err := d.in.ReadByte()
	if err != nil {
		d.fail(err)
	}
	d.offset++
	return b
}

func (d *decoder) number(limit uint64) uint64 {
	var n uint64
	for shift := 0; shift < 64; shift += 7 {
		b := d.byte()
		n |= uint64(b&0x7f) << shift
		if n > limit {
			break
		}
		if b < 0x80 {
			return n
		}
	}
	d.fail(invalid("a number in the manifest is out of range"))
	return 0
}

// bytes returns the next n bytes, which are valid until the next call.
func (d *decoder) bytes(n int) []byte {
	if n > cap(d.buf) {
		d.buf = make([]byte, n)
	}
	if d.err == nil {
		if _, err := io.ReadFull(d.in, d.buf[:n]); err != nil {
			d.fail(err)
		}
	}
	d.offset += int64(n)
	return d.buf[:n]
}

func (d *decoder) string() string { return string(d.bytes(int(d.number(maxPath)))) }

// attributes decodes the time and mode of a file or directory.
func (d *decoder) attributes(e *entry) {
	zigzag := d.number(math.MaxUint64)
	e.mtime = int64(zigzag>>1) ^ -int64(zigzag&1)
	e.mode = legacyMode(e.typ)
	if d.modern {
		e.mode = uint32(d.number(0o777))
	}
}

// next decodes an entry. It returns false at the end, or after an error, which is then in d.err.
func (d *decoder) next(e *entry) bool {
	if d.done {
		return false
	}
	*e = entry{typ: entryType(d.byte()), index: d.index}
	if e.typ > typeLink {
		d.fail(invalid("unknown type of entry %d", e.typ))
	}
	d.done = e.typ == typeEnd || d.err != nil
	if d.done {
		return false
	}
	shared := d.number(uint64(len(d.last)))
	e.path = d.last[:shared] + string(d.bytes(int(d.number(maxPath))))
	if e.typ == typeLink {
		e.target = d.string()
	} else {
		d.attributes(e)
	}
	if e.isFile() {
		e.size = int64(d.number(maxFileSize))
		if d.modern {
			e.holes, e.linkDistance = int64(d.number(uint64(e.size))), int64(d.number(uint64(d.index)))
		}
	}
	if e.isLarge() {
		e.blocks = bytes.Clone(d.bytes(blockCount(e.size) * digestSize))
		e.digest = store.Sum(e.blocks)
		if !d.modern {
			zero := zeroBlock()
			e.holes = int64(bytes.Count(e.blocks, zero[:])) * PieceSize
		}
	} else if e.size > 0 {
		e.digest = store.Digest(d.bytes(digestSize))
	}
	d.last = e.path
	d.index++
	return d.err == nil
}

// copyManifest validates the manifest in r and writes it to w.
func copyManifest(w io.Writer, r io.Reader) (description, error) {
	d, h, err := newDecoder(r)
	if err != nil {
		return description{}, err
	}
	enc := newEncoder(w, h, format{d.modern, d.root})
	for e := new(entry); d.next(e); {
		if err := enc.add(e); err != nil {
			return description{}, err
		}
	}
	if d.err != nil {
		return description{}, d.err
	}
	if _, err := d.in.ReadByte(); err == nil {
		return description{}, invalid("data follows the manifest")
	} else if !errors.Is(err, io.EOF) {
		return description{}, err
	}
	return enc.finish()
}
