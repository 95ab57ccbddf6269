package capture

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"

	"github.com/deveronica/cvlab/cluster/archive/internal/publish"
	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// takePublished takes a snapshot of the newest published checkpoint, unless there is one already.
func (w *watcher) takePublished(ctx context.Context, t *rundir.Tree) {
	newest := newestManifest(t)
	if publish.SeqOf(newest.Path) <= w.published {
		return
	}
	w.published = publish.SeqOf(newest.Path)
	w.budget.published = true
	if err := w.putPublished(ctx, newest); err != nil {
		w.Logger.Info("a published checkpoint is not copied", "experiment", w.run.Experiment, "checkpoint", w.published, "error", err)
		return
	}
	w.Taken(w.run)
}

// newestManifest returns the manifest of the last published checkpoint, or the zero value.
func newestManifest(t *rundir.Tree) (newest rundir.File) {
	for _, f := range t.Below(runs.Records) {
		if seq := publish.SeqOf(f.Path); seq > 0 && seq > publish.SeqOf(newest.Path) {
			newest = f
		}
	}
	return newest
}

// putPublished lists a manifest and its files, which were hashed when they were published.
func (w *watcher) putPublished(ctx context.Context, manifest rundir.File) error {
	opened, err := w.files.Open(w.run, manifest.Path)
	if err != nil {
		return err
	}
	defer opened.Close()
	var m publish.Manifest
	if err := json.NewDecoder(io.LimitReader(opened, publish.MaxManifest)).Decode(&m); err != nil {
		return fmt.Errorf("read a manifest: %w", err)
	}
	t, err := w.files.Walk(ctx, w.run) // again, because the links may have appeared during the first walk
	if err != nil {
		return err
	}
	e, err := w.reader.read(ctx, opened, file{File: manifest}, nil)
	entries := []store.Entry{e}
	for _, listed := range m.Files {
		f, found := t.File(publish.KeptPath(w.published, listed.Path))
		if !found { // the file system has no hard links
			f, found = t.File(listed.Path)
		}
		if err != nil || !found || f.Stamp.Size() != int64(listed.Size) || f.Modified().After(manifest.Modified()) {
			return cmp.Or[error](err, runs.ErrChanged)
		}
		e = store.Entry{Path: f.Path, Mode: f.Mode, Modified: f.Modified(), Content: listed.Content()}
		if m.Version == 1 {
			e, err = w.readVerified(ctx, f, listed.SHA256)
		}
		e.Stamp = f.Stamp.HashAnyName()
		entries = append(entries, e)
	}
	if err != nil {
		return err
	}
	s := snapshot.Snapshot{Run: w.run, Rev: int64(w.published), Published: w.published}
	return w.Catalog.Put(s.With(entries...))
}

// readVerified returns the entry of a file whose manifest has only a SHA-256. A file that was
// replaced must not pass for the published one, or its copy would replace a usable checkpoint.
func (w *watcher) readVerified(ctx context.Context, f rundir.File, sha256 string) (store.Entry, error) {
	opened, err := w.files.Open(w.run, f.Path)
	if err != nil {
		return store.Entry{}, err
	}
	defer opened.Close()
	if sum, err := publish.SumSHA256(ctx, store.WithContext(ctx, opened)); err != nil || sum.SHA256 != sha256 {
		return store.Entry{}, cmp.Or[error](err, runs.ErrChanged)
	}
	defer delete(w.reader.known, f.Hash) // a quiet snapshot must still store it
	return w.reader.read(ctx, opened, file{File: f}, nil)
}
