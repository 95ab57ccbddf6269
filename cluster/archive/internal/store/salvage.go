package store

// salvage gives a pack whose table is damaged or cut off a new one, of the chunks that are whole.
// The others are forgotten, so that they can come again.
func (s *Store) salvage(n uint32) error {
	s.pruning.Lock()
	defer s.pruning.Unlock()
	if err := s.Sync(nil); err != nil { // so that the index has the pack
		return err
	}
	rows, err := s.mend(n)
	if err != nil {
		return err
	}
	whole := make(map[[12]byte]bool, len(rows))
	for _, r := range rows {
		whole[indexKey(r.digest)] = true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	known, err := s.index.inPack(n)
	if err != nil {
		return err
	}
	lost := 0
	for _, d := range known {
		if whole[indexKey(d)] {
			continue
		}
		if err := s.index.remove(d, n); err != nil {
			return err
		}
		lost++
	}
	s.lost.Add(int64(lost))
	s.logger.Warn("rebuilding the damaged table of an archive pack; lost data will be replicated again", "pack", packName(s.dir, n), "whole", len(rows), "lost", lost)
	return nil
}

// inPack gives the chunks that should be in a pack, by the first 12 bytes of their digests.
func (x *index) inPack(n uint32) ([]Digest, error) {
	var known []Digest
	var b bucket
	for i := range x.buckets {
		if err := x.read(i, &b); err != nil {
			return nil, err
		}
		for e := range perBucket {
			if b.place(e).pack == n {
				key := b.key(e)
				known = append(known, Digest(append(key[:], make([]byte, len(Digest{})-len(key))...)))
			}
		}
	}
	return known, nil
}
