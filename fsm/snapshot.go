package fsm

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// snapshotFormat is the version of the snapshot's lines; it grows only when an older program could misread them.
const snapshotFormat = 1

type snapshotHeader struct {
	Format int    `json:"format"`
	Index  uint64 `json:"index"`
}

// snapshotEnd closes a snapshot, so that one that was cut off is not taken for a whole one.
type snapshotEnd struct {
	Lines  int    `json:"lines"`
	SHA256 string `json:"sha256"` // of all lines before
}

func newRecord(table string) any {
	switch table {
	case tableMeta:
		return new(meta)
	case tableNodes:
		return new(Node)
	case tableAccess:
		return new(Access)
	case tableBatches:
		return new(Batch)
	case tableExperiments:
		return new(Experiment)
	case tableAttempts:
		return new(Attempt)
	case tableHolds:
		return new(hold)
	case tableCheckpoints:
		return new(Checkpoint)
	case tableKeys:
		return new(key)
	case tableProjects:
		return new(Project)
	case tableSecrets:
		return new(Secret)
	case tableAudit:
		return new(Audited)
	case tablePeople:
		return new(Person)
	case tableLimits:
		return new(Limit)
	case tableSubscriptions:
		return new(Subscription)
	case tableNotifications:
		return new(Notification)
	case tableUsage:
		return new(usageRow)
	case tableShares:
		return new(shareRow)
	case tableHistories:
		return new(history)
	case tableReservations:
		return new(Reservation)
	case tableReports:
		return new(Report)
	case tableSavedViews:
		return new(SavedView)
	}
	return nil
}

// Write writes the whole view as lines of JSON: a header, the records, and an end with count and checksum.
func (v View) Write(w io.Writer) error {
	out := bufio.NewWriter(w)
	sum := sha256.New()
	lines := 0
	put := func(line []byte) error {
		sum.Write(line)
		lines++
		if _, err := out.Write(line); err != nil {
			return fmt.Errorf("write snapshot: %w", err)
		}
		return nil
	}
	header, err := json.Marshal(snapshotHeader{Format: snapshotFormat, Index: v.index})
	must(err)
	if err := put(append(header, '\n')); err != nil {
		return err
	}
	if err := v.writeRecords(put); err != nil {
		return err
	}
	if _, err := out.Write(endLine(lines, sum.Sum(nil))); err != nil {
		return fmt.Errorf("write snapshot: %w", err)
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("write snapshot: %w", err)
	}
	return nil
}

// endLine is the last line of a snapshot of so many lines.
func endLine(lines int, sum []byte) []byte {
	line, err := json.Marshal(snapshotEnd{Lines: lines, SHA256: hex.EncodeToString(sum)})
	must(err)
	return append(line, '\n')
}

// What stands around a record in its line, {"table":"nodes","record":{…}}.
const (
	lineBegin  = `{"table":"`
	lineRecord = `","record":`
	lineEnd    = "}\n"
)

// writeRecords hands on one line for each record; a line is good until the next.
func (v View) writeRecords(put func(line []byte) error) error {
	var line []byte
	for table, r := range v.each {
		record, err := json.Marshal(r)
		if err != nil {
			return fmt.Errorf("write snapshot: %s: %w", table, err)
		}
		line = append(append(append(line[:0], lineBegin...), table...), lineRecord...)
		line = append(append(line, record...), lineEnd...)
		if err := put(line); err != nil {
			return err
		}
	}
	return nil
}

// Digest is the SHA-256 of all records; two replicas at the same log index have the same.
func (v View) Digest() [32]byte {
	sum := sha256.New()
	must(v.writeRecords(func(line []byte) error { _, err := sum.Write(line); return err }))
	return [32]byte(sum.Sum(nil))
}

// ErrDamagedSnapshot marks a snapshot that is cut off, changed, or from a program that this one cannot read.
var ErrDamagedSnapshot = errors.New("snapshot is damaged or from a newer version of cvlab")

// Restore replaces the whole state by a snapshot. Everything that can fail happens before anything is replaced.
func (s *State) Restore(r io.Reader) error {
	known, f, e := s.now.Load().tables, newTables(), new(edit)
	in := bufio.NewReader(r)
	sum := sha256.New()
	var index uint64
	d := derived{texts: texts{}, newest: map[uint64]Token{}}
	var line []byte
	for lines := 0; ; lines++ {
		var err error
		if line, err = readLine(in, line[:0]); err != nil {
			return fmt.Errorf("%w: line %d: %w", ErrDamagedSnapshot, lines+1, err)
		}
		if bytes.HasPrefix(line, []byte(`{"lines":`)) {
			// Compared as bytes: JSON would also read "Lines", which is one flipped bit away.
			if !bytes.Equal(line, endLine(lines, sum.Sum(nil))) {
				return fmt.Errorf("%w: checksum differs after %d lines", ErrDamagedSnapshot, lines)
			}
			break
		}
		sum.Write(line)
		if lines == 0 {
			if index, err = readHeader(line); err != nil {
				return err
			}
			continue
		}
		if err := readVersion(line); err != nil {
			return err
		}
		record, body, err := readRecord(line)
		if err != nil {
			return fmt.Errorf("%w: line %d: %w", ErrDamagedSnapshot, lines+1, err)
		}
		d.complete(record, index)
		f.put(e, known.same(record, body))
	}
	s.texts = d.texts
	s.show(index, *f)
	return nil
}

func readHeader(line []byte) (uint64, error) {
	var h snapshotHeader
	if err := decodeStrict(line, &h); err != nil {
		return 0, fmt.Errorf("%w: header: %w", ErrDamagedSnapshot, err)
	}
	if h.Format != snapshotFormat {
		return 0, fmt.Errorf("%w: format %d, this program reads %d", ErrDamagedSnapshot, h.Format, snapshotFormat)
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

// same gives the record that is known already, if it says the same as one that was read: a replica that was away for long is sent
// a snapshot of which it has nearly all, and would else have all of it twice.
func (f *tables) same(record any, body []byte) any {
	var known any
	switch r := record.(type) {
	case *Experiment:
		if k := f.experiments.get(r.ID); k != nil && k.ModifyIndex == r.ModifyIndex {
			known = k
		}
	case *Attempt:
		if k := f.attempts.get(r.Token); k != nil && k.Previous == r.Previous {
			known = k
		}
	}
	if known == nil {
		return record
	}
	if text, err := json.Marshal(known); err != nil || !bytes.Equal(text, body) {
		return record
	}
	return known
}

// readRecord gives the record of a line, and its text.
func readRecord(line []byte) (record any, body []byte, err error) {
	rest, begins := bytes.CutPrefix(line, []byte(lineBegin))
	table, rest, named := bytes.Cut(rest, []byte(lineRecord))
	body, ends := bytes.CutSuffix(rest, []byte(lineEnd))
	if !begins || !named || !ends {
		return nil, nil, errors.New("it is no record of a table")
	}
	record = newRecord(string(table))
	if record == nil {
		return nil, nil, fmt.Errorf("table %q is not known", table)
	}
	if err := decodeStrict(body, record); err != nil {
		return nil, nil, fmt.Errorf("record of %s: %w", table, err)
	}
	return record, body, nil
}
