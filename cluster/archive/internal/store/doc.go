// Package store keeps content on one machine's disk: chunks under the digest of their bytes, in packs of some tens of MB.
//
//	s, err := store.Open(dir, logger)
//	content, err := s.Write(ctx, file, pins)   // cut, hashed, compressed where it helps
//	err = s.Sync(pins)                         // from here on it survives a power cut
//	r, err := s.Read(content)                  // every byte checked
//
// It knows no network, no run and no budget: who keeps what, and where, is package archive's to say.
package store
