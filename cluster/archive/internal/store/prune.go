package store

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
)

// filter is a Bloom filter: it never forgets a digest, and takes one in a hundred others for known.
type filter struct{ bits []uint64 }

func newFilter(entries uint64) *filter { return &filter{make([]uint64, max(1024, entries*10/64))} }

// places gives seven bits; a digest is random enough to be its own hash.
func (f *filter) places(d Digest) (at [7]uint64) {
	a, b := binary.LittleEndian.Uint64(d[8:]), binary.LittleEndian.Uint64(d[16:])|1
	for i := range at {
		at[i] = (a + uint64(i)*b) % (uint64(len(f.bits)) * 64)
	}
	return at
}

func (f *filter) add(d Digest) {
	for _, p := range f.places(d) {
		f.bits[p/64] |= 1 << (p % 64)
	}
}

func (f *filter) has(d Digest) bool {
	for _, p := range f.places(d) {
		if f.bits[p/64]&(1<<(p%64)) == 0 {
			return false
		}
	}
	return true
}

// Prune frees what nobody uses. used calls keep for the content of every listing there is; what is pinned, and what comes meanwhile, stays. A
// pack is removed when nothing of it is used, and written anew when that is at most nine tenths. It
// returns the bytes that were freed.
func (s *Store) Prune(ctx context.Context, used func(keep func(Content) error) error) (int64, error) {
	s.pruning.Lock()
	defer s.pruning.Unlock()
	var live *filter
	var end uint32
	err := s.WithReserve(func() error {
		s.mu.Lock()
		err := s.sealLocked()
		live = newFilter(s.index.entries + uint64(len(s.fresh)))
		end = s.last + 1
		s.keepLate = true
		s.mu.Unlock()
		if err != nil {
			return err
		}
		return s.Sync(nil) // if a move fails, the index still has the old place
	})
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.keepLate, s.late = false, nil
	}()
	if err != nil {
		return 0, err
	}
	err = used(func(c Content) error {
		live.add(c.Digest)
		if !c.List {
			return ctx.Err()
		}
		parts, err := s.Parts(c)
		if errors.Is(err, ErrMissing) || errors.Is(err, ErrDamaged) {
			return nil // its chunks cannot be read without it
		}
		for _, p := range parts {
			live.add(p.Digest)
		}
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("prune the archive: %w", err)
	}
	packs, err := s.packs()
	if err != nil {
		return 0, err
	}
	before, err := s.Size()
	if err != nil {
		return 0, err
	}
	// The disk may be nearly full, so unused packs go first, and each of the others goes before the
	// next is rewritten.
	var failed error
	for _, tenths := range []int64{0, 9} {
		packs = slices.DeleteFunc(packs, func(n uint32) (gone bool) {
			if n >= end || ctx.Err() != nil {
				return true
			}
			failed = cmp.Or(failed, s.WithReserve(func() (err error) {
				moves := s.Pin()
				defer moves.Release()
				if gone, err = s.thin(n, live, tenths); !gone {
					return err
				}
				if err := s.Sync(moves); err != nil { // what was moved is durable before its old place goes
					return err
				}
				return s.removePack(n)
			}))
			return gone
		})
	}
	// What was moved has outlived its neighbors. New content beside it would make it move again.
	s.mu.Lock()
	if s.next > end {
		failed = cmp.Or(failed, s.sealLocked())
	}
	s.mu.Unlock()
	after, err := s.Size()
	return before - after, cmp.Or(failed, err, ctx.Err())
}

// WithReserve calls write, which must be repeatable and serve to free space. While it finds the
// disk full, it is repeated with another portion of the node's reserve.
func (s *Store) WithReserve(write func() error) error {
	for {
		err := write()
		full := errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
		if !full || s.Lend == nil || !s.Lend() {
			return err
		}
	}
}

// thin moves what is used out of a pack, if that is at most some tenths of it, and reports whether
// the pack can go.
func (s *Store) thin(n uint32, live *filter, tenths int64) (bool, error) {
	rows, err := s.table(n)
	if err != nil {
		s.logger.Warn("could not read an archive pack; leaving it in place", "pack", packName(s.dir, n), "error", err)
		return false, nil
	}
	var used []row
	total, kept := int64(0), int64(0)
	for _, r := range rows {
		total += int64(r.stored)
		if live.has(r.digest) || s.pinned(r.digest) {
			used, kept = append(used, r), kept+int64(r.stored)
		}
	}
	if kept*10 > total*tenths {
		return false, nil
	}
	for _, r := range used {
		c, err := s.readAt(place{n, r.offset}, r.digest, nil)
		if err == nil {
			_, err = s.codec.open(c, nil)
		}
		if errors.Is(err, ErrDamaged) {
			continue // it is lost here already, and is found missing when it is read
		}
		if err == nil {
			err = s.move(c, n)
		}
		if err != nil {
			return false, err
		}
	}
	return true, nil
}

func (s *Store) pinned(d Digest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pinnedLocked(d)
}

func (s *Store) pinnedLocked(d Digest) bool {
	key := [8]byte(d[:])
	for p := range s.pins {
		if _, ok := p.digests[key]; ok {
			return true
		}
	}
	for _, digests := range s.late {
		if _, ok := digests[key]; ok {
			return true
		}
	}
	return false
}

// move writes a chunk a second time, unless its place is another one anyway.
func (s *Store) move(c Chunk, from uint32) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	p, ok, err := s.findLocked(c.Digest)
	if err != nil || ok && p.pack != from {
		return err
	}
	return s.putLocked([]Chunk{c})
}

// removePack deletes a pack, unless somebody has come to use it since.
func (s *Store) removePack(n uint32) error {
	rows, err := s.table(n)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range rows {
		if p, ok, err := s.findLocked(r.digest); err != nil || ok && p.pack == n && s.pinnedLocked(r.digest) {
			return err
		}
	}
	for _, r := range rows {
		if err := s.index.remove(r.digest, n); err != nil {
			return err
		}
	}
	delete(s.here, n)
	if err := os.Remove(packName(s.dir, n)); err != nil {
		return fmt.Errorf("remove a pack: %w", err)
	}
	return nil
}
