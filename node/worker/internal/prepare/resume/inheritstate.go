package resume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// restoredState is the directory of one earlier attempt, below fetchedDir.
type restoredState struct {
	archive.Restored
	attempt *fsm.Attempt
	dir     string
}

// has reports whether the state has a path.
func (s *restoredState) has(name string) bool {
	return fsutil.Lexists(filepath.Join(s.dir, runs.UnescapePath(name)))
}

// empty reports whether the state has no file that a job wrote, and no deletion.
func (s *restoredState) empty() bool {
	found := walkFiles(s.dir, func(name string, _ fs.FileInfo) error {
		if runs.Bookkeeping(name) {
			return nil
		}
		return fs.ErrExist
	})
	return found == nil && len(s.Deleted) == 0
}

// partial reports whether the attempt ran before attempts resumed in place, so that its directory
// has only what it wrote itself. Since then, one that gets no files records why.
func (s *restoredState) partial() bool {
	soughtFiles := !s.attempt.Anew.IsPlain() && !withoutCheckpoint.Of(s.attempt.Anew)
	return s.attempt.Restored == nil && !soughtFiles && !layout.HasManifest(s.dir)
}

// collectRank adds one state of a rank's directory to gatheredDir. States are not merged, unless
// they are partial: an older one has files that were deleted later, and parts of other saves.
func (h *Hook) collectRank(ctx context.Context, o hook.Request, ancestors []*fsm.Attempt, rank int, x *inherited) error {
	for {
		s, err := h.choose(ctx, o, ancestors, rank, x)
		if s == nil || err != nil {
			return err
		}
		partial := s.partial()
		facts, err := takeFacts(s.dir)
		if x.from == nil {
			x.facts = facts
		}
		if err := errors.Join(err, dropShared(s.dir), moveInto(s.dir, h.path(o, gatheredDir))); err != nil {
			return fmt.Errorf("restore the files of attempt %d: %w", s.attempt.Number, err)
		}
		x.intact = s.Intact && x.from == nil
		x.from = cmp.Or(x.from, s.attempt)
		x.bytes += s.Bytes
		x.deleted = append(x.deleted, s.Deleted...)
		if !partial {
			return nil
		}
		ancestors = slices.DeleteFunc(slices.Clone(ancestors), func(old *fsm.Attempt) bool { return old.Number >= s.attempt.Number })
	}
}

// choose restores the first ancestor that has files. If damaged files were left out of it and the
// next has a version of any, it returns that one instead. It returns nil if all are lost.
func (h *Hook) choose(ctx context.Context, o hook.Request, ancestors []*fsm.Attempt, rank int, x *inherited) (*restoredState, error) {
	var damaged, empty *restoredState
	for _, old := range ancestors {
		if old.FilesDeleted || rank >= len(old.Parts()) {
			continue
		}
		dir := filepath.Join(h.path(o, fetchedDir), old.Token.String())
		got, err := h.fetch(ctx, o, old, rank, dir, x.inPlace && x.from == nil && damaged == nil)
		s := &restoredState{got, old, dir}
		switch {
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case errors.Is(err, archive.ErrWrite), errors.Is(err, hook.ErrUnavailable):
			return nil, err
		case err != nil:
			h.Logger.InfoContext(ctx, "cannot restore the files of an earlier attempt", "token", o.Attempt.Token.String(), "of_attempt", old.Number, "rank", rank, "error", err)
			x.omitted = append(x.omitted, omission{lost: h.lost(old, err)})
			continue
		case damaged != nil && !slices.ContainsFunc(damaged.Broken, s.has):
			return damaged, nil
		}
		x.omitted = append(x.omitted, omission{run: runs.Of(old), rank: rank, got: got})
		switch {
		case old.Token == x.furthest && slices.ContainsFunc(got.Missing, saves.MayResume):
			// A later attempt with its checkpoint is worth more than the furthest without.
			empty = s
		case got.Complete && old.Restored != nil: // even if the job deleted all that it inherited
			return s, nil
		case old.Token == x.furthest && fsutil.IsDir(h.path(o, gatheredDir)): // its backups are there
			return s, nil
		case s.empty():
			empty = cmp.Or(empty, s)
		case len(got.Broken) > 0:
			damaged = s
		default:
			return s, nil
		}
	}
	return cmp.Or(damaged, empty), nil
}
