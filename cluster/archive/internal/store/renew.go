package store

import (
	"errors"
	"fmt"
	"os"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// Gone reports whether the directory or its index was removed while the store was open. Data
// written after that can never be found again.
func (s *Store) Gone() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	opened, err1 := s.index.file.Stat()
	now, err2 := os.Stat(s.index.path)
	return err1 == nil && (errors.Is(err2, os.ErrNotExist) || (err2 == nil && !os.SameFile(opened, now)))
}

// Renew recreates the directory after it was removed, and recovers the packs that still exist. All
// other content counts as missing from then on.
func (s *Store) Renew() error {
	s.pruning.Lock()
	defer s.pruning.Unlock()
	s.syncing.Lock()
	defer s.syncing.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := atomicfile.MkdirAll(s.dir, 0o700); err != nil {
		return fmt.Errorf("recreate the archive: %w", err)
	}
	table, err := openIndex(s.dir)
	if err != nil {
		return err
	}
	if s.pack != nil {
		err = s.pack.file.Close()
		s.pack = nil
	}
	err = errors.Join(err, s.index.close())
	s.index = table
	s.last = 0
	clear(s.fresh)
	clear(s.here)
	if failed := s.recover(); failed != nil {
		return errors.Join(failed, os.Remove(table.path)) // so that it is still Gone
	}
	s.lost.Add(1)
	return err
}
