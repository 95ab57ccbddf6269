// Package outlog defines the format of an output file whose middle was dropped, and of the file
// that records when the output was written.
//
// A job appends to its output file directly, so the only safe way to free space is to punch a hole.
// The supervisor does that, and writes a note in front of the hole. Readers see the file without
// the hole: its start, the note and its end.
package outlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// Block is the size of the note, including its padding, and the alignment of the hole.
const Block = 4096

// heads are the offsets at which a note may be, in descending order.
var heads = [...]int64{16 << 20, 1 << 20, 64 << 10}

// Head returns how many bytes to keep at the start of an output: at most limit, if possible.
func Head(limit int64) int64 {
	for _, head := range heads {
		if head <= limit {
			return head
		}
	}
	return heads[len(heads)-1]
}

const (
	notePrefix = "\n[cvlab: "
	noteOffset = " bytes of output were dropped here, up to offset "
)

// Note returns the block to write at offset head before the file is punched up to offset to.
func Note(head, to int64) []byte {
	note := make([]byte, Block)
	copy(note, fmt.Sprintf("%sto save disk space, %d%s%d]\n", notePrefix, to-head, noteOffset, to))
	return note
}

// Gap locates the dropped part of an output. The zero Gap means that nothing was dropped.
type Gap struct {
	At     int64 // offset of the note in the visible output
	Resume int64 // offset after the note in the visible output
	To     int64 // offset in the file of the byte that is visible at Resume
}

// Moved returns the offset at which a reader continues that had read up to offset while the gap was
// old. That is the note if the reader's next byte has been dropped since.
func (g Gap) Moved(old Gap, offset int64) int64 {
	if offset <= g.At {
		return offset
	}
	if offset >= old.Resume {
		offset += old.To - old.Resume
	}
	if offset < g.To {
		return g.At
	}
	return offset - g.To + g.Resume
}

// ErrDropped is returned for a read of bytes that were dropped after the View was created.
var ErrDropped = errors.New("the output was truncated while it was read")

// View is an output file without its hole.
type View struct {
	Gap  Gap
	Size int64 // of the visible output

	file io.ReaderAt
	note note
}

// note is a parsed Note.
type note struct {
	head, to int64
	text     string
}

// Open returns the view of an output file of the given size.
func Open(file io.ReaderAt, size int64) *View {
	v := &View{Size: size, file: file, note: findNote(file, size)}
	if v.note.to == 0 {
		return v
	}
	// Hide the partial lines on both sides: masking would not recognize half of a secret.
	at := v.note.head
	to := min(v.note.to, size)
	block := make([]byte, Block)
	n, _ := file.ReadAt(block, at-Block) // a read error recurs in ReadAt
	if i := bytes.LastIndexAny(block[:n], "\r\n"); i >= 0 {
		at -= int64(Block - i)
	}
	n, _ = file.ReadAt(block[:min(Block, size-to)], to)
	to += int64(bytes.IndexAny(block[:n], "\r\n") + 1)
	v.Gap = Gap{At: at, Resume: at + int64(len(v.note.text)), To: to}
	v.Size = v.Gap.Resume + size - to
	return v
}

// findNote returns the note in a file, or zero.
func findNote(file io.ReaderAt, size int64) note {
	buf := make([]byte, 256)
	for _, head := range heads {
		if size < head+Block {
			continue
		}
		n, _ := file.ReadAt(buf, head) // a read error recurs in ReadAt
		text, _, padded := bytes.Cut(buf[:n], []byte{0})
		_, offset, found := bytes.Cut(text, []byte(noteOffset))
		if !padded || !found || !bytes.HasPrefix(text, []byte(notePrefix)) {
			continue
		}
		var to int64
		if _, err := fmt.Sscanf(string(offset), "%d]\n", &to); err == nil && to >= head+Block {
			return note{head, to, string(text)}
		}
	}
	return note{}
}

// ReadAt implements io.ReaderAt.
func (v *View) ReadAt(p []byte, offset int64) (int, error) {
	var n int
	var err error
	for n < len(p) && err == nil {
		var read int
		switch at, rest := offset+int64(n), p[n:]; {
		case at >= v.Size:
			err = io.EOF
		case at < v.Gap.At:
			read, err = v.file.ReadAt(rest[:min(int64(len(rest)), v.Gap.At-at)], at)
		case at < v.Gap.Resume:
			read = copy(rest, v.note.text[at-v.Gap.At:])
		default:
			read, err = v.file.ReadAt(rest[:min(int64(len(rest)), v.Size-at)], at-v.Gap.Resume+v.Gap.To)
		}
		n += read
	}
	// A hole reads as zeros, but so do zeros that the job has printed.
	if bytes.IndexByte(p[:n], 0) >= 0 && findNote(v.file, v.Size-v.Gap.Resume+v.Gap.To) != v.note {
		return 0, ErrDropped
	}
	return n, err
}
