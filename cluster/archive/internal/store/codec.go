package store

import (
	"fmt"
	"sync"

	"lukechampine.com/blake3"
)

// codec turns content into what is stored, and back. It may be used by many at once.
type codec struct {
	zstd *compressor
	sums sync.Pool // of *blake3.Hasher
}

func newCodec() (*codec, error) {
	zstd, err := newCompressor(MaxChunk, MaxList)
	if err != nil {
		return nil, err
	}
	return &codec{zstd: zstd, sums: sync.Pool{New: func() any { return blake3.New(len(Digest{}), nil) }}}, nil
}

func (c *codec) close() { c.zstd.Close() }

// sum gives the digest of a chunk like Sum, on this processor alone. Sum makes shares for goroutines of what is longer than atOnce, and waiting for them takes
// as long as half a chunk.
func (c *codec) sum(content []byte) (d Digest) {
	const atOnce = 48 << 10
	h := c.sums.Get().(*blake3.Hasher)
	defer c.sums.Put(h)
	h.Reset()
	for ; len(content) > atOnce; content = content[atOnce:] {
		_, _ = h.Write(content[:atOnce]) // never fails
	}
	_, _ = h.Write(content)
	h.Sum(d[:0])
	return d
}

// open gives the content of a chunk and checks it. buf is used if it has room; a plain chunk gives its own bytes.
func (c *codec) open(k Chunk, buf []byte) ([]byte, error) {
	content := k.Stored
	if k.Zstd {
		var err error
		if content, err = c.zstd.Expand(k.Stored, grow(buf, k.Size)); err != nil {
			return nil, fmt.Errorf("decompress a chunk: %w: %w", ErrDamaged, err)
		}
	}
	if len(content) != k.Size || c.sum(content) != k.Digest {
		return nil, fmt.Errorf("read chunk %s: %w", k.Digest, ErrDamaged)
	}
	return content, nil
}

// pack gives the chunk of some content. try says whether compressing may help.
func (c *codec) pack(d Digest, content []byte, try bool) Chunk {
	k := Chunk{Digest: d, Size: len(content), Stored: content}
	if try {
		if small, ok := c.zstd.Compress(content, make([]byte, 0, len(content)/2)); ok {
			k.Zstd, k.Stored = true, small
		}
	}
	return k
}

// shrinks guesses from a sample whether content is worth compressing.
func (c *codec) shrinks(content []byte) bool { return c.zstd.Shrinks(content) }
