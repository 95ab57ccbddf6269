// Package code stores the trees of shipped code and exchanges them with other machines.
package code

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/progress"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/archive/internal/transfer"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// TreeFile is one file of a tree that is saved.
type TreeFile struct {
	Path string      // with slashes, below the root of the tree
	Mode fs.FileMode // its permission bits count
	Link string      // of a symbolic link: where it points, within the tree; Content is nil then
	// Content is read to its end before the next file is asked for; it is not closed.
	Content io.Reader
}

// MaxTree is how large a tree may be, in bytes.
const MaxTree = 2 << 30

// ErrTooLarge is wrapped when a tree is larger than is kept.
var ErrTooLarge = errors.New("it is too large")

// Trees stores code trees and exchanges them with other machines.
type Trees struct {
	Dir       string
	Needed    func() (map[store.Digest]bool, bool) // Options.Code
	Store     *store.Store
	Topo      *peer.Topology
	Transport *transfer.Transport
	Logger    *slog.Logger

	// elsewhere maps a tree to another machine that was seen to have it. Needed trees are never
	// evicted.
	elsewhere sync.Map
	// opened is the listing that OpenTree read last, for readers of one file after another.
	opened atomic.Pointer[listing]
}

type listing struct {
	digest  store.Digest
	entries []store.Entry
}

// Save implements Archive.Save.
func (ts *Trees) Save(ctx context.Context, tree iter.Seq2[TreeFile, error]) (store.Digest, error) {
	pins := ts.Store.Pin()
	defer pins.Release()
	var entries []store.Entry
	left := int64(MaxTree)
	for f, err := range tree {
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			return store.Digest{}, fmt.Errorf("save a tree of files: %w", err)
		}
		if !store.ValidPath(f.Path) || (f.Link != "" && !linkStays(f)) {
			return store.Digest{}, fmt.Errorf("save a tree of files: %.200q: %w: the path escapes the tree", f.Path, fs.ErrInvalid)
		}
		if len(entries) >= store.MaxEntries {
			return store.Digest{}, fmt.Errorf("save a tree of files: %w: more than %d files", ErrTooLarge, store.MaxEntries)
		}
		e := store.Entry{Path: f.Path, Mode: f.Mode.Perm(), Link: f.Link}
		if f.Link == "" {
			limited := &io.LimitedReader{R: f.Content, N: left + 1}
			if e.Content, err = ts.Store.Write(ctx, limited, pins); err != nil {
				return store.Digest{}, fmt.Errorf("save %s: %w", f.Path, err)
			}
			left -= e.Content.Size
			if left < 0 {
				return store.Digest{}, fmt.Errorf("save a tree of files: %w: more than %d MiB", ErrTooLarge, MaxTree>>20)
			}
		}
		entries = append(entries, e)
	}
	slices.SortFunc(entries, func(a, b store.Entry) int { return strings.Compare(a.Path, b.Path) })
	data, err := store.EncodeListing(entries)
	if err != nil {
		return store.Digest{}, fmt.Errorf("save a tree of files: %w: %w", fs.ErrInvalid, err)
	}
	return ts.keepTree(data, pins)
}

// linkStays reports whether a link points into its own tree.
func linkStays(f TreeFile) bool {
	return !path.IsAbs(f.Link) && filepath.IsLocal(path.Join(path.Dir(f.Path), f.Link)) && len(f.Link) <= store.MaxPath && !strings.ContainsRune(f.Link, 0)
}

func (ts *Trees) treePath(d store.Digest) string { return filepath.Join(ts.Dir, d.String()) }

// List returns the digests of the trees that are stored here.
func (ts *Trees) List() ([]store.Digest, error) {
	names, err := os.ReadDir(ts.Dir)
	if err != nil {
		return nil, fmt.Errorf("list trees: %w", err)
	}
	var list []store.Digest
	for _, n := range names {
		if d, err := store.ParseDigest(n.Name()); err == nil {
			list = append(list, d)
		}
	}
	return list, nil
}

// keepTree makes a tree durable whose chunks are here, and held by pins.
func (ts *Trees) keepTree(data []byte, pins *store.Pins) (store.Digest, error) {
	d := store.Sum(data)
	if old, err := os.ReadFile(ts.treePath(d)); err == nil && bytes.Equal(old, data) {
		return d, nil
	}
	if err := ts.Store.Sync(pins); err != nil {
		return store.Digest{}, err
	}
	if err := atomicfile.Write(ts.treePath(d), data, 0o600); err != nil {
		return store.Digest{}, fmt.Errorf("save a tree of files: %w", err)
	}
	return d, nil
}

