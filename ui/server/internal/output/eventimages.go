package output

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/media"
)

// advance continues a pass for a limited time: it lists files, and then indexes the images in event
// files. It reports whether the pass is over.
func (l *listing) advance(ctx context.Context, from runaccess.Source, run runs.Ref, open bool) (over bool, err error) {
	deadline := time.Now().Add(listingTime)
	if !l.listed {
		if l.listed, err = l.list(ctx, from, run, open); err != nil || !l.listed {
			return false, err
		}
		kept := make(map[string]*media.EventIndex, len(l.unscanned)) // without deleted files
		l.images = 0
		for _, f := range l.unscanned {
			x := l.indexes[f.Path]
			if x == nil {
				x = new(media.EventIndex)
			}
			kept[f.Path] = x
			l.images += len(x.Images)
		}
		l.indexes = kept
	}
	for len(l.unscanned) > 0 {
		if done, err := l.scan(ctx, from, run, l.unscanned[0], deadline); err != nil || !done {
			return false, err
		}
		l.unscanned = l.unscanned[1:]
		if len(l.unscanned) > 0 && time.Now().After(deadline) {
			return false, nil
		}
	}
	return true, nil
}

// scan updates the index of one event file, and reports whether it reached the end.
func (l *listing) scan(ctx context.Context, from runaccess.Source, run runs.Ref, file runs.File, deadline time.Time) (done bool, err error) {
	x := l.indexes[file.Path]
	if x.Current(file) {
		return true, nil
	}
	f, err := from.Open(ctx, run, file.Path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, runaccess.ErrDenied) || errors.Is(err, runs.ErrNotRegular) {
		return true, nil
	} else if err != nil {
		return false, err
	}
	defer func() { _ = f.Close() }()
	others := l.images - len(x.Images)
	done, err = x.Scan(f, maxMediaFiles-others, deadline)
	l.images = others + len(x.Images)
	return done, err
}

func (l *listing) eventImages() []media.EventImage {
	all := make([]media.EventImage, 0, l.images)
	for _, x := range l.indexes {
		all = append(all, x.Images...)
	}
	return all
}

// openFile opens a file of a run with the caller's rights. An image in an event file is read from
// that file, so the same rules apply to both.
func (s *Files) openFile(ctx context.Context, run runs.Ref, name string) (*runs.Reader, error) {
	image, is := media.ParseEmbedded(name)
	if !is {
		return s.files(ctx).Open(ctx, run, name)
	}
	events, err := s.files(ctx).Open(ctx, run, image.File)
	if err != nil {
		return nil, err
	}
	f, err := image.In(events)
	if err != nil {
		return nil, errors.Join(err, events.Close())
	}
	return f, nil
}

// sum returns the SHA-256 of a part of what openFile returns.
func (s *Files) sum(ctx context.Context, run runs.Ref, name string, part runs.Part) ([]byte, error) {
	if image, is := media.ParseEmbedded(name); is {
		if part.From+int64(part.Most) > image.Size {
			return nil, runs.ErrChanged
		}
		name = image.File
		part.From = image.Offset + part.From
	}
	return s.files(ctx).Sum(ctx, run, name, part)
}
