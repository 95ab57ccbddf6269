//go:build full

package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

// promises maps single chunks to the moment from which each must survive a power cut.
type promises map[string]powerloss.Moment

const never = powerloss.Moment(1 << 30)

// check opens a store after a power cut. Promised chunks must exist, and the store must never claim
// a chunk that it cannot read, because no peer would send that chunk again.
func (all promises) check(c powerloss.Crash) error {
	s, err := Open(filepath.Join(c.Dir, "archive", "packs"), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	defer s.Close()
	s.limit = 1 // the next chunk seals a pack, which may reuse the number of a lost one
	pins := s.Pin()
	if _, err := s.Write(context.Background(), bytes.NewReader([]byte("after the cut")), pins); err != nil {
		return err
	}
	for text, from := range all {
		d := Sum([]byte(text))
		lacks, err := s.Lacks([]Digest{d}, pins)
		if err != nil {
			return err
		}
		if lacks[0] && !c.After(from) {
			continue
		}
		if got, err := s.Get(d); err != nil || string(got) != text {
			return fmt.Errorf("a chunk (reported as lacking: %v) cannot be read: %w", lacks[0], err)
		}
	}
	return nil
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestPowerLossWhileStoring(t *testing.T) {
	disk := powerloss.New(t)
	s := open(t, filepath.Join(disk.Dir, "archive", "packs"))
	s.limit = 5000 // two chunks
	all := promises{}
	sync := func() error { return s.Sync(nil) }
	for i, sync := range []func() error{sync, sync, s.Close} {
		var texts []string
		for j := range 3 {
			texts = append(texts, string(noise(uint64(3*i+j), 3000)))
			write(t, s, []byte(texts[j]))
		}
		must(t, sync())
		for _, text := range texts {
			all[text] = disk.Now()
		}
	}
	disk.EachCrash(all.check)
}

func TestPowerLossWhilePruning(t *testing.T) {
	for _, keep := range []bool{true, false} {
		t.Run(fmt.Sprint("keep=", keep), func(t *testing.T) {
			disk := powerloss.New(t)
			s := open(t, filepath.Join(disk.Dir, "archive", "packs"))
			s.limit = 4000
			older := write(t, s, noise(0, 5000)) // fills a pack that is retained
			must(t, s.Sync(nil))
			small, large := noise(1, 100), noise(2, 3000)
			used := write(t, s, small)
			write(t, s, large)
			disk.Settle()
			freed, err := s.Prune(t.Context(), func(use func(Content) error) error {
				if keep {
					return errors.Join(use(older), use(used))
				}
				return use(older)
			})
			if err != nil || freed <= 0 {
				t.Fatalf("freed %d bytes: %v", freed, err)
			}
			all := promises{string(small): never, string(large): never}
			if keep {
				all[string(small)] = 0
			}
			disk.EachCrash(all.check)
		})
	}
}

// A killed process leaves unsynced packs, with or without a table. The next process relies on them.
func TestPowerLossAfterAKill(t *testing.T) {
	for _, sealed := range []bool{true, false} {
		t.Run(fmt.Sprint("sealed=", sealed), func(t *testing.T) {
			first := open(t, t.TempDir())
			text := noise(1, 3000)
			write(t, first, text)
			if sealed {
				must(t, first.Close())
			}
			pack, err := os.ReadFile(packName(first.dir, 1))
			disk := powerloss.New(t)
			dir := filepath.Join(disk.Dir, "archive", "packs")
			must(t, err, open(t, dir).Close(), os.WriteFile(packName(dir, 1), nil, 0o600))
			disk.Settle()
			must(t, os.WriteFile(packName(dir, 1), pack, 0o600))

			s := open(t, dir)
			write(t, s, text)
			must(t, s.Sync(nil))
			disk.EachCrash(promises{string(text): disk.Now()}.check)
		})
	}
}

func TestPowerLossAfterTheIndexHasGrown(t *testing.T) {
	disk := powerloss.New(t)
	s := open(t, filepath.Join(disk.Dir, "archive", "packs"))
	s.limit = 1
	text := noise(1, 3000)
	write(t, s, text)
	must(t, s.Sync(nil))
	disk.Settle()
	must(t, s.index.double())
	disk.EachCrash(promises{string(text): 0}.check)
}

func TestPowerLossAfterRenew(t *testing.T) {
	disk := powerloss.New(t)
	s := open(t, filepath.Join(disk.Dir, "archive", "packs"))
	must(t, os.RemoveAll(filepath.Join(disk.Dir, "archive")))
	disk.Settle()
	must(t, s.Renew())
	text := noise(1, 3000)
	write(t, s, text)
	must(t, s.Sync(nil))
	disk.EachCrash(promises{string(text): disk.Now()}.check)
}
