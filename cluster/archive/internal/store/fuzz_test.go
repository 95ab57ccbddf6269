//go:build full

package store

import (
	"bytes"
	"os"
	"testing"
)

func FuzzListing(f *testing.F) {
	data, err := EncodeListing([]Entry{{Path: "a", Mode: 0o755, Content: Content{Digest: Sum([]byte("x")), Size: 1}}, {Path: "b", Link: "a"}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		entries, err := DecodeListing(data)
		if err != nil {
			return
		}
		for _, e := range entries {
			if !ValidPath(e.Path) || e.Content.Size < 0 {
				t.Errorf("read the entry %+v", e)
			}
		}
		if _, err := EncodeListing(entries); err != nil {
			t.Errorf("what was read cannot be written: %v", err)
		}
	})
}

func FuzzParts(f *testing.F) {
	f.Add(encodeParts([]Part{{Sum([]byte("x")), 5}, {Sum([]byte("y")), 6}}), int64(11))
	f.Fuzz(func(t *testing.T, data []byte, size int64) {
		parts, err := DecodeParts(data, size)
		if err != nil {
			return
		}
		sum := int64(0)
		for _, p := range parts {
			sum += int64(p.Size)
		}
		if sum != size || !bytes.Equal(encodeParts(parts), data) {
			t.Errorf("%d parts have %d bytes, want %d", len(parts), sum, size)
		}
	})
}

// FuzzPack opens a store whose only pack is what somebody made of it.
func FuzzPack(f *testing.F) {
	s := open(f, f.TempDir())
	write(f, s, []byte("content"))
	if err := s.Close(); err != nil {
		f.Fatal(err)
	}
	data, err := os.ReadFile(packName(s.dir, 1))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	f.Add(data[:60])
	f.Fuzz(func(t *testing.T, data []byte) {
		dir := t.TempDir()
		if err := os.WriteFile(packName(dir, 1), data, 0o600); err != nil {
			t.Fatal(err)
		}
		s := open(t, dir)
		if got, err := s.Get(Sum([]byte("content"))); err == nil && string(got) != "content" {
			t.Errorf("read %q", got)
		}
		write(t, s, []byte("more"))
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
}

// FuzzIndex opens a store whose index is anything.
func FuzzIndex(f *testing.F) {
	f.Add([]byte(indexMagic), uint16(3))
	f.Fuzz(func(t *testing.T, junk []byte, at uint16) {
		dir := t.TempDir()
		s := open(t, dir)
		c := write(t, s, noise(1, 200_000))
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		file, err := os.OpenFile(s.index.path, os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := file.WriteAt(junk, int64(at)); err != nil {
			t.Fatal(err)
		}
		file.Close()
		s = open(t, dir)
		write(t, s, noise(1, 200_000))
		if f, err := s.Read(c); err == nil {
			f.Close()
		}
	})
}
