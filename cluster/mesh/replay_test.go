package mesh

import (
	"bytes"
	"io"
	"net"
	"sync"
	"testing"
)

// Replaying the recorded traffic of a member's connection does not open a connection.
func TestARecordedConnectionIsRefused(t *testing.T) {
	a, b := pair(t, "raft")
	cable, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer cable.Close()
	var recorded bytes.Buffer
	var copying sync.WaitGroup
	copying.Go(func() {
		near, err := cable.Accept()
		if err != nil {
			return
		}
		far, err := net.Dial("tcp", b.Addr().String())
		if err != nil {
			near.Close()
			return
		}
		copying.Go(func() { _, _ = io.Copy(near, far); near.Close() })
		_, _ = io.Copy(far, io.TeeReader(near, &recorded))
		far.Close()
	})
	first, err := a.Dial(t.Context(), b.id, cable.Addr().String(), "raft")
	if err != nil {
		t.Fatal(err)
	}
	accepted := b.accept(t, "raft")
	carries(t, first, accepted, "append entries")
	first.Close()
	accepted.Close()
	copying.Wait()

	again, err := net.Dial("tcp", b.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	if _, err := again.Write(recorded.Bytes()); err != nil {
		t.Fatal(err)
	}
	ended(t, again)
	honest := a.mustDial(t, b, "raft")
	carries(t, honest, b.accept(t, "raft"), "the next that is accepted")
}