// OpenTree implements Archive.OpenTree.
func (ts *Trees) OpenTree(ctx context.Context, d store.Digest, name string) (*runs.Reader, error) {
	last := ts.opened.Load()
	if last == nil || last.digest != d || !ts.Has(d) {
		entries, err := ts.tree(ctx, d)
		if err != nil {
			return nil, err
		}
		last = &listing{d, entries}
		ts.opened.Store(last)
	}
	entries := last.entries
	i, ok := slices.BinarySearchFunc(entries, name, func(e store.Entry, name string) int { return strings.Compare(e.Path, name) })
	if !ok || entries[i].Link != "" {
		return nil, fmt.Errorf("open %.200q of tree %s: %w", name, d, fs.ErrNotExist)
	}
	f, err := ts.Store.Read(entries[i].Content)
	if err != nil {
		return nil, fmt.Errorf("open %s of tree %s: %w", name, d, err)
	}
	return &runs.Reader{Path: name, Size: f.Size(), Final: true, Content: f}, nil
}

// tree reads the listing of a tree, which is brought here first if need be.
func (ts *Trees) tree(ctx context.Context, d store.Digest) ([]store.Entry, error) {
	data, err := ts.ReadTree(d)
	if errors.Is(err, fs.ErrNotExist) {
		if err = ts.fetchTree(ctx, d); err != nil {
			return nil, err
		}
		data, err = ts.ReadTree(d)
	}
	if err != nil {
		return nil, err
	}
	return store.DecodeListing(data)
}

// ReadTree reads the listing of a tree that is here. A damaged one is put aside, as if it were not
// here.
func (ts *Trees) ReadTree(d store.Digest) ([]byte, error) {
	name := ts.treePath(d)
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("open tree %s: %w", d, err)
	}
	if store.Sum(data) != d {
		ts.Logger.Warn("quarantined the damaged listing of a tree; it will be restored from other machines", "file", name)
		return nil, errors.Join(fmt.Errorf("open tree %s: %w", d, fs.ErrNotExist), os.Rename(name, name+".damaged"))
	}
	return data, nil
}

// Unpack implements Archive.Unpack.
func (ts *Trees) Unpack(ctx context.Context, d store.Digest, dir string) error {
	err := ts.unpack(ctx, d, dir)
	if !errors.Is(err, store.ErrDamaged) && !errors.Is(err, store.ErrMissing) {
		return err
	}
	if herr := ts.healTree(ctx, d); herr != nil {
		return errors.Join(err, herr)
	}
	return ts.unpack(ctx, d, dir)
}

// healTree finds out what is damaged of a tree here, and brings that from others.
func (ts *Trees) healTree(ctx context.Context, d store.Digest) error {
	entries, err := ts.tree(ctx, d)
	if err != nil {
		return err
	}
	for _, e := range entries {
		parts, err := ts.Store.Parts(e.Content)
		for _, p := range parts {
			if _, perr := ts.Store.Get(p.Digest); perr != nil { // it is forgotten now
				err = perr
			}
		}
		if err != nil && !errors.Is(err, store.ErrDamaged) && !errors.Is(err, store.ErrMissing) {
			return fmt.Errorf("repair tree %s: %w", d, err)
		}
	}
	return ts.fetchTree(ctx, d)
}

func (ts *Trees) unpack(ctx context.Context, d store.Digest, dir string) error {
	entries, err := ts.tree(ctx, d)
	if err != nil {
		return err
	}
	if _, err := os.Lstat(dir); err == nil {
		return fmt.Errorf("unpack into %s: %w", dir, fs.ErrExist)
	}
	part, err := os.MkdirTemp(filepath.Dir(dir), ".unpack-*")
	if err != nil {
		return fmt.Errorf("unpack into %s: %w", dir, err)
	}
	defer os.RemoveAll(part)
	root, err := os.OpenRoot(part)
	if err != nil {
		return fmt.Errorf("unpack into %s: %w", dir, err)
	}
	defer root.Close()
	for _, links := range []bool{false, true} { // links last: nothing is written through one
		for _, e := range entries {
			if err := ctx.Err(); err != nil {
				return fmt.Errorf("unpack into %s: %w", dir, context.Cause(ctx))
			}
			if (e.Link != "") != links {
				continue
			}
			progress.Report(ctx, progress.ReadingTime(e.Content.Size))
			if err := ts.unpackFile(root, e); err != nil {
				return fmt.Errorf("unpack %s into %s: %w", e.Path, dir, err)
			}
		}
	}
	if err := os.Chmod(part, 0o755); err != nil {
		return fmt.Errorf("unpack into %s: %w", dir, err)
	}
	if err := os.Rename(part, dir); err != nil {
		return fmt.Errorf("unpack into %s: %w", dir, err)
	}
	return nil
}

func (ts *Trees) unpackFile(root *os.Root, e store.Entry) error {
	if err := root.MkdirAll(path.Dir(e.Path), 0o755); err != nil {
		return err
	}
	if e.Link != "" {
		if !linkStays(TreeFile{Path: e.Path, Link: e.Link}) {
			return fmt.Errorf("%w: the link points outside the tree", fs.ErrInvalid)
		}
		return root.Symlink(e.Link, e.Path)
	}
	from, err := ts.Store.Read(e.Content)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := root.OpenFile(e.Path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, e.Mode.Perm()|0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Close())
}
