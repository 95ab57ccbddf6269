//go:build full

package store

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

// trial uses a store whose disk may fail, and remembers what it has acknowledged.
type trial struct {
	t     *testing.T
	s     *Store
	saved promises
}

func (tr *trial) open(dir string) {
	tr.s = open(tr.t, dir)
	tr.s.limit = 5000 // two chunks
}

func text(seed uint64) string { return string(noise(seed, 3000)) }

// save stores some chunks. Another caller syncs first, and so may be the one to see a failure.
func (tr *trial) save(seeds ...uint64) error {
	pins := tr.s.Pin()
	defer pins.Release()
	for _, seed := range seeds {
		if _, err := tr.s.Write(tr.t.Context(), bytes.NewReader([]byte(text(seed))), pins); err != nil {
			return err
		}
	}
	_ = tr.s.Sync(nil)
	if err := tr.s.Sync(pins); err != nil {
		return err
	}
	for _, seed := range seeds {
		tr.saved[text(seed)] = 0
	}
	return nil
}

// prune removes a chunk, which moves its neighbor.
func (tr *trial) prune(seed uint64) error {
	delete(tr.saved, text(seed))
	_, err := tr.s.Prune(tr.t.Context(), func(keep func(Content) error) (err error) {
		for text := range tr.saved {
			err = errors.Join(err, keep(Content{Digest: Sum([]byte(text))}))
		}
		return err
	})
	return err
}

// kill opens the store again without closing it.
func (tr *trial) kill() error {
	tr.s.closed = true
	tr.s.codec.close()
	err := tr.s.index.close()
	if tr.s.pack != nil {
		err = errors.Join(err, tr.s.pack.file.Close())
	}
	tr.open(tr.s.dir)
	return err
}

// run takes the store through all its writes, and returns their errors.
func (tr *trial) run() (failed error) {
	for i, step := range []func() error{
		func() error { return tr.save(1) },
		func() error { return tr.save(2, 3) },
		func() error { return tr.prune(1) },
		func() error {
			tr.s.index.entries = uint64(tr.s.index.buckets) * perBucket * 6 / 10 // it must grow
			return tr.save(4, 5, 6)
		},
		tr.kill,
		func() error {
			tr.s.limit = packLimit // so that Prune seals the pack that it rewrites
			return errors.Join(tr.save(7, 9), tr.prune(9))
		},
		func() error {
			defer tr.open(tr.s.dir)
			return tr.s.Close()
		},
		func() error { _, err := tr.s.Scrub(0); return err },
	} {
		failed = errors.Join(failed, step())
		for text := range tr.saved {
			if _, err := tr.s.Get(Sum([]byte(text))); err != nil {
				tr.t.Fatalf("after step %d, an acknowledged chunk cannot be read: %v", i, err)
			}
		}
	}
	return failed
}

// Each write fails in turn: alone, with the next one, which may clean up, and with all later ones.
func TestEachWriteFails(t *testing.T) {
	needs.Slow(t)
	disk := powerloss.New(t)
	for _, count := range []int{1, 2, math.MaxInt} {
		for skip, more := 0, true; more && !t.Failed(); skip++ {
			t.Run(fmt.Sprintf("skip=%d,count=%d", skip, min(count, 99)), func(t *testing.T) {
				more = false
				must(t, os.RemoveAll(filepath.Join(disk.Dir, "archive")))
				tr := &trial{t: t, saved: promises{}}
				tr.open(filepath.Join(disk.Dir, "archive", "packs"))
				must(t, tr.save(10, 11))
				disk.Settle()
				_, err := disk.Fail(powerloss.Fault{Skip: skip, Count: count})
				must(t, err)
				defer func() { _, _ = disk.Fail(powerloss.Fault{}) }()
				result := tr.run()
				failed, err := disk.Fail(powerloss.Fault{})
				must(t, err)
				if len(failed) == 0 {
					must(t, result)
					return
				}
				more = true
				t.Log("first failed:", failed[0])
				during := disk.Image()
				acknowledged := tr.saved
				tr.saved = maps.Clone(acknowledged)

				must(t, tr.save(1, 2, 3, 4, 5, 6, 7, 8), tr.prune(2))
				for text := range tr.saved {
					_, err := tr.s.Get(Sum([]byte(text)))
					must(t, err)
				}
				t.Setenv(proc.BootIDVariable, "00000000-0000-4000-8000-00000000b007")
				must(t, acknowledged.check(powerloss.Crash{Dir: during}), tr.saved.check(powerloss.Crash{Dir: disk.Image()}))
			})
		}
	}
}

// A sync that fails and cannot cut the pack back must not succeed later without the lost chunks.
func TestAFailedSyncIsNotRepeated(t *testing.T) {
	disk := powerloss.New(t)
	tr := &trial{t: t, saved: promises{}}
	tr.open(filepath.Join(disk.Dir, "archive", "packs"))
	tr.s.limit = packLimit
	must(t, tr.save(1))
	write(t, tr.s, []byte(text(2)))
	_, err := disk.Fail(powerloss.Fault{Match: packSuffix, Count: 2})
	must(t, err)
	for range 2 {
		if tr.s.Sync(nil) == nil {
			t.Fatal("a sync has succeeded without the chunk")
		}
	}
	must(t, tr.save(2), tr.saved.check(powerloss.Crash{Dir: disk.Image()}))
}

func TestALargeIndexIsRebuiltInSteps(t *testing.T) {
	s := open(t, t.TempDir())
	var digests []Digest
	for range mostFresh/packRows + 2 {
		var chunks []Chunk
		for range packRows {
			data := fmt.Append(nil, len(digests))
			digests = append(digests, Sum(data))
			chunks = append(chunks, Chunk{Digest: Sum(data), Size: len(data), Stored: data})
		}
		must(t, s.Put(nil, chunks...))
	}
	must(t, os.Remove(s.index.path), s.Renew())
	if len(s.fresh) >= mostFresh {
		t.Errorf("%d chunks are in memory", len(s.fresh))
	}
	lacks, err := s.Lacks(digests, nil)
	if err != nil || slices.Contains(lacks, true) {
		t.Errorf("chunks are missing; error: %v", err)
	}
}
