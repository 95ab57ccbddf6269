package trees

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// Reader serves the pieces of a copy, an original or an incomplete copy, whichever the machine has
// at the time. It does not prevent removal, and is safe for concurrent use.
type Reader struct {
	cache  *Cache
	id     ID
	layout *layout

	mu     sync.Mutex
	stamps map[string]*statCache // by original; nil if the last scan found another tree
}

// NewReader returns a Reader for a tree.
func (c *Cache) NewReader(_ context.Context, id ID) (*Reader, error) {
	if _, ok := c.Info(id); !ok {
		return nil, notFound(id)
	}
	l, err := openLayout(join(join(c.dir, id.String()), manifestFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, notFound(id)
	} else if err != nil {
		return nil, err
	}
	return &Reader{cache: c, id: id, layout: l, stamps: map[string]*statCache{}}, nil
}

// Close releases the Reader.
func (r *Reader) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.stamps {
		s.close()
	}
	return r.layout.close()
}

// Pieces returns the number of pieces in the tree.
func (r *Reader) Pieces() int { return r.layout.pieces }

// Have returns the pieces that are available now.
func (r *Reader) Have() Bitmap {
	have := newBitmap(r.Pieces())
	r.cache.mu.Lock()
	defer r.cache.mu.Unlock()
	if t := r.cache.trees[r.id]; t != nil && t.info().Complete() {
		for i := range r.Pieces() {
			have.add(i)
		}
	} else if t != nil {
		copy(have, t.have)
	}
	return have
}

// ReadPiece appends the requested content to buf. It returns ErrNotFound if the piece is not here,
// ErrChanged or ErrUnreadable for an original that cannot provide it, and ErrDamaged for a copy.
func (r *Reader) ReadPiece(ctx context.Context, w Want, buf []byte) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	parts, err := r.layout.parts(w.Piece)
	if err != nil {
		return nil, err
	}
	parts = without(parts, w.Skip)
	t, original := r.locate(w.Piece)
	switch {
	case t == nil:
		return nil, fmt.Errorf("piece %d of %w", w.Piece, notFound(r.id))
	case original != "":
		t.readSaved(parts)
		return r.readOriginal(ctx, &t.Header, original, parts, buf)
	}
	// Only a peer whose manifest has other hard links asks for one, and Commit creates them.
	if info, _ := r.cache.Info(r.id); !info.Copy && slices.ContainsFunc(parts, func(p part) bool { return p.file.linkDistance > 0 }) {
		return nil, notFound(r.id)
	}
	buf, err = readCopy(t, parts, buf)
	if now, nowOriginal := r.locate(w.Piece); err != nil && (now != t || nowOriginal != "") {
		return nil, notFound(r.id) // removed meanwhile
	}
	return buf, err
}

// locate returns the tree if it has a piece, and its original if only that has it.
func (r *Reader) locate(piece int) (t *tree, original string) {
	r.cache.mu.Lock()
	defer r.cache.mu.Unlock()
	t = r.cache.trees[r.id]
	switch {
	case t == nil || t.hasCopy || t.have.Has(piece):
		return t, ""
	case t.original.dir != "":
		return t, t.original.dir
	}
	return nil, ""
}

func without(parts []part, skip Bitmap) []part {
	if len(skip) == 0 {
		return parts
	}
	var rest []part
	for i, p := range parts {
		if !skip.Has(i) {
			rest = append(rest, p)
		}
	}
	return rest
}

func sizeOf(parts []part) (n int) {
	for _, p := range parts {
		n += p.length
	}
	return n
}

func (r *Reader) stampsOf(h *Header, original string) *statCache {
	r.mu.Lock()
	defer r.mu.Unlock()
	s, ok := r.stamps[original]
	if !ok {
		s = openStatCache(r.cache.statCachePath(original, h))
		if s != nil && s.id != r.id {
			s.close()
			s = nil
		}
		r.stamps[original] = s
	}
	return s
}

