package store

import (
	"fmt"
	"sync"

	"github.com/klauspost/compress/zstd"
	"lukechampine.com/blake3"
)

// codec turns content into what is stored, and back. It may be used by many at once.
type codec struct {
	enc  *zstd.Encoder
	dec  *zstd.Decoder
	sums sync.Pool // of *blake3.Hasher
}

func newCodec() (*codec, error) {
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(2), zstd.WithWindowSize(MaxChunk), zstd.WithLowerEncoderMem(true))
	if err != nil {
		return nil, fmt.Errorf("open the compressor: %w", err)
	}
	dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(2), zstd.WithDecoderMaxMemory(MaxList), zstd.WithDecoderLowmem(true))
	if err != nil {
		return nil, fmt.Errorf("open the compressor: %w", err)
	}
	return &codec{enc: enc, dec: dec, sums: sync.Pool{New: func() any { return blake3.New(len(Digest{}), nil) }}}, nil
}

func (c *codec) close() {
	c.dec.Close()
	_ = c.enc.Close() // it never wrote to anything
}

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
		if content, err = c.dec.DecodeAll(k.Stored, grow(buf, k.Size)[:0]); err != nil {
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
		if small := c.enc.EncodeAll(content, make([]byte, 0, len(content)/2)); len(small) < len(content)-len(content)/16 {
			k.Zstd, k.Stored = true, small
		}
	}
	return k
}

// shrinks guesses from a sample whether content is worth compressing.
func (c *codec) shrinks(content []byte) bool {
	const enough = 16 << 10
	sample := content
	if len(sample) > enough {
		middle := (len(sample) - enough) / 2
		sample = sample[middle : middle+enough]
	}
	return len(c.enc.EncodeAll(sample, nil)) < len(sample)-len(sample)/8
}
