package fsm

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"sync"

	"github.com/klauspost/compress/s2"

	"github.com/deveronica/cvlab/fsm/fastjson"
)

// VersionOfCompression is from when on a group may be compressed, and may bring the digests of its submissions.
const VersionOfCompression = 10

// compressed gives the body of an entry in Snappy's block format, as base64. It gives nil if that would not halve it.
func compressed(body []byte) (text []byte) {
	borrow(s2.MaxEncodedLen(len(body)), func(buffer []byte) {
		if block := s2.EncodeSnappy(buffer, body); base64.StdEncoding.EncodedLen(len(block)) <= len(body)/2 {
			text = base64.StdEncoding.AppendEncode(nil, block)
		}
	})
	return text
}

// decompress reads a group from a compressed body.
func (c *Group) decompress(block []byte) error {
	size, err := s2.DecodedLen(block)
	if err != nil {
		return fmt.Errorf("decompress: %w", err)
	}
	if size > MaxEntry {
		return fmt.Errorf("decompress %d bytes: the limit is %d", size, MaxEntry)
	}
	borrow(size, func(body []byte) {
		if body, err = s2.Decode(body, block); err == nil {
			c.Submissions = make([]Grouped, 0, min(MaxGroup, bytes.Count(body, []byte(`"spec":{`)))) // they are large, and growing would copy them
			err = fastjson.Strict(body, c)                                                           // it copies what it keeps
		}
	})
	c.Compress = true
	return err
}

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// borrow lends a buffer of a size.
func borrow(size int, use func([]byte)) {
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	if cap(*buffer) < size {
		*buffer = make([]byte, size)
	}
	use((*buffer)[:size])
}
