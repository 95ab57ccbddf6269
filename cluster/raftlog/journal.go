package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

// Release e41a3922 wrote new entries to a journal and moved them to raft.db later, so after an
// unclean shutdown of that release the journal holds acknowledged entries. This version only reads
// the journal.
//
// The file has a fixed size. It starts with an empty record, followed by one record per write:
//
//	marker (8 random bytes) | size of the body (4) | CRC-32C of the body (4) | body
//
// The body is a list of entries in MessagePack.
const (
	journalName  = "journal"
	journalSize  = 512 << 10
	markerSize   = 8
	recordHeader = markerSize + 4 + 4
)

// migrateJournal appends the journal's entries to db and removes the journal. It is idempotent. The
// caller syncs the directory.
func migrateJournal(db Store, dir string) error {
	last, err := db.LastIndex()
	if err != nil {
		return err
	}
	entries, err := readJournal(dir, last)
	if err == nil && len(entries) > 0 {
		err = db.StoreLogs(entries)
	}
	if err != nil {
		return err
	}
	err = os.Remove(filepath.Join(dir, journalName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func recordSum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// readJournal returns the journal's entries after index last. It returns the intact ones even with
// a DamageError.
func readJournal(dir string, last uint64) ([]*raft.Log, error) {
	path := filepath.Join(dir, journalName)
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var entries []*raft.Log
	if err == nil {
		entries, err = parseJournal(content, last)
	}
	if err != nil {
		return entries, Damage(path, "", err)
	}
	return entries, nil
}

// parseJournal scans the whole file instead of stopping at the first bad record. Each record was
// synced before the next, so a power cut can tear only the newest, and a gap means damage.
func parseJournal(content []byte, last uint64) (entries []*raft.Log, err error) {
	if len(content) < recordHeader {
		return nil, fmt.Errorf("it has only %d bytes", len(content))
	}
	marker := content[:markerSize]
	switch {
	case len(content) != journalSize:
		err = fmt.Errorf("it has %d bytes instead of %d", len(content), journalSize)
	case binary.BigEndian.Uint32(content[markerSize+4:]) != recordSum(marker):
		err = errors.New("header checksum mismatch")
	}
	var format codec.MsgpackHandle
	next := last + 1
	for record := range bytes.SplitSeq(content[recordHeader:], marker) {
		for _, e := range parseRecord(record, &format) {
			if e == nil || e.Index <= last {
				continue
			}
			if e.Index != next && err == nil {
				err = fmt.Errorf("entry %d is missing", next)
			}
			entries = append(entries, e)
			next = e.Index + 1
		}
	}
	return entries, err
}

// parseRecord returns the entries of the record that follows a marker, or none if it is torn.
func parseRecord(b []byte, format *codec.MsgpackHandle) (entries []*raft.Log) {
	if len(b) < recordHeader-markerSize {
		return nil
	}
	size := binary.BigEndian.Uint32(b)
	sum := binary.BigEndian.Uint32(b[4:])
	body := b[recordHeader-markerSize:]
	if uint64(size) > uint64(len(body)) || recordSum(body[:size]) != sum || codec.NewDecoderBytes(body[:size], format).Decode(&entries) != nil {
		return nil
	}
	return entries
}
