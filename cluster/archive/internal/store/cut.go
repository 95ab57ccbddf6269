package store

import (
	"bytes"
	"encoding/binary"
)

// Sizes of chunks in bytes. Content is cut by what it is, not by where, as in FastCDC (Xia et al., USENIX ATC 2016): an insertion moves the cuts
// with the content. On the average a chunk of weights has 128 KiB.
const (
	MinChunk = 32 << 10
	MaxChunk = 512 << 10

	// These are for ever: others would store everything a second time.
	cutByte   = '\n'
	cutFactor = 0x9e37_79b9_7f4a_7c15
	cutBelow  = (1<<64 - 1) / 384
)

// cut gives the length of the first chunk of p, or 0 if more bytes are needed to tell. last says that nothing follows p.
//
// A chunk ends with a newline before which eight bytes have a small hash. Processors look for one byte in 32 places at once, which makes this many
// times as fast as a rolling hash over every byte; in weights each value is as good as another, and text is cut between lines.
func cut(p []byte, last bool) int {
	end := min(len(p), MaxChunk)
	for i := MinChunk; i < end; i++ {
		n := bytes.IndexByte(p[i:end], cutByte)
		if n < 0 {
			break
		}
		i += n
		if binary.LittleEndian.Uint64(p[i-8:])*cutFactor < cutBelow {
			return i + 1
		}
	}
	if last || end == MaxChunk {
		return end
	}
	return 0
}