// readOriginal follows whatever links are in the directory now. That is safe because it returns
// only content that the scan has read: the file has the same stamp, or the same digest.
func (r *Reader) readOriginal(ctx context.Context, h *Header, dir string, parts []part, buf []byte) ([]byte, error) {
	owner, err := r.cache.accountOf(ctx, h.Owner)
	if err != nil {
		return nil, err
	}
	stamps := r.stampsOf(h, dir).of(parts)
	err = as(owner, func() error {
		root, err := openDir(dir)
		if err != nil {
			return readError(dir, err)
		}
		defer closeFD(root)
		var failed *part
		buf, failed, err = readParts(root, parts, buf, func(p *part, st *unix.Stat_t) bool { return stamps(p) == stampOf(st) })
		if err != nil {
			return readError(join(dir, failed.file.path), err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return buf, nil
}

// openCopy opens the root of a complete or partial copy, and returns when it was last modified.
func openCopy(t *tree) (root int, sealed int64, err error) {
	// Commit may rename the directory between two attempts.
	for _, name := range []string{copyDir, partialDir, copyDir} {
		if root, err = openDir(t.path(name)); err == nil {
			var st unix.Stat_t
			if err = fstat(root, &st); err != nil {
				closeFD(root)
			}
			return root, st.Mtim.Nano(), err
		}
	}
	return -1, 0, err
}

// untouched reports whether a file of a copy has not been written since the copy was sealed. A run
// with the node's own account could have. The file may have the older time of another version.
func untouched(st *unix.Stat_t, mtime, sealed int64) bool {
	return st.Mtim.Nano() == mtime || st.Mtim.Nano() < sealed
}

func readCopy(t *tree, parts []part, buf []byte) ([]byte, error) {
	root, sealed, err := openCopy(t)
	if err != nil {
		return nil, copyError(t.dir, err)
	}
	defer closeFD(root)
	buf, failed, err := readParts(root, parts, buf, func(p *part, st *unix.Stat_t) bool {
		// A large file has partialMode until Commit, and no run can reach it before.
		return untouched(st, p.file.mtime, sealed) || (p.file.isLarge() && st.Mode&0o777 == partialMode)
	})
	if err != nil {
		return nil, copyError(join(t.path(copyDir), failed.file.path), err)
	}
	return buf, nil
}

// copyError classifies a failed read of a copy. A lack of descriptors or memory is not damage.
func copyError(path string, err error) error {
	if errors.Is(readError(path, err), ErrChanged) {
		return &Error{Err: ErrDamaged, Path: path}
	} else if errors.Is(err, unix.EIO) || errors.Is(err, unix.EACCES) {
		return &Error{Err: ErrDamaged, Path: path, Cause: err}
	}
	return fmt.Errorf("read %q: %w", path, err)
}

// readParts appends parts to buf. It verifies the digests of those that trusted does not accept.
func readParts(root int, parts []part, buf []byte, trusted func(*part, *unix.Stat_t) bool) (_ []byte, failed *part, _ error) {
	files := cursor{root: root}
	defer files.close()
	buf = slices.Grow(buf, sizeOf(parts))
	for i := range parts {
		p := &parts[i]
		if p.content != nil {
			buf = append(buf, p.content...)
			continue
		}
		data := buf[len(buf) : len(buf)+p.length]
		var st unix.Stat_t
		err := readAt(&files, p.file.path, data, p.offset, &st)
		if err == nil && !trusted(p, &st) && store.Sum(data) != p.digest {
			err = unix.ENOENT
		}
		if err != nil && p.file.isSharedMemory() {
			clear(data)
		} else if err != nil {
			return nil, p, err
		}
		buf = buf[:len(buf)+p.length]
	}
	return buf, nil, nil
}

// readAt fills data from a regular file, and st with the file's state afterward.
func readAt(files *cursor, path string, data []byte, offset int64, st *unix.Stat_t) error {
	fd, err := files.open(path, readFlags, 0)
	if err != nil {
		return err
	}
	defer closeFD(fd)
	if err := readFull(fd, data, offset); err != nil {
		return err
	}
	if err := fstat(fd, st); err != nil || isRegular(st) {
		return err
	}
	return unix.ENOENT
}
