package trees

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
)

type removal int

const (
	removeNothing removal = iota
	removeFiles           // and the tree, unless it has an original
	removeTree
)

// Remove deletes the tree's copy and manifest and forgets its original. It returns ErrInUse while
// the tree is leased, received or compared. Removing an unknown tree succeeds.
func (c *Cache) Remove(id ID) error {
	return c.remove(id, func(*tree) removal { return removeTree })
}

// RemoveCopy is like Remove, but a tree with an original remains registered.
func (c *Cache) RemoveCopy(id ID) error {
	return c.remove(id, func(*tree) removal { return removeFiles })
}

// remove calls choose with c.mu held.
func (c *Cache) remove(id ID, choose func(*tree) removal) error {
	err := c.detach(id, choose)
	if err == nil {
		err = c.emptyTrash()
	}
	if err != nil {
		return fmt.Errorf("remove tree %.12s: %w", id, err)
	}
	return nil
}

// detach takes a tree or its copy out of use, and moves it to the trash.
func (c *Cache) detach(id ID, choose func(*tree) removal) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	c.mu.Lock()
	t := c.trees[id]
	if t == nil || choose(t) == removeNothing {
		c.mu.Unlock()
		return nil
	}
	if t.holds > 0 {
		c.mu.Unlock()
		return ErrInUse
	}
	paths := []string{t.path(progressFile), t.path(partialDir), t.path(copyDir)}
	if choose(t) == removeTree || t.original.dir == "" {
		paths = []string{t.dir}
		delete(c.trees, id)
	}
	t.hasCopy = false
	t.hasPartial = false
	t.have = nil
	t.space.forget()
	t.supersedePatches()
	t.receiving <- struct{}{} // free, because nothing holds the tree
	c.mu.Unlock()
	defer func() { <-t.receiving }()

	for _, path := range paths {
		if err := c.moveToTrash(path); err != nil {
			// What is still on disk stays known, so that the removal can be repeated.
			c.mu.Lock()
			defer c.mu.Unlock()
			if fsutil.Lexists(t.dir) {
				c.trees[id] = t
				t.hasCopy, t.hasPartial = fsutil.Lexists(t.path(copyDir)), fsutil.Lexists(t.path(partialDir))
			}
			return err
		}
	}
	return nil
}

// moveToTrash renames path durably, so that no crash leaves a partly deleted copy in place.
func (c *Cache) moveToTrash(path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && info.IsDir() {
		// Moving a directory to another parent requires permission to write to it.
		err = os.Chmod(path, info.Mode()|0o200)
	}
	if err == nil && !fsutil.Lexists(filepath.Join(c.dir, trashDir)) {
		err = c.makeDirs()
	}
	if err != nil {
		return err
	}
	return atomicfile.Rename(path, filepath.Join(c.dir, trashDir, rand.Text()))
}

// emptyTrash also deletes what an interrupted removal left.
func (c *Cache) emptyTrash() error {
	c.sweeping.Lock()
	defer c.sweeping.Unlock()
	trash := filepath.Join(c.dir, trashDir)
	// While c.changing is free, all renames into the trash are durable.
	c.changing.Lock()
	entries, err := os.ReadDir(trash)
	c.changing.Unlock()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if len(entries) == 0 {
		return err
	}
	for _, e := range entries {
		err = errors.Join(err, removeAll(unix.AT_FDCWD, filepath.Join(trash, e.Name())))
	}
	c.sharingChanged()
	return err
}
