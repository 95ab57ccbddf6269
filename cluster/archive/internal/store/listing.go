package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"
	"time"
)

// Content names the bytes of a file: one chunk, or a list of chunks that is stored as a chunk itself.
type Content struct {
	Digest Digest
	Size   int64 // in bytes
	List   bool  // Digest is that of a list
}

// Entry is one file of a listing.
type Entry struct {
	Path     string      // with slashes, below the root
	Mode     fs.FileMode // permission bits
	Link     string      // where a symbolic link points; it has no content
	Modified time.Time   // to the nanosecond; zero in trees, whose digest says what is in them and not when
	// Stamp changes with every write to the file where it was made; 0 in trees.
	Stamp   uint64
	Content Content
	// Dropped says that this machine does not retain the content in its store.
	Dropped bool
}

// Limits of a listing.
const (
	MaxEntries = 200_000
	MaxPath    = 4096
	// MaxList is the size of the longest list of chunks in bytes, good for a file of about 100 GB.
	MaxList = 32 << 20
	// MaxListing is the size of an encoded listing in bytes.
	MaxListing = 64 << 20

	listingMagic = "cvlabls1"
	flagList     = 1
	flagDropped  = 2
)

// EncodeListing gives the bytes of a listing, the same for the same entries. Entries are sorted by path.
func EncodeListing(entries []Entry) ([]byte, error) {
	if err := checkEntries(entries); err != nil {
		return nil, fmt.Errorf("list files: %w", err)
	}
	out := []byte(listingMagic)
	out = binary.AppendUvarint(out, uint64(len(entries)))
	for _, e := range entries {
		out = appendText(out, e.Path)
		out = binary.AppendUvarint(out, uint64(e.Mode.Perm()))
		out = appendText(out, e.Link)
		nano := int64(0)
		if !e.Modified.IsZero() {
			nano = e.Modified.UnixNano()
		}
		out = binary.AppendVarint(out, nano)
		out = binary.AppendUvarint(out, e.Stamp)
		out = binary.AppendUvarint(out, uint64(e.Content.Size))
		flags := byte(0)
		if e.Content.List {
			flags |= flagList
		}
		if e.Dropped {
			flags |= flagDropped
		}
		out = append(out, flags)
		out = append(out, e.Content.Digest[:]...)
	}
	if len(out) > MaxListing {
		return nil, fmt.Errorf("list files: %d bytes, the limit is %d", len(out), MaxListing)
	}
	return out, nil
}

func appendText(out []byte, text string) []byte {
	return append(binary.AppendUvarint(out, uint64(len(text))), text...)
}

// reader takes encoded values off a slice; the first error stays.
type reader struct {
	data []byte
	err  error
}

func (r *reader) fail() {
	r.data, r.err = nil, ErrDamaged
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.data)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.data = r.data[n:]
	return v
}

func (r *reader) varint() int64 {
	v, n := binary.Varint(r.data)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.data = r.data[n:]
	return v
}

func (r *reader) bytes(n uint64) []byte {
	if n > uint64(len(r.data)) {
		r.fail()
		return nil
	}
	p := r.data[:n]
	r.data = r.data[n:]
	return p
}

func (r *reader) text() string { return string(r.bytes(r.uvarint())) }

func (r *reader) digest() (d Digest) {
	copy(d[:], r.bytes(uint64(len(d))))
	return d
}

