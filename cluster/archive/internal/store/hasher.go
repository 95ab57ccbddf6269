package store

import (
	"hash"

	"lukechampine.com/blake3"
)

// NewHash returns a hash that computes the same digest as Sum, for data that arrives in parts.
func NewHash() hash.Hash { return blake3.New(len(Digest{}), nil) }

// CloneHash returns an independent copy of a hash from NewHash.
func CloneHash(h hash.Hash) hash.Hash { return new(*h.(*blake3.Hasher)) }
