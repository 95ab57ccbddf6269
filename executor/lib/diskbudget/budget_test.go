//go:build linux

package diskbudget

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

const mib = 1 << 20

// smallBudget returns the budget of a disk of 64 MiB with a floor of 8 MiB, and a function that
// sets the size of a file on it.
func smallBudget(t *testing.T) (*Budget, func(size int)) {
	dir := t.TempDir()
	needs.Disk(t, dir, "size=64m")
	return New(dir, func(int64) int64 { return 8 * mib }), func(size int) {
		if err := os.WriteFile(filepath.Join(dir, "file"), make([]byte, size), 0o600); err != nil {
			t.Error(err)
		}
	}
}

func TestUsesYieldInOrder(t *testing.T) {
	b, resize := smallBudget(t)
	resize(51 * mib)
	want := map[Use]int64{Spare: -11 * mib, Cache: -mib, Copy: mib, Input: -3 * mib, Record: 3 * mib, Run: 5 * mib, Upload: 9 * mib}
	for use, room := range want {
		if got := b.Room(use); got != room {
			t.Errorf("Room(%d) = %d, want %d", use, got, room)
		}
	}
	demand := b.Demand(Input)
	demand.Set(4 * mib)
	if copies, runs := b.Room(Copy), b.Room(Run); copies != -7*mib || runs != want[Run] {
		t.Errorf("with a demand, copies have %d and runs %d", copies, runs)
	}
	if demand.Set(0); b.Room(Copy) != want[Copy] {
		t.Error("a withdrawn demand still counts")
	}
}

func TestClaim(t *testing.T) {
	b, resize := smallBudget(t)
	synctest.Test(t, func(t *testing.T) {
		b = New(b.dir, b.floor) // its channels must belong to the bubble
		resize(40 * mib)
		b.Offer(Cache, 10*mib)
		began := time.Now()
		if lack := b.Claim(t.Context(), Input, 30*mib); lack != 22*mib || time.Since(began) > 0 {
			t.Errorf("a hopeless claim lacks %d after %v", lack, time.Since(began))
		}
		if lack := b.Claim(t.Context(), Input, 12*mib); lack != 4*mib || b.Room(Cache) < 0 {
			t.Errorf("a claim to which nothing yields lacks %d, and leaves the cache %d", lack, b.Room(Cache))
		}
		go func() {
			b.Await(t.Context(), time.Hour)
			resize(40*mib + int(b.Room(Cache)))
		}()
		synctest.Wait()
		if lack := b.Claim(t.Context(), Input, 12*mib); lack != 0 {
			t.Errorf("a claim lacks %d after the cache has yielded", lack)
		}
	})
}