// DecodeListing reads what EncodeListing wrote. It believes nothing: paths stay below the root, numbers within their limits. Errors wrap ErrDamaged.
func DecodeListing(data []byte) ([]Entry, error) {
	r := &reader{data: data}
	if string(r.bytes(uint64(len(listingMagic)))) != listingMagic {
		return nil, fmt.Errorf("read a list of files: %w", ErrDamaged)
	}
	n := r.uvarint()
	const leastEntry = 39
	if n > MaxEntries || n*leastEntry > uint64(len(r.data)) {
		return nil, fmt.Errorf("read a list of files: %w: %d entries", ErrDamaged, n)
	}
	entries := make([]Entry, 0, n)
	for range n {
		var e Entry
		e.Path = r.text()
		mode := r.uvarint()
		e.Mode = fs.FileMode(mode).Perm()
		e.Link = r.text()
		if nano := r.varint(); nano != 0 {
			e.Modified = time.Unix(0, nano).UTC()
		}
		e.Stamp = r.uvarint()
		size := r.uvarint()
		e.Content.Size = int64(min(size, math.MaxInt64))
		flags := r.bytes(1)
		e.Content.Digest = r.digest()
		if r.err == nil {
			e.Content.List, e.Dropped = flags[0]&flagList != 0, flags[0]&flagDropped != 0
		}
		if r.err != nil || mode != uint64(e.Mode) || size > math.MaxInt64 || flags[0] > flagList|flagDropped {
			return nil, fmt.Errorf("read a list of files: %w", ErrDamaged)
		}
		entries = append(entries, e)
	}
	if len(r.data) > 0 {
		return nil, fmt.Errorf("read a list of files: %w: unexpected trailing data", ErrDamaged)
	}
	if err := checkEntries(entries); err != nil {
		return nil, fmt.Errorf("read a list of files: %w: %w", ErrDamaged, err)
	}
	return entries, nil
}

func checkEntries(entries []Entry) error {
	if len(entries) > MaxEntries {
		return fmt.Errorf("%d files, the limit is %d", len(entries), MaxEntries)
	}
	last := ""
	for i, e := range entries {
		if dir := path.Dir(e.Path); dir != last {
			if last = dir; throughFile(entries, dir) {
				return fmt.Errorf("the parent of %.200q is a file", e.Path)
			}
		}
		switch {
		case !ValidPath(e.Path):
			return fmt.Errorf("%.200q is not a valid relative path", e.Path)
		case i > 0 && entries[i-1].Path >= e.Path:
			return fmt.Errorf("%.200q is out of order", e.Path)
		case len(e.Link) > MaxPath || e.Link != "" && e.Content != (Content{}):
			return fmt.Errorf("%.200q is not a valid link", e.Path)
		case e.Content.Size < 0:
			return errors.New("negative size")
		}
	}
	return nil
}

// throughFile says whether a directory, or one above it, is an entry itself.
func throughFile(entries []Entry, dir string) bool {
	for ; dir != "." && dir != "/"; dir = path.Dir(dir) {
		if _, is := slices.BinarySearchFunc(entries, dir, func(e Entry, dir string) int { return strings.Compare(e.Path, dir) }); is {
			return true
		}
	}
	return false
}

// ValidPath says whether a path names something below a directory, in the one way it can be written. A backslash is a letter like others, but
// must not lead anywhere where it is none.
func ValidPath(path string) bool {
	return fs.ValidPath(strings.ReplaceAll(path, `\`, "/")) && path != "." && len(path) <= MaxPath && !strings.ContainsRune(path, 0)
}

// Part is one chunk of a list.
type Part struct {
	Digest Digest
	Size   int // in bytes
}

// Digests gives those of some chunks.
func Digests(parts []Part) []Digest {
	digests := make([]Digest, len(parts))
	for i, p := range parts {
		digests[i] = p.Digest
	}
	return digests
}

const partSize = 36

func encodeParts(parts []Part) []byte {
	out := make([]byte, 0, len(parts)*partSize)
	for _, p := range parts {
		out = append(out, p.Digest[:]...)
		out = binary.LittleEndian.AppendUint32(out, uint32(p.Size))
	}
	return out
}

// DecodeParts reads the list of the chunks of a file. Errors wrap ErrDamaged.
func DecodeParts(data []byte, size int64) ([]Part, error) {
	if len(data)%partSize != 0 {
		return nil, fmt.Errorf("read a list of chunks: %w", ErrDamaged)
	}
	parts := make([]Part, len(data)/partSize)
	for i := range parts {
		line := data[i*partSize:]
		copy(parts[i].Digest[:], line)
		n := binary.LittleEndian.Uint32(line[32:])
		if n == 0 || n > MaxChunk || int64(n) > size {
			return nil, fmt.Errorf("read a list of chunks: %w", ErrDamaged)
		}
		parts[i].Size = int(n)
		size -= int64(n)
	}
	if size != 0 {
		return nil, fmt.Errorf("read a list of chunks: %w: %d bytes are missing", ErrDamaged, size)
	}
	return parts, nil
}
