package read

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// Local reads what this machine has of a run: the original files or a copy.
type Local struct {
	Files   *rundir.Files
	Topo    *peer.Topology
	Catalog *catalog.Catalog
}

// Intact reports whether the directory of a local run exists, has all its large files and caches,
// and has no file that is known to be damaged.
func (lr *Local) Intact(ctx context.Context, run runs.Ref) bool {
	d, err := rundir.Open(lr.Files.RunsDir, run)
	if err != nil {
		return false
	}
	defer d.Close()
	if !lr.Topo.Over(run) {
		return true
	}
	h, err := lr.Catalog.Load(catalog.Only(run))
	if err != nil {
		return true
	}
	final := snapshot.Best(h.Snapshots, run, snapshot.Final)
	return len(h.Damaged(ctx, run)) == 0 && !slices.ContainsFunc(final.Entries, func(e store.Entry) bool {
		mayHaveMoved := e.Content.Size >= plan.LargeFile || rundir.IsDatasetCache(e)
		if !mayHaveMoved || runs.Bookkeeping(e.Path) {
			return false
		}
		_, err := d.Stat(e.Path)
		return errors.Is(err, fs.ErrNotExist)
	})
}

// List lists the files of a run that this machine has, either originals or copies.
func (lr *Local) List(ctx context.Context, q peer.Request) (peer.Response, error) {
	if !lr.Catalog.Owns(q.Run) {
		return lr.listCopy(ctx, q.Run)
	}
	r, err := lr.listOriginals(ctx, q)
	// The check comes last, because files may move to the store during the listing.
	if !lr.Intact(ctx, q.Run) {
		if copied, err := lr.listCopy(ctx, q.Run); err == nil {
			return copied, nil
		}
	}
	return r, err
}

func (lr *Local) listOriginals(ctx context.Context, q peer.Request) (peer.Response, error) {
	run := q.Run
	if q.Limit > 0 {
		page, err := lr.Files.Page(ctx, run, q.After, min(q.Limit, rundir.MaxPage))
		return peer.Response{Page: page}, err
	}
	t, err := lr.Files.Walk(ctx, run)
	if err != nil {
		return peer.Response{}, fmt.Errorf("list the files of experiment %d: %w", run.Experiment, err)
	}
	over := lr.Topo.Over(run)
	l := peer.Listing{Omitted: t.Omitted, Source: lr.Topo.Self, Files: make([]runs.File, 0, len(t.Files))}
	for _, f := range t.Files {
		size := lr.Files.VisibleSize(run, f.Path, f.Stamp)
		l.Files = append(l.Files, runs.File{Path: f.Path, Size: size, Modified: f.Modified().UTC(), Final: over, Input: f.Input})
	}
	return peer.Response{Listing: &l, Ended: over && !t.Partly, Partly: t.Partly}, nil
}

// Resolve returns the path that a name leads to through the links of a run.
func (lr *Local) Resolve(run runs.Ref, name string) (string, error) {
	if !store.ValidPath(name) {
		return "", fs.ErrInvalid
	}
	if lr.Catalog.Owns(run) {
		if d, err := rundir.Open(lr.Files.RunsDir, run); err == nil {
			defer d.Close()
			return snapshot.Resolve(run, name, d.Readlink)
		}
	}
	k, err := lr.kept(run)
	if err != nil || k.best.Rev == 0 {
		return "", cmp.Or(err, fs.ErrNotExist)
	}
	return snapshot.Resolve(run, name, k.best.Shape.Readlink)
}

// openHere opens a file of a run from this machine's disk: either the original or a copy.
func (lr *Local) openHere(ctx context.Context, run runs.Ref, path string) (*runs.Reader, error) {
	if !lr.Catalog.Owns(run) {
		return lr.openCopy(ctx, run, path)
	}
	f, err := lr.openOriginal(ctx, run, path)
	if errors.Is(err, store.ErrDamaged) || (errors.Is(err, fs.ErrNotExist) && lr.Topo.Over(run)) {
		return lr.openCopy(ctx, run, path)
	}
	return f, err
}

// openOriginal opens a file in a run directory, for reads that are verified if it has a digest.
func (lr *Local) openOriginal(ctx context.Context, run runs.Ref, path string) (*runs.Reader, error) {
	f, err := lr.Files.Open(run, path)
	if err != nil {
		return nil, err
	}
	// The followers of a running job must not wait while its snapshots are written.
	polled := f.Size < plan.LargeFile || runs.Bookkeeping(path) || lr.Files.Classifier.Traits(path).Stream
	if polled && !lr.Topo.Over(run) {
		return f, nil
	}
	h, err := lr.Catalog.Load(catalog.Only(run))
	if err != nil {
		return f, nil //nolint:nilerr // a broken archive must not hide the originals
	}
	if err := h.Guard(ctx, run, f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func copied(f runs.File, c runs.Content) *runs.Reader {
	return &runs.Reader{File: f, Version: fmt.Sprintf("%s%x-%x", versionOfCopy, f.Size, f.Modified.UnixNano()), Content: c}
}

const versionOfCopy = "copy."

func isCopy(version string) bool { return strings.HasPrefix(version, versionOfCopy) }

// grown waits until a file of a local run has data at offset from or was truncated before it, the
// run has finished, or maxWait has passed.
func (lr *Local) grown(ctx context.Context, run runs.Ref, path string, from int64) error {
	var f *runs.Reader
	for deadline := time.Now().Add(maxWait); !lr.Topo.Over(run) && time.Now().Before(deadline); {
		if f == nil {
			var err error
			if f, err = lr.Files.Open(run, path); err == nil {
				defer f.Close()
			}
		}
		if f != nil {
			gap := rundir.GapOf(f.Version)
			info, err := f.Content.(rundir.Section).File.Stat()
			if err != nil || info.Size()-gap.To+gap.Resume > from || (gap.To > 0 && f.Size < from) {
				return err
			}
		}
		if err := backoff.Sleep(ctx, lookForMore); err != nil {
			return err
		}
	}
	return nil
}

// Read serves peer.AskRead. A reader that continues passes the version it started with. A file that
// was appended to still matches that version; a replaced file does not.
func (lr *Local) Read(ctx context.Context, q peer.Request) (Piece, error) {
	if !store.ValidPath(q.Path) || q.From < 0 || q.Most < 0 || q.Most > maxRead {
		return Piece{}, fmt.Errorf("read %.200q: %w", q.Path, fs.ErrInvalid)
	}
	own := lr.Catalog.Owns(q.Run)
	if own && q.Wait {
		if err := lr.grown(ctx, q.Run, q.Path, q.From); err != nil {
			return Piece{}, err
		}
	}
	over := own && lr.Topo.Over(q.Run) // before the file is opened, as in Follow
	f, err := lr.openHere(ctx, q.Run, q.Path)
	if err != nil {
		return Piece{}, err
	}
	defer f.Close()
	began, _, known := strings.Cut(q.Version, ".")
	if now, _, _ := strings.Cut(f.Version, "."); known && began != now {
		return Piece{}, fmt.Errorf("read %s: %w", q.Path, runs.ErrChanged)
	}
	f.Final = f.Final || (over && !isCopy(f.Version))
	return pieceOf(f, q.From, q.Most)
}

// Sum serves peer.AskSum.
func (lr *Local) Sum(ctx context.Context, q peer.Request) ([]byte, error) {
	f, err := lr.openHere(ctx, q.Run, q.Path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return sumOf(ctx, f, runs.Part{From: q.From, Most: q.Most})
}
