package archive

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestBusyOnlyWhileBulkDataMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a Archive
		near, far := net.Pipe()
		defer near.Close()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		l := newLink("other", near, &a.bulk)
		if err := l.write(frameTail, make([]byte, 1000)); err != nil || a.Busy() {
			t.Errorf("after a log line: busy %v, error %v", a.Busy(), err)
		}
		if err := l.write(frameChunks, make([]byte, 1<<20)); err != nil || !a.Busy() {
			t.Errorf("after a part of a checkpoint: busy %v, error %v", a.Busy(), err)
		}
		<-time.After(time.Second) // fake time
		if a.Busy() {
			t.Error("still busy a second later")
		}
	})
}
