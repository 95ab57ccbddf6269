package store

import (
	"encoding/hex"
	"errors"
	"fmt"

	"lukechampine.com/blake3"
)

// Digest names bytes by their BLAKE3 sum of 256 bits.
type Digest [32]byte

// Sum gives the digest of data.
func Sum(data []byte) Digest { return blake3.Sum256(data) }

// ParseDigest reads what String has written.
func ParseDigest(text string) (Digest, error) {
	var d Digest
	if len(text) != 2*len(d) {
		return d, fmt.Errorf("digest %.80q: want %d hexadecimal digits", text, 2*len(d))
	}
	if _, err := hex.Decode(d[:], []byte(text)); err != nil {
		return d, fmt.Errorf("digest %q: %w", text, err)
	}
	return d, nil
}

// String gives 64 hexadecimal digits.
func (d Digest) String() string { return hex.EncodeToString(d[:]) }

// IsZero says whether the digest names nothing.
func (d Digest) IsZero() bool { return d == Digest{} }

// MarshalText implements encoding.TextMarshaler.
func (d Digest) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Digest) UnmarshalText(text []byte) error {
	var err error
	*d, err = ParseDigest(string(text))
	return err
}

// Errors of this package.
var (
	// ErrMissing is wrapped when content is not here.
	ErrMissing = errors.New("not found in this archive")
	// ErrDamaged is wrapped when stored bytes are not what was stored.
	ErrDamaged = errors.New("data is damaged")
)
