package trees

import (
	"cmp"
	"context"
	"os"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// EqualFiles returns the local files that have the content of a tree's entry. files maps paths in
// the tree to local files. It reads only those and the manifest, so a file server cannot delay it.
func (c *Cache) EqualFiles(ctx context.Context, id ID, files map[string]string) (same []string, err error) {
	f, err := c.Manifest(id)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	entries, _, err := newDecoder(f)
	if err != nil {
		return nil, err
	}
	buf := make([]byte, PieceSize)
	for e := new(entry); entries.next(e); {
		switch file, listed := files[e.path]; {
		case !listed:
		case e.isFile() && e.hasContentOf(ctx, file, buf), e.typ == typeLink && e.hasTargetOf(file):
			same = append(same, file)
		}
	}
	return same, entries.err
}

// FindPath returns the first path in a tree that matches, or "".
func (c *Cache) FindPath(ctx context.Context, id ID, match func(path string) bool) (string, error) {
	f, err := c.Manifest(id)
	if err != nil {
		return "", err
	}
	defer f.Close()
	entries, _, err := newDecoder(f)
	if err != nil {
		return "", err
	}
	for e := new(entry); ctx.Err() == nil && entries.next(e); {
		if match(e.path) {
			return e.path, nil
		}
	}
	return "", cmp.Or(entries.err, ctx.Err())
}

// hasContentOf reports false if it cannot read the file.
func (e *entry) hasContentOf(ctx context.Context, file string, buf []byte) bool {
	fd, err := openAt(unix.AT_FDCWD, file, readFlags|unix.O_NOFOLLOW, 0)
	if err != nil {
		return false
	}
	defer closeFD(fd)
	var st unix.Stat_t
	if fstat(fd, &st) != nil || st.Size != e.size {
		return false
	}
	for i := range blockCount(e.size) {
		offset := int64(i) * PieceSize
		digest := e.digest
		if e.isLarge() {
			digest = e.block(i)
		}
		block := buf[:min(PieceSize, e.size-offset)]
		if ctx.Err() != nil || readFull(fd, block, offset) != nil || store.Sum(block) != digest {
			return false
		}
	}
	return true
}

func (e *entry) hasTargetOf(link string) bool {
	target, err := os.Readlink(link)
	return err == nil && target == e.target
}

// Compare calls visit for each entry of a tree, and reports whether dir still has it. It reads dir
// with the permissions of the tree's owner, and only the files whose time has changed. visit must
// not start goroutines.
func (c *Cache) Compare(ctx context.Context, id ID, dir string, visit func(path string, isDir, isIntact bool)) error {
	f, err := c.Manifest(id)
	if err != nil {
		return err
	}
	defer f.Close()
	entries, _, err := newDecoder(f)
	if err != nil {
		return err
	}
	info, _ := c.Info(id)
	owner, err := c.accountOf(ctx, info.Owner)
	if err != nil {
		return err
	}
	buf := make([]byte, PieceSize)
	return as(owner, func() error {
		for e := new(entry); ctx.Err() == nil && entries.next(e); {
			visit(e.path, e.typ == typeDir, e.isAt(ctx, join(dir, e.path), buf))
		}
		return cmp.Or(entries.err, ctx.Err())
	})
}

// isAt reports whether a file has the entry's type and content. A scan may have rewritten a link,
// or replaced it by its target.
func (e *entry) isAt(ctx context.Context, file string, buf []byte) bool {
	if e.typ == typeLink {
		_, err := os.Readlink(file)
		return err == nil
	}
	info, err := os.Stat(file)
	if err != nil || !e.isFile() {
		return err == nil && info.IsDir()
	}
	return info.Mode().IsRegular() && info.Size() == e.size && (info.ModTime().UnixNano() == e.mtime || e.hasContentOf(ctx, file, buf))
}
