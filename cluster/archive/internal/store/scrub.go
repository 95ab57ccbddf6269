package store

import (
	"errors"
	"io/fs"
)

// Scrub reads the next pack after a number, checks every byte, and forgets the chunks that are damaged, so that they can come again. It gives the number to go
// on from, 0 behind the last pack.
func (s *Store) Scrub(after uint32) (uint32, error) {
	packs, err := s.packs()
	if err != nil {
		return after, err
	}
	s.mu.Lock()
	current := s.next
	if s.pack != nil {
		current = s.pack.number
	}
	s.mu.Unlock()
	for _, n := range packs {
		if n <= after {
			continue
		}
		if n >= current {
			break
		}
		rows, err := s.table(n)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if errors.Is(err, errNoTable) {
			return n, s.salvage(n)
		}
		if err != nil {
			return after, err
		}
		for _, r := range rows {
			if _, err := s.Get(r.digest); err != nil && !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrMissing) { // pruned since
				return after, err
			}
		}
		return n, nil
	}
	return 0, nil
}

// Lost counts the chunks that were found damaged since Open.
func (s *Store) Lost() int64 { return s.lost.Load() }
