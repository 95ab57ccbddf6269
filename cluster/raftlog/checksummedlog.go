package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	bolterrors "go.etcd.io/bbolt/errors"
)

// ChecksummedLog puts a checksum on everything it hands to a store below it, and checks it on everything that comes back: the
// store itself would read a flipped bit as a value. What is damaged is never given to raft. Raft panics on an entry that
// it cannot read, without a word to anybody; so a call that met damage tells the node and does not return.
type ChecksummedLog struct {
	Store
	path string
	from uint64         // the entries below were written before there were checksums
	mark *LastIndexFile // how far the log reaches
	// damaged is told once, of the first damage.
	damaged func(error)
	once    sync.Once
	dead    chan struct{} // closed at the first damage
	live    atomic.Bool   // raft runs; before that, whoever opens it gets the error
}

const (
	entrySumVersion = 1 // version of the checksum on an entry; the first byte of its Extensions
	entrySumSize    = 5 // of the checksum on an entry, in bytes: version, CRC-32C
	valueSumSize    = 4 // of the checksum on a value
	// checksummedFrom is the key of the first index that carries a checksum.
	checksummedFrom = "cvlabSealedFrom"
)

func newChecksummedLog(below Store, path string, mark *LastIndexFile, damaged func(error)) (*ChecksummedLog, error) {
	s := &ChecksummedLog{Store: below, path: path, mark: mark, damaged: damaged, dead: make(chan struct{})}
	return s, s.adopt()
}

// adopt writes down once from which index on entries carry checksums: 1 in a new log. Term and vote of an older one get theirs.
func (s *ChecksummedLog) adopt() error {
	value, err := s.Store.Get([]byte(checksummedFrom))
	if err == nil {
		number, err := checkValueSum([]byte(checksummedFrom), value)
		if err != nil || len(number) != 8 {
			return Damage(s.path, "the value "+checksummedFrom, errChecksum)
		}
		s.from = binary.BigEndian.Uint64(number)
		return nil
	}
	if !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return fmt.Errorf("open consensus log: %w", err)
	}
	last, err := s.Store.LastIndex()
	if err != nil {
		return fmt.Errorf("open consensus log: %w", err)
	}
	for _, key := range stableKeys() {
		value, err := s.Store.Get([]byte(key))
		if _, already := checkValueSum([]byte(key), value); err != nil || already == nil {
			continue // not there, or this was cut short before
		}
		if err := s.Store.Set([]byte(key), addValueSum([]byte(key), value)); err != nil {
			return fmt.Errorf("open consensus log: %w", err)
		}
	}
	s.from = last + 1
	if err := s.Store.Set([]byte(checksummedFrom), addValueSum([]byte(checksummedFrom), binary.BigEndian.AppendUint64(nil, s.from))); err != nil {
		return fmt.Errorf("open consensus log: %w", err)
	}
	return nil
}

// stableKeys are what raft keeps beside its log.
func stableKeys() []string { return []string{"CurrentTerm", "LastVoteTerm", "LastVoteCand"} }

// VotedAfter reports whether this server has cast a vote in a term later than term.
func (s *ChecksummedLog) VotedAfter(term uint64) bool {
	voted, err := s.GetUint64([]byte("LastVoteTerm"))
	return err == nil && voted > term
}

// RaftRuns says that raft has started: from now on damage ends the node, and no call gives it to raft as an error.
func (s *ChecksummedLog) RaftRuns() { s.live.Store(true) }

// guard lets nobody go on with what is damaged while raft runs.
func (s *ChecksummedLog) guard(op func() error) error {
	err := s.checked(op)
	if errors.Is(err, ErrDamaged) && s.live.Load() {
		s.once.Do(func() { close(s.dead); s.damaged(err) })
		select {} // raft would panic; the node ends with the sentence instead
	}
	return err
}

// checked makes a fault of the memory map, as after a truncation by somebody else, an error instead of the end of the process.
func (s *ChecksummedLog) checked(op func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = Damage(s.path, "memory-mapped data", fmt.Errorf("%v", r))
		}
	}()
	return op()
}

func (s *ChecksummedLog) IsDead() bool {
	select {
	case <-s.dead:
		return true
	default:
		return false
	}
}

// FirstIndex implements raft.LogStore.
func (s *ChecksummedLog) FirstIndex() (index uint64, err error) {
	err = s.guard(func() error { index, err = s.Store.FirstIndex(); return err })
	return index, err
}

// LastIndex implements raft.LogStore.
func (s *ChecksummedLog) LastIndex() (index uint64, err error) {
	err = s.guard(func() error { index, err = s.Store.LastIndex(); return err })
	return index, err
}

