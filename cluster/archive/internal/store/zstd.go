package store

import (
	"fmt"

	"github.com/klauspost/compress/zstd"
)

// compressor compresses blocks with zstd at its fastest level. It is safe for concurrent use.
type compressor struct {
	enc *zstd.Encoder
	dec *zstd.Decoder
}

// newCompressor returns a compressor with the given window that expands blocks to at most limit
// bytes. Close it.
func newCompressor(window, limit int) (*compressor, error) {
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(2),
		zstd.WithWindowSize(window), zstd.WithLowerEncoderMem(true))
	if err != nil {
		return nil, fmt.Errorf("open the compressor: %w", err)
	}
	dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(2), zstd.WithDecoderMaxMemory(uint64(limit)),
		zstd.WithDecoderLowmem(true))
	if err != nil {
		return nil, fmt.Errorf("open the compressor: %w", err)
	}
	return &compressor{enc: enc, dec: dec}, nil
}

// Close frees the compressor's resources.
func (c *compressor) Close() {
	c.dec.Close()
	_ = c.enc.Close() // it has no writer that could fail
}

// Shrinks estimates from a sample whether content is worth compressing.
func (c *compressor) Shrinks(content []byte) bool {
	const enough = 16 << 10
	sample := content
	if len(sample) > enough {
		middle := (len(sample) - enough) / 2
		sample = sample[middle : middle+enough]
	}
	return len(c.enc.EncodeAll(sample, nil)) < len(sample)-len(sample)/8
}

// Compress appends the compressed content to buf[:0], and reports whether that saves enough to be
// worth expanding.
func (c *compressor) Compress(content, buf []byte) ([]byte, bool) {
	small := c.enc.EncodeAll(content, buf[:0])
	return small, len(small) < len(content)-len(content)/16
}

// Expand appends the content of a compressed block to buf[:0].
func (c *compressor) Expand(block, buf []byte) ([]byte, error) {
	return c.dec.DecodeAll(block, buf[:0])
}
