package trees

import (
	"context"
	"io/fs"
	"os"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/executor/account"
)

// ViewOptions describes the run that a View is for.
type ViewOptions struct {
	UID, GID uint32 // the run's account
	// Mapped means that the caller can use ID-mapped mounts.
	Mapped bool
}

// View describes the overlay mounts through which an original and a copy look the same: they have
// exactly the version's entries and modes, and belong to the run's account.
type View struct {
	Parts []Part // parents first; the first has the Path ""
	// Reader is the account with which an original is read. It is nil for a copy, and for the
	// node's own account.
	Reader *account.Account
	// Mapped means that each Dir must be mounted ID-mapped, so that its owner's files appear as the
	// account's. A Patch is never mapped. Owner is that owner in an original, which is mapped only
	// if every account can read all of the version.
	Mapped bool
	Owner  *uint32
	// Added lists the first additions that the view hides, and AddedCount counts them all. Locks,
	// caches and omitted files are not additions.
	Added      []string
	AddedCount int
	// Linked counts the files outside the original that appear as absolute links, for lack of room.
	Linked int
	// Linkless is set if the version is known to have no link.
	Linkless bool
}

// Part is one overlay mount, whose lower layers are Patch and Dir.
type Part struct {
	Path    string      // in the tree
	Dir     string      // absolute, without links
	Patch   string      // empty if none is needed
	Stubs   bool        // Patch has metacopy stubs, or another owner's directories
	Mode    fs.FileMode // of the part's top directory
	ModTime time.Time
}

// View returns the layers that show the tree to a run. They stay valid until Release. It returns
// ErrChanged if it finds that an original no longer matches. progress may be nil.
func (l *Lease) View(ctx context.Context, o ViewOptions, progress func()) (*View, error) {
	c := l.cache
	t, err := l.hold()
	if err != nil {
		return nil, err
	}
	defer c.release(t)
	if progress == nil {
		progress = func() {}
	}
	b := &builder{cache: c, tree: t, options: o, owner: o.UID, root: os.Geteuid() == 0}
	if err := l.survey(ctx, b, progress); err != nil {
		return nil, err
	}
	defer b.survey.close()
	if o.Mapped && !b.survey.private {
		b.owner = b.survey.mainOwner
	}
	v, err := l.patched(ctx, b, progress)
	if err != nil {
		return nil, err
	}
	v.Reader = b.copier.owner
	v.Added = b.survey.added
	v.AddedCount = b.survey.addedCount
	v.Linkless = t.linkless
	if v.Mapped = b.owner != o.UID; v.Mapped && l.Original {
		v.Owner = &b.owner
	}
	return v, nil
}

// survey sets b's survey, and the account that reads an original.
func (l *Lease) survey(ctx context.Context, b *builder, progress func()) (err error) {
	c := l.cache
	t := b.tree
	if progress, err = t.surveying.take(ctx, progress); err != nil {
		return err
	}
	defer t.surveying.end()
	if l.Original {
		if b.copier.owner, err = c.accountOf(ctx, t.Owner); err == nil {
			b.survey, err = c.currentSurvey(ctx, t, b.copier.owner, progress)
		}
	} else if err = c.setProtection(ctx, t, writable, progress); err == nil {
		b.survey, err = surveyCopy(t)
	}
	return err
}

// turn is a mutex that passes the progress of its holder on to those who wait.
type turn struct {
	taken chan struct{}
	steps *atomic.Int64
}

func newTurn() turn { return turn{make(chan struct{}, 1), new(atomic.Int64)} }

// take waits for the turn. It returns the function with which the holder reports its progress.
func (t turn) take(ctx context.Context, progress func()) (func(), error) {
	for {
		steps := t.steps.Load()
		select {
		case t.taken <- struct{}{}:
			return func() {
				t.steps.Add(1)
				progress()
			}, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(progressEvery):
			if t.steps.Load() != steps {
				progress()
			}
		}
	}
}

func (t turn) end() { <-t.taken }

func newPart(top *entry, dir string) Part {
	return Part{Path: top.path, Dir: dir, Mode: fs.FileMode(top.mode), ModTime: time.Unix(0, top.mtime)}
}
