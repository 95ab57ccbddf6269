package layout

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
)

// Store holds trees below Dir that are created once for all runs, such as unpacked code.
type Store struct {
	Dir string
	mu  sync.Mutex
	// busy is held while a tree is unpacked, copied or deleted.
	busy map[string]*sync.Mutex
	// needs are the starts that wait for a tree or bring it.
	needs map[string]map[*context.Context]bool
}

// Together has all who need a tree get on with the one who brings it.
func (s *Store) Together(ctx context.Context, digest string) (shared context.Context, done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.needs == nil {
		s.needs = map[string]map[*context.Context]bool{}
	}
	if s.needs[digest] == nil {
		s.needs[digest] = map[*context.Context]bool{}
	}
	own := &ctx
	s.needs[digest][own] = true
	shared = archive.WithProgress(ctx, func(quiet time.Duration) {
		s.mu.Lock()
		all := slices.Collect(maps.Keys(s.needs[digest]))
		s.mu.Unlock()
		for _, who := range all {
			archive.Progress(*who, quiet)
		}
	})
	return shared, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.needs[digest], own)
		if len(s.needs[digest]) == 0 {
			delete(s.needs, digest)
		}
	}
}

// Lock serializes the changes to a tree.
func (s *Store) Lock(digest string) (unlock func()) {
	s.mu.Lock()
	if s.busy == nil {
		s.busy = map[string]*sync.Mutex{}
	}
	m := s.busy[digest]
	if m == nil {
		m = &sync.Mutex{}
		s.busy[digest] = m
	}
	s.mu.Unlock()
	m.Lock()
	return m.Unlock
}

// Home is the directory of all that belongs to a tree, also while it is unpacked: whoever deletes
// it waits for the lock.
func (s *Store) Home(digest string) string { return filepath.Join(s.Dir, filepath.Base(digest)) }

// Drop deletes the trees that no experiment needs any more.
func (s *Store) Drop(needed func(digest string) bool) error {
	entries, err := os.ReadDir(s.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if needed(e.Name()) {
			continue
		}
		unlock := s.Lock(e.Name())
		err = errors.Join(err, os.RemoveAll(filepath.Join(s.Dir, e.Name())))
		unlock()
	}
	if err != nil {
		return fmt.Errorf("delete unused files: %w", err)
	}
	return nil
}
