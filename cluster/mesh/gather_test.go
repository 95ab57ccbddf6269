package mesh

import (
	"bytes"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
)

// wire notes what is written to it, and breaks after some calls if told so.
type wire struct {
	net.Conn
	calls, breaks int
	sent          []byte
	comes         []byte // what is read
	reads         int
}

func (w *wire) Read(p []byte) (int, error) {
	if w.reads++; len(w.comes) == 0 {
		return 0, io.EOF
	}
	n := copy(p, w.comes)
	w.comes = w.comes[n:]
	return n, nil
}

func (w *wire) Write(p []byte) (int, error) {
	if w.calls++; w.calls == w.breaks {
		return 0, errors.New("cut")
	}
	w.sent = append(w.sent, p...)
	return len(p), nil
}

func TestRecordsOfOneWriteGoTogether(t *testing.T) {
	w := &wire{}
	g := &gather{Conn: w, buffers: &sync.Pool{}}
	record := bytes.Repeat([]byte{1}, 16<<10)
	var want []byte
	write := func(p []byte) {
		if n, err := g.Write(p); n != len(p) || err != nil {
			t.Fatal(n, err)
		}
		want = append(want, p...)
	}
	write([]byte("hello")) // nobody gathers: it goes at once
	if w.calls != 1 {
		t.Errorf("%d calls, want 1", w.calls)
	}
	g.begin()
	for range 64 {
		write(record)
	}
	write([]byte("the end"))
	if err := g.end(); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(w.sent, want) {
		t.Errorf("%d bytes arrived, want %d", len(w.sent), len(want))
	}
	if w.calls > 10 {
		t.Errorf("a MiB took %d calls", w.calls)
	}
}

// What was gathered by one of two writers does not wait for the other, and nothing is lost between them.
func TestTwoWritersGather(t *testing.T) {
	w := &wire{}
	g := &gather{Conn: w, buffers: &sync.Pool{}}
	var both sync.WaitGroup
	for i := range 2 {
		both.Go(func() {
			for range 1000 {
				g.begin()
				if _, err := g.Write(bytes.Repeat([]byte{byte(i)}, 1000)); err != nil {
					t.Error(err)
				}
				if err := g.end(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	both.Wait()
	if ones := bytes.Count(w.sent, []byte{1}); ones != 1_000_000 || len(w.sent) != 2_000_000 {
		t.Errorf("%d bytes, %d of the second writer", len(w.sent), ones)
	}
}

// A stream with a hole must not go on, whoever writes next.
func TestNothingFollowsWhatWasLost(t *testing.T) {
	w := &wire{breaks: 2}
	g := &gather{Conn: w, buffers: &sync.Pool{}}
	g.begin()
	_, _ = g.Write(make([]byte, gatherLimit))
	_, _ = g.Write(make([]byte, gatherLimit))
	if g.end() == nil {
		t.Error("the end says nothing of the loss")
	}
	if _, err := g.Write([]byte("more")); err == nil || len(w.sent) != gatherLimit {
		t.Errorf("%d bytes were sent, %v", len(w.sent), err)
	}
}

// Who gets much is given it in few calls; who gets little keeps no memory for it.
func TestMuchIsReadTogether(t *testing.T) {
	little := &gather{Conn: &wire{comes: []byte("a heartbeat")}}
	if got, err := io.ReadAll(little); err != nil || string(got) != "a heartbeat" || little.in != nil {
		t.Errorf("%q, %v, a buffer: %t", got, err, little.in != nil)
	}
	want := make([]byte, 4<<20)
	for i := range want {
		want[i] = byte(i / 1000)
	}
	w := &wire{comes: want}
	var got []byte
	record := make([]byte, fullRecord+100)
	for g := (&gather{Conn: w}); ; {
		n, err := g.Read(record)
		got = append(got, record[:n]...)
		if err != nil {
			break
		}
	}
	if !bytes.Equal(got, want) {
		t.Errorf("%d bytes, want %d", len(got), len(want))
	}
	if w.reads > 40 {
		t.Errorf("4 MiB took %d calls", w.reads)
	}
}
