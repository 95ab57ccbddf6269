//go:build full

package browser

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server"
)

// written is a file of a run: its content, and a greater size where that is not what matters.
type written struct {
	data string
	size int64
	at   time.Time
	lost bool
}

// runsOf gives the files of attempts from the lab's map.
type runsOf struct{ l *lab }

// List implements api.Runs.
func (f runsOf) List(_ context.Context, run runs.Ref, _ string, _ int) (runs.Page, error) {
	f.l.Lock()
	defer f.l.Unlock()
	dir, found := f.l.files[run.Token]
	if !found {
		return runs.Page{}, fmt.Errorf("open the run: %w", fs.ErrNotExist)
	}
	page := runs.Page{Source: run.Node}
	for _, name := range slices.Sorted(maps.Keys(dir)) {
		w := dir[name]
		if w.lost {
			page.Missing, page.Lost = append(page.Missing, runs.File{Path: name, Size: w.size}), true
			continue
		}
		page.Files = append(page.Files, runs.File{Path: name, Size: max(w.size, int64(len(w.data))), Modified: w.at})
	}
	return page, nil
}

// Open implements api.Runs.
func (f runsOf) Open(_ context.Context, run runs.Ref, path string) (*runs.Reader, error) {
	f.l.Lock()
	defer f.l.Unlock()
	w, found := f.l.files[run.Token][path]
	if !found {
		return nil, fmt.Errorf("open: %w", fs.ErrNotExist)
	}
	return &runs.Reader{File: runs.File{Path: path, Size: int64(len(w.data)), Modified: w.at}, Version: fmt.Sprint(len(w.data)), Content: held{bytes.NewReader([]byte(w.data))}}, nil
}

func (runsOf) Resolve(_ context.Context, _ runs.Ref, path string) (string, error) { return path, nil }

// Sum implements api.Runs; no page asks for it.
func (runsOf) Sum(context.Context, runs.Ref, string, runs.Part) ([]byte, error) {
	return nil, errors.ErrUnsupported
}

// Copies implements api.Runs.
func (runsOf) Copies(context.Context, runs.Ref) (int, error) { return 0, nil }

func (f runsOf) Protected(context.Context, runs.Ref) (runs.Protection, error) {
	if p := f.l.protection.Load(); p != nil {
		return *p, nil
	}
	return runs.Protection{}, nil
}

type held struct{ *bytes.Reader }

// Close implements io.Closer.
func (held) Close() error { return nil }

// codeOf has a snapshot for every digest, with one file that contains the digest.
type codeOf struct{ server.Code }

func (codeOf) Snapshot(_ context.Context, digest string) (*api.CodeSnapshot, error) {
	return &api.CodeSnapshot{Commit: "4f2c81d0", Branch: "main", Files: []api.CodeFile{{Path: "train.py", SHA256: digest}}}, nil
}

func (codeOf) File(_ context.Context, digest, _ string) (io.ReadCloser, error) {
	return held{bytes.NewReader([]byte("import augs\nscale = " + digest + "\n"))}, nil
}
