package mlflow

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"

	"go.yaml.in/yaml/v3"
)

// position is how far a file has been read.
type position struct {
	offset, size int64
	line         int
}

const (
	maxLine = 64 << 10
	maxMeta = 16 << 10
)

// readFiles reads the lines that were appended to the files of a file store. It opens only the
// files whose size has changed.
func (r *Reader) readFiles(ctx context.Context, open Opener, store *Store) error {
	if r.offsets == nil {
		r.offsets = map[string]position{}
	}
	for _, f := range store.files {
		if r.offsets[f.Path].size == f.Size {
			continue
		}
		if err := r.readFile(ctx, open, f.Path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func (r *Reader) readFile(ctx context.Context, open Opener, name string) error {
	dir, key, ok := splitMetric(name)
	if !ok {
		return nil
	}
	of, err := r.runOf(dir[len(dir)-idLength:], func(x *run) error { return describeDir(ctx, open, dir, x) })
	if err != nil {
		return err
	}
	f, err := open(ctx, name)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	at := r.offsets[name]
	if f.Size < at.offset {
		return ErrRestart
	}
	defer func() { r.offsets[name] = at }()
	in := bufio.NewReaderSize(io.NewSectionReader(f, at.offset, f.Size-at.offset), int(min(maxLine, f.Size-at.offset+1)))
	for ctx.Err() == nil {
		line, err := in.ReadSlice('\n')
		switch {
		case errors.Is(err, io.EOF): // a line without its end may have half a number
			at.size = f.Size
			return nil
		case err == nil:
			at.line++
		case !errors.Is(err, bufio.ErrBufferFull):
			return fmt.Errorf("read %s: %w", name, err)
		}
		at.offset += int64(len(line))
		if step, timestamp, value, ok := parseLine(line); ok && err == nil {
			if err := r.add(of, key, step, timestamp, value); err != nil {
				return err
			}
		} else if r.BadLine.Line == 0 && len(bytes.TrimSpace(line)) > 0 {
			r.BadLine = Place{name, max(at.line, 1)}
		}
	}
	return fmt.Errorf("read %s: %w", name, ctx.Err())
}

// parseLine parses "TIME VALUE STEP". MLflow 0.x wrote no step, and MLflow 3 may append the name
// and digest of a dataset.
func parseLine(line []byte) (step, timestamp int64, value float64, ok bool) {
	words := bytes.Fields(line)
	if len(words) < 2 {
		return 0, 0, 0, false
	}
	timestamp, err1 := strconv.ParseInt(string(words[0]), 10, 64)
	value, err2 := strconv.ParseFloat(string(words[1]), 64)
	var err3 error
	if len(words) > 2 {
		step, err3 = strconv.ParseInt(string(words[2]), 10, 64)
	}
	return step, timestamp, value, err1 == nil && err2 == nil && err3 == nil
}

// describeDir reads the name, start and nesting of a run. MLflow writes them before any metric.
func describeDir(ctx context.Context, open Opener, dir string, x *run) error {
	parent, err := readSmall(ctx, open, dir+"/tags/mlflow.parentRunId")
	if err != nil {
		return err
	}
	text, err := readSmall(ctx, open, dir+"/meta.yaml")
	if err != nil {
		return err
	}
	var meta struct {
		Name    string `yaml:"run_name"`
		Started int64  `yaml:"start_time"`
	}
	_ = yaml.Unmarshal(text, &meta) // the values can be read without it
	x.name = meta.Name
	x.started = meta.Started
	x.nested = len(parent) > 0
	return nil
}

// readSmall returns the beginning of a file, or nothing if the file does not exist.
func readSmall(ctx context.Context, open Opener, name string) ([]byte, error) {
	f, err := open(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	text, err := io.ReadAll(io.LimitReader(f, maxMeta))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return text, nil
}
