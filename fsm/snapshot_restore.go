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

	"github.com/deveronica/cvlab/fsm/strictjson"
)

// ErrDamagedSnapshot marks a snapshot that is cut off, changed, or from a program that this one cannot read.
var ErrDamagedSnapshot = errors.New("snapshot is damaged or from a newer version of cvlab")

// Restore replaces the whole state by a snapshot. Everything that can fail happens before anything is replaced.
func (s *State) Restore(r io.Reader) error {
	return s.RestoreWith(r, func(tasks []func()) {
		for _, do := range tasks {
			do()
		}
	})
}

// RestoreWith is Restore on several cores. runAll calls each of its tasks once, in any order or at the same time, and waits for all.
func (s *State) RestoreWith(r io.Reader, runAll func(tasks []func())) error {
	in := &snapshotReader{in: bufio.NewReaderSize(r, 64<<10), sum: sha256.New()}
	index, err := in.header()
	if err != nil {
		return err
	}
	f, e := newTables(), new(edit)
	d := derived{texts: texts{}, newest: map[uint64]Token{}}
	// In each round one block is read, the one before it is decoded, and the one before that is put into the tables.
	reading, decoding, storing := &block{}, &block{}, &block{}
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
	blockSize   = 1 << 20 // bytes, and the rest of the last line
	linesOfTask = 64
)

// block is some lines of a snapshot.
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
		if l.err = readVersion(l.text); l.err != nil {
			return
		}
		if l.record, l.err = readRecord(l.text); l.err != nil {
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

// snapshotReader reads lines and checks their sum.
type snapshotReader struct {
	in    *bufio.Reader
	sum   hash.Hash
	lines int
	ended bool
	// err is given only after the lines before it, which may say more: that the snapshot is from a newer version.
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

// fill replaces a block's lines by the next ones.
func (r *snapshotReader) fill(b *block) error {
	b.text, b.lines = b.text[:0], b.lines[:0]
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
		case bytes.Equal(line, endLine(r.lines, r.sum.Sum(nil))): // as bytes: JSON would also read "Lines", which is one flipped bit away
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

// readVersion refuses a snapshot of a state version that this program does not know. The record that says it is the first, and is
// read leniently here: that of a newer version may have fields that are not known.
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
		return nil // reading the record says what is wrong
	}
	return supported(m.Record.Version)
}

// readLine appends the next line to b, with its end.
func readLine(in *bufio.Reader, b []byte) ([]byte, error) {
	for {
		piece, err := in.ReadSlice('\n')
		b = append(b, piece...)
		if !errors.Is(err, bufio.ErrBufferFull) {
			return b, err
		}
	}
}

// readRecord gives the record of a line.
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
