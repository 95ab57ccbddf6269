package code

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// unusedTreeGrace is how long a tree stays that nothing needs yet, because its submission may
// follow.
const unusedTreeGrace = 24 * time.Hour

// Delete removes a tree from this machine, if it is there. Pruning frees its space.
func (ts *Trees) Delete(d store.Digest) error {
	if err := os.Remove(ts.treePath(d)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("delete tree %s: %w", d, err)
	}
	return nil
}

// Has reports whether a tree is on this machine.
func (ts *Trees) Has(d store.Digest) bool {
	_, err := os.Stat(ts.treePath(d))
	return err == nil
}

// Evict deletes the trees that nothing needs, and returns their number.
func (ts *Trees) Evict() (evicted int, err error) {
	if ts.Needed == nil {
		return 0, nil
	}
	trees, err := ts.List()
	needed, complete := ts.Needed()
	for _, d := range trees {
		if info, serr := os.Stat(ts.treePath(d)); serr == nil && complete && !needed[d] && time.Since(info.ModTime()) >= unusedTreeGrace {
			evicted++
			err = errors.Join(err, ts.Delete(d))
		}
	}
	return evicted, err
}

// Keep calls keep for the content of all trees.
func (ts *Trees) Keep(keep func(store.Content) error) error {
	trees, err := ts.List()
	if err != nil {
		return err
	}
	for _, d := range trees {
		data, err := ts.ReadTree(d)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		entries, _ := store.DecodeListing(data) // a damaged tree is fetched again
		for _, e := range entries {
			if err := keep(e.Content); err != nil {
				return err
			}
		}
	}
	return nil
}
