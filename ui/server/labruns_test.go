package server

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"testing/fstest"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

type runsOf struct{ l *lab }

func (f runsOf) dir(run runs.Ref) (fstest.MapFS, error) {
	f.l.mu.Lock()
	defer f.l.mu.Unlock()
	dir, found := f.l.files[run.Token]
	if run.Node == nodeB {
		return nil, errors.New("dial: refused")
	}
	if !found {
		return nil, fmt.Errorf("open the run: %w", fs.ErrNotExist)
	}
	return dir, nil
}

// List returns the files sorted by name. A file whose Sys is an error is missing.
func (f runsOf) List(_ context.Context, run runs.Ref, cursor string, limit int) (runs.Page, error) {
	dir, err := f.dir(run)
	page := runs.Page{Omitted: 2}
	after, _ := base64.RawURLEncoding.DecodeString(cursor)
	for _, name := range keys(dir) {
		if name <= string(after) {
			continue
		}
		if len(page.Files) == limit {
			page.Next = base64.RawURLEncoding.EncodeToString([]byte(page.Files[limit-1].Path))
			break
		}
		if why, missing := dir[name].Sys.(error); missing {
			page.Missing = append(page.Missing, runs.File{Path: name})
			page.Lost = errors.Is(why, runs.ErrLost)
			continue
		}
		page.Files = append(page.Files, runs.File{Path: name, Size: int64(len(dir[name].Data)), Modified: dir[name].ModTime})
	}
	return page, err
}

func (f runsOf) Open(_ context.Context, run runs.Ref, path string) (*runs.Reader, error) {
	dir, err := f.dir(run)
	if err != nil {
		return nil, err
	}
	file, found := dir[path]
	if !found {
		return nil, fmt.Errorf("open: %w", fs.ErrNotExist)
	}
	if why, missing := file.Sys.(error); missing {
		return nil, why
	}
	if !file.Mode.IsRegular() {
		return nil, runs.ErrNotRegular
	}
	return &runs.Reader{
		Path: path, Size: int64(len(file.Data)), Modified: file.ModTime, Version: fmt.Sprint("v", len(file.Data)),
		Content: nopCloser{bytes.NewReader(file.Data)},
	}, nil
}

type nopCloser struct{ *bytes.Reader }

func (nopCloser) Close() error { return nil }

func (runsOf) Resolve(_ context.Context, _ runs.Ref, path string) (string, error) { return path, nil }

func (f runsOf) Sum(ctx context.Context, run runs.Ref, path string, part runs.Part) ([]byte, error) {
	file, err := f.Open(ctx, run, path)
	if err != nil {
		return nil, err
	}
	from := part.From
	size := int64(part.Most)
	if from+size > file.Size {
		return nil, runs.ErrChanged
	}
	data, err := io.ReadAll(file)
	sum := sha256.Sum256(data[from : from+size])
	return sum[:], err
}

func (runsOf) Copies(context.Context, runs.Ref) (int, error) { return 0, nil }

func (runsOf) Protected(context.Context, runs.Ref) (runs.Protection, error) {
	return runs.Protection{}, nil
}

// Follow reads from the map and waits by polling, as a node does.
func (f runsOf) Follow(ctx context.Context, run runs.Ref, _ string, q runs.Part) (runs.Chunk, error) {
	for {
		changed := f.l.state.Changed()
		c, found, err := f.try(run, q)
		if err != nil {
			return c, err
		}
		if !found && c.Ended {
			return c, fmt.Errorf("open the output: %w", fs.ErrNotExist)
		}
		if !q.Wait || len(c.Data) > 0 || c.Ended {
			return c, nil
		}
		select {
		case <-ctx.Done():
			return c, ctx.Err()
		case <-changed:
		case <-time.After(5 * time.Millisecond):
		}
	}
}

func (f runsOf) try(run runs.Ref, q runs.Part) (runs.Chunk, bool, error) {
	a := f.l.state.View().Attempt(run.Token)
	f.l.mu.Lock()
	defer f.l.mu.Unlock()
	f.l.asked++
	if f.l.outputErr != nil {
		return runs.Chunk{}, false, f.l.outputErr
	}
	out, found := f.l.output[run.Token]
	if run.Node == nodeB {
		out = []byte(f.l.outputOfB)
		found = true
	}
	from := min(q.From, int64(len(out)))
	data := out[from:min(int64(len(out)), from+int64(min(q.Most, 1<<20)))]
	return runs.Chunk{Data: slices.Clone(data), From: from, Next: from + int64(len(data)), Size: int64(len(out)), Ended: !a.Open()}, found, nil
}

// write appends text to an attempt's output.
func (l *lab) write(t fsm.Token, text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.output[t] = append(l.output[t], text...)
}
