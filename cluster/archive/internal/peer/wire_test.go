package peer

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestBusyOnlyWhileBulkDataMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a Activity
		near, far := net.Pipe()
		defer near.Close()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		l := NewLink("other", near, &a)
		if err := l.Write(FrameTail, make([]byte, 1000)); err != nil || a.Busy() {
			t.Errorf("after a log line: busy %v, error %v", a.Busy(), err)
		}
		if err := l.Write(FrameChunks, make([]byte, 1<<20)); err != nil || !a.Busy() {
			t.Errorf("after a part of a checkpoint: busy %v, error %v", a.Busy(), err)
		}
		<-time.After(time.Second) // fake time
		if a.Busy() {
			t.Error("still busy a second later")
		}
	})
}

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
