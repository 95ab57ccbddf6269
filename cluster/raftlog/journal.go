package raftlog

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// journalEntries is after how many entries the journal is emptied. The write that does it waits a few milliseconds longer.
const journalEntries = 512

// journaledStore writes new entries to a journal, and later moves many of them to raft.db at once. A transaction of bbolt takes two syncs
// and rewrites several pages, however little it adds; a record in the journal takes one sync.
//
// The journal only ever continues raft.db. So after a crash, its entries beyond the last one of raft.db are the rest of the log.
type journaledStore struct {
	Store // raft.db
	dir   string
	// allowed says whether the journal may be used: a program that does not know it would lose its entries.
	allowed func() bool

	writing sync.Mutex
	file    *journalFile // nil until it is needed
	noFile  bool         // it could not be made, as on a full disk; the next flush allows another try

	mu      sync.RWMutex // changes hold writing, too
	stored  uint64       // the last index in raft.db
	entries []*raft.Log  // what follows it, without a gap
}

// openJournaled moves what a crash has left in the journal to raft.db.
func openJournaled(db Store, dir string, allowed func() bool) (*journaledStore, error) {
	s := &journaledStore{Store: db, dir: dir, allowed: allowed}
	var err error
	if s.stored, err = db.LastIndex(); err != nil {
		return nil, fmt.Errorf("open consensus log: %w", err)
	}
	if s.entries, err = readJournal(dir, s.stored); err != nil {
		return nil, err
	}
	if err := s.remove(); err != nil {
		return nil, fmt.Errorf("open consensus log: %w", openError(dir, err))
	}
	return s, nil
}

// StoreLogs implements Store. It keeps the entries, so the caller must not change them.
func (s *journaledStore) StoreLogs(entries []*raft.Log) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if !s.continues(entries) || len(s.entries)+len(entries) > journalEntries || !s.ready() {
		return s.move(entries)
	}
	switch fits, err := s.file.add(entries); {
	case err != nil:
		return err
	case !fits:
		return s.move(entries)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.entries = append(s.entries, entries...)
	return nil
}

// continues says whether entries follow the log without a gap.
func (s *journaledStore) continues(entries []*raft.Log) bool {
	for i, e := range entries {
		if e.Index != s.stored+uint64(len(s.entries)+i+1) {
			return false
		}
	}
	return s.stored > 0 && len(entries) > 0
}

// ready says whether the journal can be written, and makes the file if it is not there.
func (s *journaledStore) ready() bool {
	if s.allowed == nil || !s.allowed() || s.noFile {
		return false
	}
	if s.file == nil {
		file, err := createJournal(s.dir)
		if s.noFile = err != nil; s.noFile {
			return false // raft.db may still have free pages, and else its own error says why
		}
		s.file = file
	}
	return true
}

// move writes the journal's entries and more to raft.db, in one transaction.
func (s *journaledStore) move(more []*raft.Log) error {
	all := slices.Concat(s.entries, more)
	if len(all) == 0 {
		return nil
	}
	if err := s.Store.StoreLogs(all); err != nil {
		return err
	}
	if s.file != nil {
		s.file.rewind()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stored, s.entries = max(s.stored+uint64(len(s.entries)), all[len(all)-1].Index), nil
	return nil
}

// flush moves all entries to raft.db.
func (s *journaledStore) flush() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.noFile = false
	return s.move(nil)
}

// remove moves all entries to raft.db, and removes the file.
func (s *journaledStore) remove() error {
	if err := s.move(nil); err != nil {
		return err
	}
	return errors.Join(s.closeFile(), removeJournal(s.dir))
}

func (s *journaledStore) closeFile() error {
	file := s.file
	if s.file = nil; file == nil {
		return nil
	}
	return file.file.Close()
}

// close leaves the whole log in raft.db, unless the disk has failed. The journal then stays for the next start.
func (s *journaledStore) close(failed bool) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.noFile = true
	if failed {
		return s.closeFile()
	}
	return errors.Join(s.remove(), s.closeFile())
}

// DeleteRange implements Store.
func (s *journaledStore) DeleteRange(first, last uint64) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if last < s.stored {
		return s.Store.DeleteRange(first, last)
	}
	// The log may get shorter, and old records must not look like its rest.
	if err := s.remove(); err != nil {
		return err
	}
	if err := s.Store.DeleteRange(first, last); err != nil {
		return err
	}
	stored, err := s.Store.LastIndex()
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stored = stored
	return nil
}

// LastIndex implements Store.
func (s *journaledStore) LastIndex() (uint64, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.stored + uint64(len(s.entries)), nil
}

// GetLog implements Store.
func (s *journaledStore) GetLog(index uint64, entry *raft.Log) error {
	s.mu.RLock()
	stored, entries := s.stored, s.entries
	s.mu.RUnlock()
	if index > stored && index-stored <= uint64(len(entries)) {
		*entry = *entries[index-stored-1]
		return nil
	}
	return s.Store.GetLog(index, entry)
}
