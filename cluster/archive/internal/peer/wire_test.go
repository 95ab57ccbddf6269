//go:build full

package peer

import "testing"

func FuzzChunks(f *testing.F) {
	f.Add([]byte{0, 0})
	f.Add(append([]byte{0, 1}, make([]byte, chunkHead)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		chunks, err := DecodeChunks(data)
		if err != nil {
			return
		}
		n := 2
		for _, c := range chunks {
			n += chunkHead + len(c.Stored)
		}
		if n != len(data) {
			t.Errorf("%d of %d bytes are in chunks", n, len(data))
		}
	})
}
