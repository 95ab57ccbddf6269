package metrics

import (
	"context"
	"io"
	"maps"
	"math"
	"path"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/internal/mlflow"
)

// An attempt starts with the metrics files that were shipped with its code and, if it resumes in
// place, with those of earlier attempts. The rows that those files came with are left out of its
// series. History joins the attempts and resolves steps that were trained twice.

// WithInputs is implemented by the Files of an attempt that may have inherited metrics files.
type WithInputs interface {
	// Inputs returns the metrics files that the attempt started with, by path.
	Inputs(ctx context.Context) map[string]runs.Input
}

// MaxRewritten is the size in bytes up to which the rows of an inherited file are recognized by
// their values, after a program has loaded the file and saved it in another form.
const MaxRewritten = 2 << 20

// Fingerprint sets the checksums by which the inherited part of a metrics file is recognized. If
// parse is set, they include those of its values.
func Fingerprint(name string, f io.ReaderAt, file *runs.Input, parse bool) (err error) {
	if mlflow.Owner(name) != "" {
		return nil // the values of a store are told apart by their times
	}
	if file.Head, file.Tail, err = probe(f, file.Size); err == nil && parse {
		file.Series, _, err = prefixes(name, f, file.Size, nil)
	}
	return err
}

// prefixes summarizes the series in the first size bytes of a file, and counts all their values. If
// like is not nil, each summary covers only as many values as the one in like.
func prefixes(name string, f io.ReaderAt, size int64, like map[string]runs.Prefix) (found map[string]runs.Prefix, values int, err error) {
	found = map[string]runs.Prefix{}
	err = newSource(name).read(f, size, true, func(s *source) error {
		for name, points := range s.pending {
			sum := found[name]
			for _, p := range points {
				values++
				if like == nil || sum.Values < like[name].Values {
					sum = runs.Prefix{Values: sum.Values + 1, Sum: (sum.Sum ^ math.Float32bits(float32(p.Value))) * 16777619}
					found[name] = sum
				}
			}
		}
		clear(s.pending)
		s.waiting = 0
		return nil
	})
	return found, values, err
}

// InheritedSize returns the size that a file came with, if the attempt has appended to it, or 0.
func InheritedSize(ctx context.Context, files Files, name string) int64 {
	with, is := files.(WithInputs)
	if !is {
		return 0
	}
	was := with.Inputs(ctx)[name]
	if was.Size <= 0 {
		return 0
	}
	f, err := files.Open(ctx, name)
	if err != nil {
		return 0
	}
	defer f.Close()
	if was.Size < f.Size && beginsWith(f, was) {
		return was.Size
	}
	return 0
}

func beginsWith(f io.ReaderAt, was runs.Input) bool {
	head, tail, err := probe(f, was.Size)
	return err == nil && head == was.Head && tail == was.Tail
}

// skipInherited makes a new source drop the points that f came with, if f still begins with them.
// The points are counted rather than cut off by offset, because readers need the header and may
// hold rows back.
func (s *source) skipInherited(ctx context.Context, files Files, f *runs.Reader) (err error) {
	if s.section.From > 0 { // another training has written the beginning
		s.inherited = s.section.From
		s.skip, _, err = prefixes(s.File, f, s.inherited, nil)
		return err
	}
	with, is := files.(WithInputs)
	if !is {
		return nil
	}
	was, known := with.Inputs(ctx)[s.File]
	if !known || was.Size <= 0 || s.Replaced {
		return nil
	}
	shipped := was.Supplied()
	if beginsWith(f, was) {
		if shipped && f.Size == was.Size {
			return nil // written again: the same seed gave the same values
		}
		s.inherited = was.Size
		s.skip, _, err = prefixes(s.File, f, was.Size, nil)
		return err
	}
	if was.Series == nil || f.Size > 8*MaxRewritten {
		s.Replaced = !shipped && f.Size > 0 && f.Size < was.Size
		return nil
	}
	now, values, err := prefixes(s.File, f, f.Size, was.Series)
	before := 0
	for _, sum := range was.Series {
		before += sum.Values
	}
	if maps.Equal(now, was.Series) {
		s.skip = now
	}
	s.Replaced = values < before && (values > 0 || (!shipped && f.Size > 0))
	return err
}

// covers reports whether e is a Trainer's whole history of a metric of which o, written by another
// logger, has only the part since the Trainer resumed, or also the steps that it then repeated.
func (e *entry) covers(o *entry) bool {
	// The Trainer's closing train_loss is not its loss.
	if path.Base(e.File) != formats.TrainerState || e.Key == "train_loss" != strings.HasSuffix(o.Key, "train_loss") {
		return false
	}
	startsAlike := e.All.From == o.All.From && len(e.head) > 0 && len(o.head) > 0 && e.head[0] == o.head[0]
	return e.All.From < o.All.From || startsAlike
}
