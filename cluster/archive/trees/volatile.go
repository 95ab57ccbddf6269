package trees

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/executor/lib/localdata"
)

// The limits on the volatile files that are saved for one version. The others count as data.
const (
	maxSavedFiles = 10_000
	maxSavedBytes = 1 << 30
)

// isVolatile reports whether a path in a dataset looks like a lock or cache that readers rewrite.
// That is a guess, so the registered content is saved rather than ignored.
func (h *Header) isVolatile(path string) bool {
	return h.Kind == Dataset && localdata.IsVolatile(path)
}

// isDisposable reports whether an entry holds no data. It travels, but a difference in it makes no
// new version.
func (h *Header) isDisposable(e *entry) bool {
	if h.Kind == Environment {
		return strings.HasSuffix(e.path, "/__pycache__") || strings.Contains(e.path, "/__pycache__/")
	}
	isEmpty := e.isFile() && e.size == 0
	return h.isVolatile(e.path) && (isEmpty || e.isSharedMemory() || localdata.InScratchDir(e.path))
}

// isSharedMemory reports whether a file is the shared memory of LMDB or SQLite. The first process
// that opens the database initializes it, so zeros replace content that was lost before it was
// saved.
func (e *entry) isSharedMemory() bool {
	const sqliteRegion = 32 << 10
	_, name := split(e.path)
	isLMDB := name == "lock.mdb" || strings.HasSuffix(name, "mdb-lock")
	isSQLite := strings.HasSuffix(name, "-shm") && e.size%sqliteRegion == 0
	return e.isFile() && !e.isLarge() && (isLMDB || isSQLite)
}

func (t *tree) savedPath(e *entry) string { return filepath.Join(t.dir, savedDir, e.digest.String()) }

func (t *tree) hasSaved(e *entry) bool {
	info, err := os.Stat(t.savedPath(e))
	return err == nil && info.Size() == e.size
}

// restorable returns a function that reports whether the tree can do without an entry of its
// original. That function reads no file, because a walker has the owner's permissions, and cannot
// enter the cache.
func (t *tree) restorable() func(*entry) bool {
	sizes := map[string]int64{}
	saved, _ := os.ReadDir(t.path(savedDir)) // most trees have none
	for _, file := range saved {
		if info, err := file.Info(); err == nil {
			sizes[file.Name()] = info.Size()
		}
	}
	return func(e *entry) bool {
		return t.isVolatile(e.path) && (e.size == 0 || e.isSharedMemory() || sizes[e.digest.String()] == e.size)
	}
}

// saveVolatile saves the volatile files of an original, smallest first. They are synced, because
// the original may have changed by the time that a damaged one is noticed.
func (c *Cache) saveVolatile(ctx context.Context, t *tree, found *scanned) error {
	if len(found.volatile) == 0 {
		return nil
	}
	owner, err := c.accountOf(ctx, t.Owner)
	if err := errors.Join(err, os.MkdirAll(t.path(savedDir), 0o700)); err != nil {
		return err
	}
	files := copier{owner: owner}
	defer files.close()
	slices.SortStableFunc(found.volatile, func(a, b entry) int { return cmp.Compare(a.size, b.size) })
	var total int64
	var failure error
	for _, e := range found.volatile {
		total += e.size
		if total > maxSavedBytes || t.hasSaved(&e) || (e.isLarge() && c.checkFree(e.size) != nil) {
			continue
		}
		temp := filepath.Join(c.dir, tempDir, rand.Text())
		err := files.copy(ctx, &e, join(found.origin.real, e.path), temp)
		if err == nil {
			err = commitFile(temp, t.savedPath(&e))
			c.resized(t)
		}
		if err != nil {
			failure = err
			_ = os.Remove(temp) // Open removes what is left
		}
	}
	return failure
}

// commitFile renames a file once its content is durable.
func commitFile(from, to string) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(from, to)
}

// readSaved sets the content of the parts that were saved.
func (t *tree) readSaved(parts []part) {
	files := cursor{root: unix.AT_FDCWD}
	defer files.close()
	for i, p := range parts {
		if !t.isVolatile(p.file.path) || !t.hasSaved(p.file) {
			continue
		}
		data := make([]byte, p.length)
		if readAt(&files, t.savedPath(p.file), data, p.offset, new(unix.Stat_t)) == nil && store.Sum(data) == p.digest {
			parts[i].content = data
		}
	}
}