// GetLog implements raft.LogStore.
func (s *ChecksummedLog) GetLog(index uint64, l *raft.Log) error {
	return s.guard(func() error { return s.read(index, l) })
}

// Peek is GetLog for a reader that can do without the entry: damage is only an error.
func (s *ChecksummedLog) Peek(index uint64, l *raft.Log) error {
	return s.checked(func() error { return s.read(index, l) })
}

func (s *ChecksummedLog) read(index uint64, l *raft.Log) error {
	err := s.Store.GetLog(index, l)
	if errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, bolterrors.ErrDatabaseNotOpen) {
		return err
	}
	if err == nil {
		err = checkEntrySum(l, index, s.from)
	}
	if err != nil {
		return Damage(s.path, fmt.Sprintf("entry %d", index), err)
	}
	return nil
}

// StoreLog implements raft.LogStore.
func (s *ChecksummedLog) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. The entries themselves stay as they are: raft goes on using them.
func (s *ChecksummedLog) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	sealed := make([]raft.Log, len(logs))
	list := make([]*raft.Log, len(logs))
	for i, l := range logs {
		sealed[i] = *l
		sealed[i].Extensions = addEntrySum(l)
		list[i] = &sealed[i]
	}
	err := s.guard(func() error { return s.Store.StoreLogs(list) })
	if err == nil {
		s.mark.reach(logs[len(logs)-1].Index)
	}
	return err
}

// DeleteRange implements raft.LogStore.
func (s *ChecksummedLog) DeleteRange(low, high uint64) error {
	s.mark.shrink(low, high) // first: the log must never end before its mark
	return s.guard(func() error { return s.Store.DeleteRange(low, high) })
}

// Set implements raft.StableStore.
func (s *ChecksummedLog) Set(key, value []byte) error {
	return s.guard(func() error { return s.Store.Set(key, addValueSum(key, value)) })
}

// Get implements raft.StableStore. A key that is not there gives the error of the store below, whose text raft knows.
func (s *ChecksummedLog) Get(key []byte) (value []byte, err error) {
	err = s.guard(func() error {
		sealed, err := s.Store.Get(key)
		if err != nil {
			return err
		}
		if value, err = checkValueSum(key, sealed); err != nil {
			return Damage(s.path, "the value "+string(key), err)
		}
		return nil
	})
	return value, err
}

// SetUint64 implements raft.StableStore.
func (s *ChecksummedLog) SetUint64(key []byte, n uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, n))
}

// GetUint64 implements raft.StableStore.
func (s *ChecksummedLog) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		return 0, fmt.Errorf("value of %s has %d bytes", key, len(value))
	}
	return binary.BigEndian.Uint64(value), nil
}

var errChecksum = errors.New("checksum mismatch")

func entrySum(l *raft.Log, more []byte) uint32 {
	head := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, l.Index), l.Term)
	table := crc32.MakeTable(crc32.Castagnoli)
	sum := crc32.Checksum(append(head, byte(l.Type)), table)
	return crc32.Update(crc32.Update(sum, table, l.Data), table, more)
}

// addEntrySum gives the Extensions of an entry with its checksum in front.
func addEntrySum(l *raft.Log) []byte {
	seal := binary.BigEndian.AppendUint32([]byte{entrySumVersion}, entrySum(l, l.Extensions))
	return append(seal, l.Extensions...)
}

// checkEntrySum checks the checksum and takes it off.
func checkEntrySum(l *raft.Log, index, from uint64) error {
	if l.Index != index {
		return fmt.Errorf("its content identifies it as entry %d", l.Index)
	}
	if index < from && len(l.Extensions) == 0 {
		return nil
	}
	if len(l.Extensions) < entrySumSize || l.Extensions[0] != entrySumVersion {
		return errors.New("missing checksum")
	}
	more := l.Extensions[entrySumSize:]
	if binary.BigEndian.Uint32(l.Extensions[1:]) != entrySum(l, more) {
		return errChecksum
	}
	if l.Extensions = more; len(more) == 0 {
		l.Extensions = nil
	}
	return nil
}

func valueSum(key, value []byte) uint32 {
	table := crc32.MakeTable(crc32.Castagnoli)
	return crc32.Update(crc32.Checksum(key, table), table, value)
}

func addValueSum(key, value []byte) []byte {
	return binary.BigEndian.AppendUint32(append([]byte{}, value...), valueSum(key, value))
}

func checkValueSum(key, sealed []byte) ([]byte, error) {
	cut := len(sealed) - valueSumSize
	if cut < 0 || binary.BigEndian.Uint32(sealed[cut:]) != valueSum(key, sealed[:cut]) {
		return nil, errChecksum
	}
	return sealed[:cut], nil
}
