package store

import (
	"errors"
	"maps"
	"slices"
)

// Sync makes everything durable that was put. Others may read and write meanwhile.
//
// A failed sync discards the chunks that were put since the last one, whoever has put them. Sync
// therefore also fails if that has happened since pins were made. pins may be nil.
func (s *Store) Sync(pins *Pins) error {
	s.syncing.Lock()
	defer s.syncing.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.pack; p != nil { // the others were synced when they were sealed
		size := p.size
		if err := s.unlocked(func() error { return p.syncTo(size) }); err != nil {
			return errors.Join(err, s.rewindLocked(p))
		}
	}
	if err := s.coverLocked(s.unlocked); err != nil || pins == nil {
		return err
	}
	return pins.broken
}

// unlocked releases mu while it waits for the disk.
func (s *Store) unlocked(wait func() error) error {
	s.mu.Unlock()
	defer s.mu.Lock()
	return wait()
}

// sealLocked ends the current pack. If that fails, the pack stays the current one and it is tried again.
func (s *Store) sealLocked() error {
	p := s.pack
	if p == nil || len(p.rows) == 0 {
		return nil
	}
	if err := p.seal(); err != nil {
		return errors.Join(err, s.rewindLocked(p))
	}
	s.last = p.number
	s.here[s.last] = true
	s.stale = true
	s.pack = nil
	return p.file.Close()
}

// rewindLocked discards what is not durable of the current pack, if a sync of it has failed. The
// kernel does not write those pages again, so a second sync would succeed without them. Until the
// file is cut back, all its syncs fail.
func (s *Store) rewindLocked(p *packWriter) error {
	durable, failed := p.state()
	if s.pack != p || failed == nil {
		return nil
	}
	for pins := range s.pins {
		pins.broken = failed
	}
	before := len(s.fresh)
	maps.DeleteFunc(s.fresh, func(_ Digest, at place) bool { return at.pack == p.number && int64(at.offset) >= durable })
	s.lost.Add(int64(before - len(s.fresh)))
	if err := p.file.Truncate(durable); err != nil {
		return err
	}
	rows := slices.DeleteFunc(p.rows, func(r row) bool { return int64(r.offset) >= durable })
	s.pack = &packWriter{number: p.number, file: p.file, size: durable, durable: durable, rows: rows}
	return nil
}

// coverLocked makes the index name the chunks of all sealed packs durably. They stay in fresh until
// then, so that they can be read after a failure, and the next call writes them all again.
// wait runs the syncs.
func (s *Store) coverLocked(wait func(func() error) error) error {
	if !s.stale {
		return nil
	}
	last := s.last
	err := s.indexLocked()
	if err == nil {
		err = wait(func() error { return s.index.sync() })
	}
	if err == nil {
		s.index.covered = last
		err = s.index.writeHead()
	}
	if err == nil {
		// Prune may remove the newest packs next. The head must show that they existed, or their
		// numbers would be used again while the table still names their chunks.
		err = wait(func() error { return s.index.sync() })
	}
	if err == nil {
		s.stale = s.last != last
		maps.DeleteFunc(s.fresh, func(_ Digest, at place) bool { return at.pack <= last })
	}
	return err
}

// indexLocked writes the fresh chunks of sealed packs to the index. Those of the current pack must
// wait: the kernel can write the index first, and a chunk that it names is never stored again.
func (s *Store) indexLocked() error {
	for d, at := range s.fresh {
		if at.pack > s.last {
			continue
		}
		if err := s.index.put(d, at); err != nil {
			return err
		}
	}
	return nil
}
