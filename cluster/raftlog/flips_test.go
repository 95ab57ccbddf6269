package raftlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// wornLog creates a closed log with some history: entries that span several pages, and deleted
// entries.
func wornLog(t *testing.T) (path string) {
	t.Helper()
	dir := t.TempDir()
	l, err := Open(Options{Dir: dir, Damaged: func(err error) { t.Error(err) }, MakeRoom: func() bool { return false }, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	for i := range uint64(60) {
		err = errors.Join(err, l.Entries.StoreLog(&raft.Log{Index: i + 1, Term: 1 + i/20, Data: bytes.Repeat([]byte{byte(i)}, 700*int(i%8))}))
	}
	err = errors.Join(err, l.Entries.DeleteRange(1, 15), l.Entries.SetUint64([]byte(currentTerm), 4), l.Close())
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, logFile)
}

// contents returns everything that raft would read from a log, as text.
func contents(path string) (string, error) {
	var b strings.Builder
	s, err := surveyLog(context.Background(), path, true, func(l *raft.Log) {
		fmt.Fprintf(&b, "%d %d %d %x\n", l.Index, l.Term, l.Type, l.Data)
	})
	fmt.Fprintf(&b, "%+v", s)
	return b.String(), err
}

func TestNoBitOfALogFlipsUnnoticed(t *testing.T) {
	needs.Slow(t)
	path := wornLog(t)
	whole, err := contents(path)
	if err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	dice := rand.New(rand.NewPCG(1, 2))
	found, harmless := 0, 0
	for range 1500 {
		at := dice.IntN(len(data))
		bit := byte(1) << dice.IntN(8)
		data[at] ^= bit
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		now, err := contents(path)
		data[at] ^= bit
		switch {
		case err != nil:
			found++
		case now == whole:
			harmless++ // in a free page, or after a page's last value
		default:
			t.Fatalf("bit %#x of byte %d changes what raft reads, and nothing notices", bit, at)
		}
	}
	t.Logf("%d found, %d changed nothing", found, harmless)
	if found < 100 || harmless < 100 {
		t.Error("the flips hit only one kind of place: the test asks nothing")
	}
}

func FuzzLog(f *testing.F) {
	dir := f.TempDir()
	path := filepath.Join(dir, "raft.db")
	store, err := openStore(path)
	if err != nil {
		f.Fatal(err)
	}
	w, err := openLastIndex(dir, "boot", 0, func(err error) { f.Error(err) })
	if err != nil {
		f.Fatal(err)
	}
	sealed, err := newChecksummedLog(store, path, w, func(err error) { f.Error(err) })
	if err == nil {
		err = errors.Join(sealed.StoreLogs([]*raft.Log{{Index: 1, Term: 1, Data: []byte("a")}, {Index: 2, Term: 1, Data: make([]byte, 5000)}}),
			sealed.SetUint64([]byte("CurrentTerm"), 1), store.Close(), w.close())
	}
	if err != nil {
		f.Fatal(err)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	f.Add(data[:5000])
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, lenient := range []bool{true, false} {
			v := &logVisitor{s: &logSurvey{}, strict: !lenient, values: map[string][]byte{}}
			_ = walkBolt(t.Context(), bytes.NewReader(data), int64(len(data)), lenient, v.visit)
		}
	})
}

func FuzzWatermark(f *testing.F) {
	f.Add(mesh.Seal([]byte(`{"boot":"b","clean":true,"last":3}`)))
	f.Add([]byte("\"00000000\"\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if m, err := decodeLastIndex(data); err == nil && m.holds("") != m.Clean {
			t.Fatalf("%+v", m)
		}
	})
}

// The last-index file is on the same disk as the log, and raft waits for it too.
func TestALastIndexFileThatHangsIsNoticed(t *testing.T) {
	l, err := Open(Options{Dir: t.TempDir(), Damaged: func(err error) { t.Error(err) }, MakeRoom: func() bool { return false }, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	l.Last.mu.Lock()
	var raftLoop sync.WaitGroup
	raftLoop.Go(func() { err = l.Entries.StoreLog(&raft.Log{Index: 1, Term: 1}) })
	for deadline := time.Now().Add(10 * time.Second); ; runtime.Gosched() {
		if op, any := l.Watch.Oldest(time.Second); any && op.Name == noteLastIndex {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("nobody sees that the log waits")
		}
	}
	l.Last.mu.Unlock()
	if raftLoop.Wait(); err != nil {
		t.Error(err)
	}
}
