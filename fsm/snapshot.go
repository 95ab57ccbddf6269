package fsm

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"iter"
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
	case tableTrees:
		return new(Tree)
	case tableDatasets:
		return new(Dataset)
	case tablePrograms:
		return new(ResumeRecord)
	case tableDeletedCode:
		return new(deletedCode)
	}
	return nil
}

// Write writes the whole view as lines of JSON: a header, the records, and an end with count and checksum.
func (v View) Write(w io.Writer) error { return v.write(w, v.each) }

func (v View) write(w io.Writer, records iter.Seq2[string, any]) error {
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
	if err := writeRecords(records, put); err != nil {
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
func writeRecords(records iter.Seq2[string, any], put func(line []byte) error) error {
	var line []byte
	for table, r := range records {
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
	must(writeRecords(v.each, func(line []byte) error { _, err := sum.Write(line); return err }))
	return [32]byte(sum.Sum(nil))
}
