//go:build full

package store

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

func TestMain(m *testing.M) {
	if powerloss.Serve() {
		return
	}
	os.Exit(leaks.Verify(m.Run()))
}

func noise(seed uint64, n int) []byte {
	p := make([]byte, n)
	r := rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)})
	_, _ = r.Read(p) // never fails
	return p
}

func open(t testing.TB, dir string) *Store {
	t.Helper()
	s, err := Open(dir, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func write(t testing.TB, s *Store, p []byte) Content {
	t.Helper()
	pins := s.Pin()
	defer pins.Release()
	c, err := s.Write(t.Context(), bytes.NewReader(p), pins)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func read(t testing.TB, s *Store, c Content) []byte {
	t.Helper()
	f, err := s.Read(c)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	p, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestContentComesBack(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	var all [][]byte
	var kept []Content
	for i, n := range []int{0, 1, 100, MinChunk, MinChunk + 1, MaxChunk, pieceSize - 1, pieceSize, pieceSize + 1, 9 << 20} {
		all = append(all, noise(uint64(i), n), bytes.Repeat([]byte{byte(i), 'a'}, n/2))
	}
	for _, p := range all {
		kept = append(kept, write(t, s, p))
	}
	check := func(s *Store) {
		t.Helper()
		for i, c := range kept {
			if got := read(t, s, c); !bytes.Equal(got, all[i]) {
				t.Errorf("content %d of %d bytes came back as %d other ones", i, len(all[i]), len(got))
			}
		}
	}
	check(s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = open(t, dir)
	check(s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(dir, "index")); err != nil {
		t.Fatal(err)
	}
	check(open(t, dir))
}

func TestAChangeCostsItsOwnSize(t *testing.T) {
	s := open(t, t.TempDir())
	p := noise(1, 16<<20)
	write(t, s, p)
	before, err := s.Size()
	if err != nil {
		t.Fatal(err)
	}
	next := append(append(bytes.Clone(p[:5<<20]), noise(2, 640<<10)...), p[5<<20:]...)
	c := write(t, s, next)
	if err := s.Sync(nil); err != nil {
		t.Fatal(err)
	}
	after, err := s.Size()
	if err != nil {
		t.Fatal(err)
	}
	if more := after - before; more > 3<<20 {
		t.Errorf("640 KiB were put into the middle of 16 MiB, and %d bytes were stored", more)
	}
	if !bytes.Equal(read(t, s, c), next) {
		t.Error("the second version came back as another one")
	}
}

// TestKilledWhileWriting opens what a process has left behind that never closed its pack, with junk behind the last record.
func TestKilledWhileWriting(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	p := noise(3, 3<<20)
	c := write(t, s, p)
	copied := t.TempDir()
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(packName(copied, 1), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.Write(noise(4, 1000))
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	if got := read(t, open(t, copied), c); !bytes.Equal(got, p) {
		t.Error("what was written before the kill is gone")
	}
}

func TestFlippedBitsAreFound(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	p := noise(5, 1<<20)
	c := write(t, s, p)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(packName(dir, 1))
	if err != nil {
		t.Fatal(err)
	}
	data[200_000] ^= 4
	if err := os.WriteFile(packName(dir, 1), data, 0o600); err != nil {
		t.Fatal(err)
	}
	s = open(t, dir)
	f, err := s.Read(c)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(f); !errors.Is(err, ErrDamaged) {
		t.Fatalf("a flipped bit was read: %v", err)
	}
	write(t, s, p) // heals: what was damaged is lacking now
	if got := read(t, s, c); !bytes.Equal(got, p) {
		t.Error("content that was written again does not come back")
	}
}

func BenchmarkSplit(b *testing.B) {
	s := open(b, b.TempDir())
	p := noise(1, 256<<20)
	b.SetBytes(int64(len(p)))
	for b.Loop() {
		if err := s.Split(b.Context(), bytes.NewReader(p), func(p *Piece) error { p.Free(); return nil }); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkCut(b *testing.B) {
	p := noise(1, 64<<20)
	b.SetBytes(int64(len(p)))
	for b.Loop() {
		for q := p; len(q) > 0; {
			q = q[cut(q, true):]
		}
	}
}

func BenchmarkSum(b *testing.B) {
	p := noise(1, 64<<20)
	codec, err := newCodec()
	if err != nil {
		b.Fatal(err)
	}
	defer codec.close()
	b.SetBytes(int64(len(p)))
	for b.Loop() {
		for q := p; len(q) > 0; q = q[128<<10:] {
			codec.sum(q[:128<<10])
		}
	}
}

// Content is named alike whichever way it was summed, in whole shares and in others.
func TestSumsAgree(t *testing.T) {
	p := noise(2, MaxChunk)
	codec, err := newCodec()
	if err != nil {
		t.Fatal(err)
	}
	defer codec.close()
	for _, n := range []int{0, 1, 1024, 16 << 10, 48<<10 - 1, 48 << 10, 48<<10 + 1, 96 << 10, 100_000, 128 << 10, MaxChunk} {
		if codec.sum(p[:n]) != Sum(p[:n]) {
			t.Errorf("the sum of %d bytes is another one", n)
		}
	}
}

func TestPruneKeepsWhatIsUsed(t *testing.T) {
	s := open(t, t.TempDir())
	s.limit = 4 << 20
	var kept []Content
	var all [][]byte
	for i := range 24 {
		all = append(all, noise(uint64(i), 1<<20))
		kept = append(kept, write(t, s, all[i]))
	}
	used := kept[:3]
	pins := s.Pin() // somebody is told that the last is here, and has no listing yet
	if lacks, err := s.Lacks([]Digest{kept[23].Digest}, pins); err != nil || lacks[0] {
		t.Fatal(lacks, err)
	}
	freed, err := s.Prune(t.Context(), func(keep func(Content) error) error {
		for _, c := range used {
			if err := keep(c); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil || freed < 16<<20 {
		t.Errorf("freed %d bytes, %v", freed, err)
	}
	for i := range used {
		if !bytes.Equal(read(t, s, used[i]), all[i]) {
			t.Errorf("content %d is used, and gone", i)
		}
	}
	if _, err := s.Get(kept[23].Digest); err != nil {
		t.Errorf("what was pinned is gone: %v", err)
	}
	pins.Release()
	if _, err := s.Read(kept[5]); !errors.Is(err, ErrMissing) {
		t.Errorf("what nobody uses is there: %v", err)
	}
	write(t, s, all[5])
}
