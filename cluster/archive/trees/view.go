package trees

import (
	"context"
	"io/fs"
	"os"
	"time"

	"github.com/deveronica/cvlab/executor/account"
)

// ViewOptions describes the run that a View is for.
type ViewOptions struct {
	UID, GID uint32 // the run's account
	// Mapped means that the caller mounts the Dir of a copy ID-mapped, so that the node's files appear
	// as the account's. A Patch is never mapped.
	Mapped bool
}

// View describes the overlay mounts through which an original and a copy look the same: they have
// exactly the version's entries and modes, and belong to the run's account.
type View struct {
	Parts []Part // parents first; the first has the Path ""
	// Reader is the account with which an original is read. It is nil for a copy, and for the node's
	// own account.
	Reader *account.Account
	// Added lists the first additions that the view hides, and AddedCount counts them all. Locks,
	// caches and omitted files are not additions.
	Added      []string
	AddedCount int
	// Linked counts the files outside the original that appear as absolute links, for lack of room.
	Linked int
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
	if err := t.awaitViewing(ctx, progress); err != nil {
		return nil, err
	}
	defer func() { <-t.viewing }()
	b := &builder{cache: c, tree: t, options: o, root: os.Geteuid() == 0}
	b.copier.progress = func() {
		t.viewSteps.Add(1)
		progress()
	}
	if l.Original {
		b.copier.owner, err = c.accountOf(ctx, t.Owner)
		if err == nil {
			b.survey, err = c.currentSurvey(ctx, t, b.copier.owner, b.copier.progress)
		}
	} else {
		err = c.setProtection(ctx, t, writable, b.copier.progress)
		if err == nil {
			b.survey, err = surveyCopy(t, o)
		}
	}
	if err != nil {
		return nil, err
	}
	defer b.survey.close()
	v, err := l.patched(ctx, b)
	if err != nil {
		return nil, err
	}
	v.Reader, v.Added, v.AddedCount = b.copier.owner, b.survey.added, b.survey.addedCount
	return v, nil
}

// awaitViewing fills t.viewing. While it waits, it reports the progress of the View before it.
func (t *tree) awaitViewing(ctx context.Context, progress func()) error {
	for {
		steps := t.viewSteps.Load()
		select {
		case t.viewing <- struct{}{}:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(progressEvery):
			if t.viewSteps.Load() != steps {
				progress()
			}
		}
	}
}

func newPart(top *entry, dir string) Part {
	return Part{Path: top.path, Dir: dir, Mode: fs.FileMode(top.mode), ModTime: time.Unix(0, top.mtime)}
}
