package fsm

import (
	"bytes"
	"encoding/base64"
	"fmt"

	"github.com/klauspost/compress/s2"

	"github.com/deveronica/cvlab/fsm/lib/strictjson"
)

// compressed returns the body of an entry in Snappy's block format, as base64. It returns nil if
// that would not halve its size.
func compressed(body []byte) []byte {
	block := s2.EncodeSnappy(nil, body)
	if base64.StdEncoding.EncodedLen(len(block)) > len(body)/2 {
		return nil
	}
	return base64.StdEncoding.AppendEncode(nil, block)
}

// decompress decodes a group from a compressed body.
func (c *Group) decompress(block []byte) error {
	size, err := s2.DecodedLen(block)
	if err != nil {
		return fmt.Errorf("decompress: %w", err)
	}
	if size > MaxEntry {
		return fmt.Errorf("decompress %d bytes: the limit is %d", size, MaxEntry)
	}
	body, err := s2.Decode(nil, block)
	if err != nil {
		return fmt.Errorf("decompress: %w", err)
	}
	c.Compress = true
	// They are large, and growing the slice would copy them.
	c.Submissions = make([]Grouped, 0, min(MaxGroup, bytes.Count(body, []byte(`"spec":{`))))
	return strictjson.Unmarshal(body, c)
}
