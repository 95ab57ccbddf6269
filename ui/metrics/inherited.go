package metrics

import (
	"context"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
)

// An attempt that resumes in place starts with the metrics files of earlier attempts. The rows that
// those files came with are left out of its series, because they belong to the attempts that wrote
// them. Package curves joins the attempts and resolves steps that were trained twice.

// Heir is implemented by the Files of an attempt that may have inherited metrics files.
type Heir interface {
	// Inherited returns the inherited files by path.
	Inherited(ctx context.Context) map[string]runs.Inherited
}

// Fingerprint sets the checksums by which the inherited part of a metrics file is recognized.
func Fingerprint(f io.ReaderAt, file *runs.Inherited) (err error) {
	file.Head, file.Tail, err = probe(f, file.Size)
	return err
}

// skipInherited makes a new source drop the points that f came with, if f still begins with them.
// The points are counted rather than cut off by offset, because readers need the header and may
// hold rows back.
func (s *source) skipInherited(ctx context.Context, files Files, f *runs.Reader) error {
	heir, is := files.(Heir)
	if !is {
		return nil
	}
	was, known := heir.Inherited(ctx)[s.File]
	if !known || was.Size <= 0 || was.Size > f.Size {
		return nil
	}
	if head, tail, err := probe(f, was.Size); err != nil || head != was.Head || tail != was.Tail {
		return err
	}
	s.skip = map[string]int{}
	return newSource(s.File).read(f, was.Size, true, func(old *source) error {
		for name, points := range old.pending {
			s.skip[name] += len(points)
		}
		clear(old.pending)
		old.waiting = 0
		return nil
	})
}

// repeats reports whether the first values of a later attempt are exactly those of an earlier one.
// The later attempt then rewrote the whole history, or trained again from the same seed.
func repeats(earlier, later []float64) bool {
	n := min(len(earlier), len(later))
	return n > 0 && slices.Equal(earlier[:n], later[:n]) && slices.Min(later) != slices.Max(later)
}

// trainerState is the file in which Hugging Face's Trainer saves all that it has logged, including
// what it logged before it resumed.
const trainerState = "trainer_state.json"

// covers reports whether e is a Trainer's whole history of a metric of which o, written by another
// logger, has only the part since the Trainer resumed, or also the steps that it then repeated.
func (e *entry) covers(o *entry) bool {
	// The Trainer's closing train_loss is not its loss.
	if path.Base(e.File) != trainerState || e.Key == "train_loss" != strings.HasSuffix(o.Key, "train_loss") {
		return false
	}
	return e.All.From < o.All.From || e.All.From == o.All.From && len(e.head) > 0 && len(o.head) > 0 && e.head[0] == o.head[0]
}
