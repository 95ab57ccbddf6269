//go:build full

package store

import (
	"encoding/binary"
	"testing"

	"pgregory.net/rapid"
)

// TestIndexIsAMap holds the table in the file against a map, with digests that fill a few buckets.
func TestIndexIsAMap(t *testing.T) {
	outer := t
	rapid.Check(t, func(t *rapid.T) {
		x, err := openIndex(outer.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		defer x.close()
		want := map[Digest]place{}
		digest := rapid.Custom(func(t *rapid.T) Digest {
			var d Digest
			binary.LittleEndian.PutUint32(d[:], rapid.Uint32Range(0, 40).Draw(t, "home"))
			binary.LittleEndian.PutUint32(d[4:], rapid.Uint32Range(0, 20).Draw(t, "rest"))
			return d
		})
		t.Repeat(map[string]func(*rapid.T){
			"put": func(t *rapid.T) {
				for range 20 {
					d, p := digest.Draw(t, "digest"), place{rapid.Uint32Range(1, 9).Draw(t, "pack"), 7}
					if err := x.put(d, p); err != nil {
						t.Fatal(err)
					}
					want[d] = p
				}
			},
			"remove": func(t *rapid.T) {
				d, pack := digest.Draw(t, "digest"), rapid.Uint32Range(1, 9).Draw(t, "pack")
				if err := x.remove(d, pack); err != nil {
					t.Fatal(err)
				}
				if want[d].pack == pack {
					delete(want, d)
				}
			},
			"double": func(t *rapid.T) {
				if x.buckets < 2*leastBucket {
					if err := x.double(); err != nil {
						t.Fatal(err)
					}
				}
			},
			"": func(t *rapid.T) {
				for d, p := range want {
					if got, ok, err := x.get(d); err != nil || !ok || got != p {
						t.Fatalf("%x is at %v, found %v, %v, %v", d[:8], p, got, ok, err)
					}
				}
				if x.entries != uint64(len(want)) {
					t.Fatalf("%d entries are counted, there are %d", x.entries, len(want))
				}
			},
		})
	})
}

// TestCrowdedIndexStaysSmall puts in more of one bucket than a table of any size can part.
func TestCrowdedIndexStaysSmall(t *testing.T) {
	x, err := openIndex(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer x.close()
	for i := range uint32(1000) {
		var d Digest
		binary.LittleEndian.PutUint32(d[4:], i)
		if err := x.put(d, place{1, i}); err != nil {
			t.Fatal(err)
		}
		if got, ok, err := x.get(d); err != nil || !ok || got.offset != i {
			t.Fatalf("the newest is at %v, %v, %v", got, ok, err)
		}
	}
	if x.buckets > 4*leastBucket {
		t.Errorf("%d buckets", x.buckets)
	}
}
