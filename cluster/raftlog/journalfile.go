package raftlog

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/node/atomicfile"
)

// The journal file has its full size from the start, so that a sync writes no metadata. It begins with an empty record, and each
// write adds one:
//
//	marker (8 bytes) | size of the body (4) | CRC-32C of the body (4) | body: the entries, in MessagePack
//
// The marker is random and stays on this machine, so nothing that a user submits can look like a record.
const (
	journalName  = "journal"
	journalSize  = 512 << 10
	markerSize   = 8
	recordHeader = markerSize + 4 + 4
)

// journalFile is an open journal.
type journalFile struct {
	file   *os.File
	marker []byte
	end    int // where the next record goes
	format codec.MsgpackHandle
}

func createJournal(dir string) (*journalFile, error) {
	j := &journalFile{marker: make([]byte, markerSize), end: recordHeader}
	_, _ = rand.Read(j.marker) // it never fails
	content := make([]byte, journalSize)
	copy(content, j.marker)
	binary.BigEndian.PutUint32(content[markerSize+4:], recordSum(j.marker))
	path := filepath.Join(dir, journalName)
	err := atomicfile.Write(path, content, 0o600)
	if err == nil {
		j.file, err = os.OpenFile(path, os.O_WRONLY, 0)
	}
	return j, err
}

// removeJournal removes the journal of a raft directory, durably.
func removeJournal(dir string) error {
	err := os.Remove(filepath.Join(dir, journalName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, atomicfile.SyncDir(dir))
}

func recordSum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// add makes entries durable with one sync, if they fit. After an error it may be called again.
func (j *journalFile) add(entries []*raft.Log) (fits bool, err error) {
	var body []byte
	if err := codec.NewEncoderBytes(&body, &j.format).Encode(entries); err != nil {
		return false, fmt.Errorf("encode entries: %w", err)
	}
	if j.end+recordHeader+len(body) > journalSize {
		return false, nil
	}
	record := append(make([]byte, 0, recordHeader+len(body)), j.marker...)
	record = binary.BigEndian.AppendUint32(record, uint32(len(body)))
	record = binary.BigEndian.AppendUint32(record, recordSum(body))
	if _, err := j.file.WriteAt(append(record, body...), int64(j.end)); err != nil {
		return false, err
	}
	if err := syncData(j.file); err != nil {
		return false, err
	}
	j.end += recordHeader + len(body)
	return true, nil
}

// rewind lets the next records overwrite the earlier ones. Call it when raft.db has their entries.
func (j *journalFile) rewind() { j.end = recordHeader }

// readJournal gives the entries of a raft directory's journal that come after the index last. With a DamageError it still gives those that are whole.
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

// parseJournal looks at the whole file, and not only up to the first bad record. A record is synced before the next one is written, so
// a power cut can only tear the newest. A missing entry before a whole one is therefore damage.
func parseJournal(content []byte, last uint64) (entries []*raft.Log, err error) {
	if len(content) < recordHeader {
		return nil, fmt.Errorf("it has only %d bytes", len(content))
	}
	marker := content[:markerSize]
	switch {
	case len(content) != journalSize:
		err = fmt.Errorf("it has %d bytes instead of %d", len(content), journalSize)
	case binary.BigEndian.Uint32(content[markerSize+4:]) != recordSum(marker):
		err = errors.New("the checksum of its header is wrong")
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
			entries, next = append(entries, e), e.Index+1
		}
	}
	return entries, err
}

// parseRecord gives the entries of the record that follows a marker, or none if it is not whole.
func parseRecord(b []byte, format *codec.MsgpackHandle) (entries []*raft.Log) {
	if len(b) < recordHeader-markerSize {
		return nil
	}
	size, sum, body := binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:]), b[recordHeader-markerSize:]
	if uint64(size) > uint64(len(body)) || recordSum(body[:size]) != sum || codec.NewDecoderBytes(body[:size], format).Decode(&entries) != nil {
		return nil
	}
	return entries
}
