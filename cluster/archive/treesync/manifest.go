package treesync

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// sendManifest serves a manifest as a delta against the peer's signatures.
func (s *Syncer) sendManifest(ctx context.Context, l *link, id trees.ID) error {
	manifest, err := s.o.Cache.Manifest(id)
	if err != nil {
		return s.refuse(ctx, l, id, err)
	}
	defer manifest.Close()
	info, _ := s.o.Cache.Info(id) // without it the peer only misses its base
	header, err := json.Marshal(trees.Header{Owner: info.Owner, Kind: info.Kind, Lineage: info.Lineage})
	if err != nil {
		return s.refuse(ctx, l, id, err)
	}
	if err := l.write(frameHeader, header); err != nil {
		return err
	}
	theirs, err := readSignatures(l.stream())
	if err != nil {
		return err
	}
	if err := theirs.diff(bufio.NewWriterSize(streamWriter{ctx, l}, frameSize), manifest); err != nil {
		return s.refuse(ctx, l, id, err)
	}
	return l.write(frameEnd, nil)
}

// FetchManifest stores a tree's manifest in the cache unless it is there already, so that a local
// directory can be compared with the tree. Fetch does so by itself.
func (s *Syncer) FetchManifest(ctx context.Context, req Request) (trees.Summary, error) {
	var summary trees.Summary
	err := s.exclusively(ctx, req, func(f *fetch) (err error) {
		summary, err = f.manifest(ctx)
		return err
	})
	return summary, err
}

// localError marks an error of this machine, which another source would not avoid.
type localError struct{ error }

// manifest returns the tree's summary. If the manifest is not here, it tries one peer after
// another.
func (f *fetch) manifest(ctx context.Context) (trees.Summary, error) {
	if info, ok := f.s.o.Cache.Info(f.Tree); ok {
		return info.Summary, nil
	}
	for began := time.Now(); ; {
		hope := false
		for _, p := range f.refreshPeers() {
			if p.fault != nil || time.Now().Before(p.retryAt) {
				hope = hope || (p.fault == nil && p.Complete)
				continue
			}
			summary, err := f.manifestFrom(ctx, p.ID, true)
			if errors.Is(err, errBase) {
				summary, err = f.manifestFrom(ctx, p.ID, false)
			}
			if local, ok := errors.AsType[localError](err); ok {
				return summary, local.error
			}
			if err == nil {
				return summary, nil
			}
			if ctx.Err() != nil {
				return summary, context.Cause(ctx)
			}
			f.failed(p, err)
			hope = hope || (p.fault == nil && p.Complete)
		}
		if f.expired(time.Since(began), hope) {
			return trees.Summary{}, f.noSource()
		}
		if err := backoff.Sleep(ctx, tickEvery); err != nil {
			return trees.Summary{}, err
		}
	}
}

// errBase means that a delta produced the wrong manifest. The base may be at fault, not the source.
var errBase = errors.New("the delta does not fit its base")

func (f *fetch) manifestFrom(ctx context.Context, node string, delta bool) (summary trees.Summary, err error) {
	err = f.s.connect(ctx, f.t, node, frameManifest, f.Tree, func(l *link) error {
		p, err := l.expect(frameHeader, f.s.o.Timeout)
		if err != nil {
			return err
		}
		var header trees.Header
		if json.Unmarshal(p, &header) != nil {
			return l.unexpected(frameHeader)
		}
		var b base
		if older := f.s.openBase(header, delta); older != nil {
			defer older.Close()
			w := bufio.NewWriterSize(streamWriter{ctx, l}, frameSize)
			if b, err = sign(w, older); err != nil {
				return err
			}
			if err := w.Flush(); err != nil {
				return err
			}
		}
		if err := l.write(frameEnd, nil); err != nil {
			return err
		}
		ops := l.stream()
		content := b.patch(ops)
		summary, err = f.s.o.Cache.AddManifest(f.Tree, content)
		switch {
		case err == nil:
			return nil
		case ops.err != nil && ops.err != io.EOF: // a wrapped EOF is a lost connection
			return ops.err
		case content.err == nil && !errors.Is(err, trees.ErrInvalid):
			return localError{err}
		case b.content != nil:
			return errBase
		}
		return sourceError(node, trees.ErrInvalid, fmt.Errorf("receive the manifest: %w", err))
	})
	return summary, err
}

// openBase opens the manifest of the most recently used version with the same lineage, if there is
// one and a delta is wanted.
func (s *Syncer) openBase(h trees.Header, delta bool) *os.File {
	if !delta {
		return nil
	}
	for _, info := range slices.Backward(s.o.Cache.List()) {
		if info.Owner != h.Owner || info.Kind != h.Kind || info.Lineage != h.Lineage {
			continue
		}
		if manifest, err := s.o.Cache.Manifest(info.ID); err == nil {
			return manifest
		}
	}
	return nil
}
