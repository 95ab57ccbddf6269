package fsm

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"

	"github.com/deveronica/cvlab/fsm/lib/strictjson"
)

// ErrDamagedSnapshot indicates a snapshot that is truncated, corrupted, or written by an
// incompatible version.
var ErrDamagedSnapshot = errors.New("snapshot is damaged or from a newer version of cvlab")

// Restore replaces the entire state with a snapshot. If it fails, the state is unchanged.
func (s *State) Restore(r io.Reader) error {
	return s.RestoreWith(r, func(tasks []func()) {
		for _, do := range tasks {
			do()
		}
	})
}

// RestoreWith is a parallel Restore. runAll must call each task once, in any order or concurrently,
// and wait for all of them.
func (s *State) RestoreWith(r io.Reader, runAll func(tasks []func())) error {
	in := &snapshotReader{in: bufio.NewReaderSize(r, 64<<10), sum: sha256.New()}
	index, err := in.header()
	if err != nil {
		return err
	}
	f := newTables()
	e := new(edit)
	d := derived{texts: texts{}, newest: map[uint64]Token{}}
	// Each round reads one block, decodes the previous block, and stores the block before that in
	// the tables.
	reading := &block{}
	decoding := &block{}
	storing := &block{}
	for !in.ended || len(decoding.lines)+len(storing.lines) > 0 {
		tasks := []func(){
			func() {
				for i, line := range storing.lines {
					d.complete(line.record, index)
					f.put(e, line.record)
					storing.lines[i].record = nil
				}
			},
			func() { err = in.fill(reading) },
		}
		for part := range slices.Chunk(decoding.lines, linesOfTask) {
			tasks = append(tasks, func() { decodeLines(part) })
		}
		runAll(tasks)
		if err := cmp.Or(decoding.failure(), err); err != nil {
			return err
		}
		reading, decoding, storing = storing, reading, decoding
	}
	s.texts = d.texts
	s.show(index, *f)
	return nil
}

const (
	blockSize   = 1 << 20 // bytes, plus the rest of the last line
	linesOfTask = 64
)

// block is a group of consecutive snapshot lines.
type block struct {
	text  []byte
	lines []snapshotLine
}

type snapshotLine struct {
	number int
	text   []byte
	record any
	err    error
}

func decodeLines(lines []snapshotLine) {
	for i := range lines {
		l := &lines[i]
		l.err = readVersion(l.text)
		if l.err != nil {
			return
		}
		l.record, l.err = readRecord(l.text)
		if l.err != nil {
			l.err = fmt.Errorf("%w: line %d: %w", ErrDamagedSnapshot, l.number, l.err)
		}
	}
}

func (b *block) failure() error {
	for i := range b.lines {
		if err := b.lines[i].err; err != nil {
			return err
		}
	}
	return nil
}

// snapshotReader reads lines and verifies their checksum.
type snapshotReader struct {
	in    *bufio.Reader
	sum   hash.Hash
	lines int
	ended bool
	// err is returned only after the preceding lines, which may yield a better error, namely that
	// the snapshot is from a newer version.
	err error
}

func (r *snapshotReader) header() (uint64, error) {
	line, err := readLine(r.in, nil)
	if err != nil {
		return 0, fmt.Errorf("%w: line 1: %w", ErrDamagedSnapshot, err)
	}
	r.sum.Write(line)
	r.lines++
	return readHeader(line)
}

// fill replaces a block's lines with the next ones.
func (r *snapshotReader) fill(b *block) error {
	b.text = b.text[:0]
	b.lines = b.lines[:0]
	if r.err != nil {
		return r.err
	}
	for !r.ended && r.err == nil && len(b.text) < blockSize {
		start := len(b.text)
		var err error
		b.text, err = readLine(r.in, b.text)
		switch line := b.text[start:]; {
		case err != nil:
			r.err = fmt.Errorf("%w: line %d: %w", ErrDamagedSnapshot, r.lines+1, err)
		case !bytes.HasPrefix(line, []byte(`{"lines":`)):
			r.sum.Write(line)
			r.lines++
			b.lines = append(b.lines, snapshotLine{number: r.lines, text: line})
		case bytes.Equal(line, endLine(r.lines, r.sum.Sum(nil))):
			// Compare bytes: JSON would also accept "Lines", one flipped bit away.
			r.ended = true
		default:
			r.err = fmt.Errorf("%w: checksum mismatch after %d lines", ErrDamagedSnapshot, r.lines)
		}
	}
	return nil
}

func readHeader(line []byte) (uint64, error) {
	var h snapshotHeader
	if err := strictjson.Unmarshal(line, &h); err != nil {
		return 0, fmt.Errorf("%w: header: %w", ErrDamagedSnapshot, err)
	}
	if h.Format != snapshotFormat {
		return 0, fmt.Errorf("%w: unsupported format %d, want %d", ErrDamagedSnapshot, h.Format, snapshotFormat)
	}
	return h.Index, nil
}

// readVersion rejects a snapshot whose state version this binary does not support. The version is
// in the first record, which is parsed leniently here because a newer version may add fields.
func readVersion(line []byte) error {
	if !bytes.HasPrefix(line, []byte(lineBegin+tableMeta+`"`)) {
		return nil
	}
	var m struct {
		Record struct {
			Version int `json:"version"`
		} `json:"record"`
	}
	if err := json.Unmarshal(line, &m); err != nil {
		return nil // decoding the record reports the error
	}
	return checkSupported(m.Record.Version)
}

// readLine appends the next line to b, including its newline.
func readLine(in *bufio.Reader, b []byte) ([]byte, error) {
	for {
		piece, err := in.ReadSlice('\n')
		b = append(b, piece...)
		if !errors.Is(err, bufio.ErrBufferFull) {
			return b, err
		}
	}
}

// readRecord decodes the record in a line.
func readRecord(line []byte) (any, error) {
	rest, begins := bytes.CutPrefix(line, []byte(lineBegin))
	table, rest, named := bytes.Cut(rest, []byte(lineRecord))
	body, ends := bytes.CutSuffix(rest, []byte(lineEnd))
	if !begins || !named || !ends {
		return nil, errors.New("not a table record")
	}
	record := newRecord(string(table))
	if record == nil {
		return nil, fmt.Errorf("unknown table %q", table)
	}
	if err := strictjson.Unmarshal(body, record); err != nil {
		return nil, fmt.Errorf("record of %s: %w", table, err)
	}
	return record, nil
}
