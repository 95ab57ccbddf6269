//go:build full

package treesync

import (
	"bufio"
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/cluster/archive/trees"
)

// roundTrip sends content as a delta against old, and returns the bytes sent in both directions.
func roundTrip(t *testing.T, old, content []byte) int {
	var sums, ops bytes.Buffer
	b, err := sign(&sums, bytes.NewReader(old))
	check(t, err)
	sent := sums.Len()
	s, err := readSignatures(&sums)
	check(t, err)
	check(t, s.diff(bufio.NewWriter(&ops), bytes.NewReader(content)))
	sent += ops.Len()
	got, err := io.ReadAll(b.patch(&ops))
	if err != nil || !bytes.Equal(got, content) {
		t.Fatalf("patched %d bytes, want %d: %v", len(got), len(content), err)
	}
	return sent
}

func TestDeltaIsSmall(t *testing.T) {
	old := noise(1, 200_000)
	for name, content := range map[string][]byte{
		"same":     old,
		"inserted": slices.Concat(old[:50_000], []byte("new"), old[50_000:]),
		"removed":  slices.Concat(old[:50_000], old[90_001:]),
		"moved":    slices.Concat(old[150_000:], old[:150_000]),
		"repeated": slices.Concat(old, old),
	} {
		if sent := roundTrip(t, old, content); sent > len(old)/20 {
			t.Errorf("%s: sent %d bytes", name, sent)
		}
	}
}

func FuzzDelta(f *testing.F) {
	f.Add([]byte{}, []byte{})
	f.Add(make([]byte, 5000), make([]byte, 7000))
	f.Add(noise(1, 3000), noise(1, 2000))
	f.Add(noise(1, 3000), []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1, 2})
	f.Fuzz(func(t *testing.T, old, content []byte) {
		roundTrip(t, old, content)
		// Arbitrary operations may fail, but must not panic.
		b, err := sign(io.Discard, bytes.NewReader(old))
		check(t, err)
		_, _ = io.Copy(io.Discard, b.patch(bytes.NewReader(content)))
	})
}

func FuzzHave(f *testing.F) {
	f.Add([]byte{}, []byte{0xff, 0xff})
	f.Add([]byte{0x0f, 0x11, 0}, []byte{0xff, 0x11, 0x81, 1})
	f.Add([]byte{0, 1, 0}, []byte{0x80, 1, 1})
	f.Fuzz(func(t *testing.T, before, now []byte) {
		var want []int
		for i := range 8 * len(now) {
			if trees.Bitmap(now).Has(i) && !trees.Bitmap(before).Has(i) {
				want = append(want, i)
			}
		}
		if got, ok := decodeHave(encodeHave(before, now), 8*len(now)); !ok || !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		if got, _ := decodeHave(before, 100); len(got) > 0 && got[len(got)-1] >= 100 {
			t.Errorf("decoded pieces beyond the tree: %v", got)
		}
	})
}
