package raftlog

import (
	"sync"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/deveronica/cvlab/node/mappedpages"
)

// boltStore is raft.db. bbolt reads through a mapping of the file, also to write or delete, so in time the whole file would count as the node's
// memory. This store releases those pages.
type boltStore struct {
	db   *raftboltdb.BoltStore
	path string
	// mapping is held by whatever may move the mapping. bbolt allows only one writer anyway.
	mapping sync.Mutex
	written int // entries since the last release
}

// releaseEvery is after how many written entries the pages are released. Each release reads all mappings of the process.
const releaseEvery = 4096

func (s *boltStore) release() {
	s.written = 0
	mappedpages.Release(s.path)
}

// FirstIndex implements Store.
func (s *boltStore) FirstIndex() (uint64, error) { return s.db.FirstIndex() }

// LastIndex implements Store.
func (s *boltStore) LastIndex() (uint64, error) { return s.db.LastIndex() }

// GetLog implements Store.
func (s *boltStore) GetLog(index uint64, entry *raft.Log) error { return s.db.GetLog(index, entry) }

// Get implements Store.
func (s *boltStore) Get(key []byte) ([]byte, error) { return s.db.Get(key) }

// StoreLogs implements Store.
func (s *boltStore) StoreLogs(entries []*raft.Log) error {
	s.mapping.Lock()
	defer s.mapping.Unlock()
	if s.written += len(entries); s.written >= releaseEvery {
		s.release()
	}
	return s.db.StoreLogs(entries)
}

// Set implements Store.
func (s *boltStore) Set(key, value []byte) error {
	s.mapping.Lock()
	defer s.mapping.Unlock()
	return s.db.Set(key, value)
}

// DeleteRange implements Store.
func (s *boltStore) DeleteRange(first, last uint64) error {
	s.mapping.Lock()
	defer s.mapping.Unlock()
	err := s.db.DeleteRange(first, last)
	s.release()
	return err
}

func (s *boltStore) close() error {
	s.mapping.Lock()
	defer s.mapping.Unlock()
	return s.db.Close()
}
