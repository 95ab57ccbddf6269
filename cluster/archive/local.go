package archive

import (
	"context"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// localReader reads what this machine has of a run: the original files or a copy.
type localReader struct {
	store   *store.Store
	files   *runFiles
	topo    *topology
	catalog *catalog
}

// listHere lists the files of a run that this machine has, either originals or copies.
func (lr *localReader) listHere(ctx context.Context, q question) (answer, error) {
	run := q.Run
	if run.Node != lr.topo.self {
		return lr.catalog.listKept(run)
	}
	if q.Limit > 0 {
		page, err := lr.files.pageHere(ctx, run, q.After, min(q.Limit, maxPage))
		return answer{Page: page}, err
	}
	t, err := lr.files.findOwn(ctx, run)
	if err != nil {
		return answer{}, fmt.Errorf("list the files of experiment %d: %w", run.Experiment, err)
	}
	over := lr.topo.over(run)
	l := Listing{Omitted: t.omitted, Source: lr.topo.self, Files: make([]runs.File, 0, len(t.files))}
	for _, f := range t.files {
		file := fileOf(f.path, f.id)
		file.Size, file.Final = lr.files.visibleSize(run, f.path, f.id), over
		l.Files = append(l.Files, file)
	}
	return answer{Listing: &l, Ended: over && !t.partly, Partly: t.partly}, nil
}

// openHere opens a file of a run from this machine's disk: either the original or a copy.
func (lr *localReader) openHere(run runs.Ref, path string) (*runs.Reader, error) {
	if run.Node == lr.topo.self {
		return lr.files.openOwn(run, path)
	}
	if t, err := openTail(lr.catalog.tailPath(run, path), 0); err == nil {
		return copied(runs.File{Path: path, Size: t.Size(), Modified: t.modified}, t.section), nil
	}
	r, err := lr.catalog.readRecord(run)
	if err != nil {
		return nil, err
	}
	e, ok := r.entry(path)
	if !ok || e.Dropped {
		return nil, fmt.Errorf("open %s of attempt %s: %w", path, run.Token, fs.ErrNotExist)
	}
	f, err := lr.store.Read(e.Content)
	if err != nil {
		return nil, fmt.Errorf("open %s of attempt %s: %w", path, run.Token, err)
	}
	return copied(runs.File{Path: path, Size: e.Content.Size, Modified: e.Modified, Final: r.Ended}, f), nil
}

func copied(f runs.File, c runs.Content) *runs.Reader {
	return &runs.Reader{File: f, Version: fmt.Sprintf("%s%x-%x", versionOfCopy, f.Size, f.Modified.UnixNano()), Content: c}
}

const versionOfCopy = "copy."

func isCopy(version string) bool { return strings.HasPrefix(version, versionOfCopy) }

// grown waits until a file of a local run has data at offset from or was truncated before it, the
// run has finished, or maxWait has passed.
func (lr *localReader) grown(ctx context.Context, run runs.Ref, path string, from int64) error {
	var f *runs.Reader
	for deadline := time.Now().Add(maxWait); !lr.topo.over(run) && time.Now().Before(deadline); {
		if f == nil {
			var err error
			if f, err = lr.files.openOwn(run, path); err == nil {
				defer f.Close()
			}
		}
		if f != nil {
			gap := gapOf(f.Version)
			info, err := f.Content.(section).file.Stat()
			if err != nil || info.Size()-gap.To+gap.Resume > from || gap.To > 0 && f.Size < from {
				return err
			}
		}
		if err := backoff.Sleep(ctx, lookForMore); err != nil {
			return err
		}
	}
	return nil
}

// readHere serves askRead. A reader that continues passes the version it started with. A file that
// was appended to still matches that version; a replaced file does not.
func (lr *localReader) readHere(ctx context.Context, q question) (piece, error) {
	if !store.ValidPath(q.Path) || q.From < 0 || q.Most < 0 || q.Most > maxRead {
		return piece{}, fmt.Errorf("read %.200q: %w", q.Path, fs.ErrInvalid)
	}
	own := q.Run.Node == lr.topo.self
	if own && q.Wait {
		if err := lr.grown(ctx, q.Run, q.Path, q.From); err != nil {
			return piece{}, err
		}
	}
	over := own && lr.topo.over(q.Run) // before the file is opened, as in Follow
	f, err := lr.openHere(q.Run, q.Path)
	if err != nil {
		return piece{}, err
	}
	defer f.Close()
	began, _, known := strings.Cut(q.Version, ".")
	if now, _, _ := strings.Cut(f.Version, "."); known && began != now {
		return piece{}, fmt.Errorf("read %s: %w", q.Path, runs.ErrChanged)
	}
	f.Final = f.Final || over
	return pieceOf(f, q.From, q.Most)
}

func (lr *localReader) sumHere(ctx context.Context, q question) ([]byte, error) {
	f, err := lr.openHere(q.Run, q.Path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return sumOf(ctx, f, runs.Part{From: q.From, Most: q.Most})
}
