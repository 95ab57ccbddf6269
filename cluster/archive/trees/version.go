package trees

import (
	"bytes"
	"errors"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// This file decides whether a directory still contains a version of a dataset.

// version is the manifest that a walker follows.
type version struct {
	tree       *tree
	canRestore func(*entry) bool
	entries    *decoder
	next       entry // without a path at the end
}

func newVersion(t *tree, entries *decoder) *version {
	v := &version{tree: t, canRestore: t.restorable(), entries: entries}
	v.take()
	return v
}

func (v *version) take() entry {
	e := v.next
	if !v.entries.next(&v.next) {
		v.next = entry{}
	}
	return e
}

// check compares a name in the source with the version.
func (w *walker) check(in place, name, path string) error {
	if err := w.restoreBefore(path); err != nil {
		return err
	}
	want := w.version.next
	switch {
	case want.path != path:
		return w.addition(in, name, path)
	case !w.version.canRestore(&want):
		return w.visit(in, name, path)
	case w.isIntact(in, name, &want):
		if err := w.visit(in, name, path); !isSourceError(err) {
			return err
		}
	}
	return nil // the next restoreBefore handles what was not found
}

// isIntact reports whether a volatile entry is known to be unchanged. It reads no file.
func (w *walker) isIntact(in place, name string, want *entry) bool {
	var st unix.Stat_t
	if lstatAt(in.fd, name, &st) != nil {
		return false
	}
	if !want.isFile() {
		return !isRegular(&st)
	}
	now := entry{path: want.path, size: st.Size}
	isUntouched := isRegular(&st) && st.Mtim.Nano() == want.mtime
	return isUntouched && (st.Size == 0 || w.recall(&now, stampOf(&st))) && now.digest == want.digest
}

// restoreBefore handles the version's entries that the walk has passed without finding them: those
// before path, or with "" all that remain.
func (w *walker) restoreBefore(path string) error {
	v := w.version
	for v.next.path != path && v.next.path != "" && (path == "" || comparePaths(v.next.path, path) < 0) {
		e := v.next
		if !v.canRestore(&e) {
			return &Error{Err: ErrChanged, Path: join(w.dir, e.path)}
		}
		v.take()
		w.entries++
		if err := w.emit(found{entry: e, expected: e.digest, flags: replaced}); err != nil {
			return err
		}
	}
	if v.entries.err != nil {
		return &Error{Err: ErrDamaged, Path: v.tree.path(manifestFile), Cause: v.entries.err}
	}
	return nil
}

var errAddition = errors.New("the entry is not part of the version")

// addition hides a name that the version lacks. To tell it from an omission, it starts a visit,
// which add ends before a directory is listed or a file is hashed.
func (w *walker) addition(in place, name, path string) error {
	w.probing = true
	omitted := w.visit(in, name, path) == nil
	w.probing = false
	if omitted || w.header.isVolatile(path) {
		return w.hide(in, path, 0)
	}
	w.added++
	return w.hide(in, path, added)
}

// versionsIn returns the trees with the header of a scan whose original is its directory.
func (c *Cache) versionsIn(found *scanned) []*tree {
	header := found.encode()
	return slices.DeleteFunc(c.all(), func(t *tree) bool {
		info, _ := c.Info(t.ID)
		return info.Original != found.origin.dir || !bytes.Equal(t.encode(), header)
	})
}

// dropOutdated forgets a directory that matches t as the original of the versions that it no longer
// contains. A dataset that only grows takes one comparison, however many versions it has.
func (c *Cache) dropOutdated(t *tree, found *scanned) (err error) {
	results := map[*tree]bool{nil: false, t: true}
	contains := func(other *tree) bool {
		if _, ok := results[other]; !ok {
			results[other] = (t.Kind == Dataset && found.mayContain(other)) || (t.Kind == Environment && other.coreDigest == t.coreDigest)
		}
		return results[other]
	}
	for _, other := range c.versionsIn(found) {
		c.mu.Lock()
		superset := c.trees[other.superset]
		c.mu.Unlock()
		if !contains(superset) && !contains(other) {
			err = errors.Join(err, c.unsetOriginal(other, found.origin.dir))
		} else if found.origin.added == 0 {
			c.mu.Lock()
			other.superset = t.ID
			c.mu.Unlock()
		}
	}
	return err
}

// mayContain compares the manifests of a scan and a tree. If the scan skipped additions, they may
// have what its manifest lacks.
func (s *scanned) mayContain(t *tree) bool {
	manifest, err := os.Open(t.path(manifestFile))
	if err != nil {
		return false
	}
	defer manifest.Close()
	wanted, _, err := newDecoder(manifest)
	present, _, presentErr := newDecoder(whole(s.manifest))
	if err != nil || presentErr != nil {
		return false
	}
	var want, have entry
	canRestore := t.restorable()
	for more := true; wanted.next(&want); {
		for more && comparePaths(have.path, want.path) < 0 {
			more = present.next(&have)
		}
		if !have.equal(&want) && !canRestore(&want) && (have.path == want.path || s.origin.added == 0) {
			return false
		}
	}
	return wanted.err == nil
}
