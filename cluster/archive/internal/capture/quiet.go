package capture

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// The watcher records every quiet state, because the last one shows what the next save consists of.
// Until the budget allows it to be stored, the large files of a state are only listed.

// completeNote has the stamps of the files in which the last quiet state differs from the stored
// one. After a power failure, it shows that those do not belong to an interrupted save.
const completeNote = "complete"

// change compares a look with the last state that was stored.
func (w *watcher) change(l *look) change {
	c := change{at: l.at, heavy: slices.ContainsFunc(l.saves, file.heavy), files: len(w.quiet.Entries)}
	c.logs = w.quiet == w.stored && w.pending.IsZero() && len(l.changed) > 0 && len(l.changed) <= maxGrowing
	for _, f := range l.changed {
		c.logs = c.logs && f.Appended && f.Stream
		if f.costly() && w.isReadable(l, f) {
			c.large = append(c.large, f)
			c.isNew = true
		}
	}
	for _, f := range w.unread {
		if now, _ := l.tree.File(f.Path); now.Hash == f.Hash && l.file(f.Path).Path == "" {
			c.large = append(c.large, f)
		}
	}
	return c
}

// isReadable reports whether a changed file belongs into a quiet snapshot.
func (w *watcher) isReadable(l *look, f file) bool { return f.Stream || (!f.open() && !w.cutOff(l, f)) }

// lastRead returns the newest entry of a file that has its content.
func (w *watcher) lastRead(name string) (store.Entry, bool) {
	if e, listed := w.quiet.Entry(name); !isUnread(e) {
		return e, listed
	}
	return w.stored.Entry(name)
}

// takeQuiet records the state of a quiet directory, and stores it if that is due. It returns
// runs.ErrChanged if the job has overwritten a file of a save before it was read.
func (w *watcher) takeQuiet(ctx context.Context, l *look, c change, due bool) error {
	if w.quiet.Rev == 0 {
		w.recognize(w.reader, l.tree, prepared(l.tree), true)
	}
	todo := slices.DeleteFunc(slices.Clone(l.changed), func(f file) bool { return f.costly() || !w.isReadable(l, f) })
	var unread []file
	if due || !w.budget.isLarge(c) {
		todo = append(todo, c.large...)
	} else {
		unread = c.large
		// The files of a database must be read together.
		todo = slices.DeleteFunc(todo, func(f file) bool {
			return f.Group != "" && slices.ContainsFunc(unread, func(large file) bool { return large.Group == f.Group })
		})
	}
	busy := len(l.saves) > 0 && l.at.Sub(w.pending) > checkpointWait
	fresh, err := w.reader.readChanged(ctx, todo, w.lastRead, l.at, busy)
	if err == nil && !w.running() && slices.ContainsFunc(l.changed, file.open) {
		err = runs.ErrChanged // keep the evidence
	}
	if err != nil {
		if w.reader.failures == maxFailures {
			w.startOver()
		}
		return err
	}
	for _, f := range unread {
		fresh[f.Path] = f.settled(f.entry(), l.at)
	}
	next := w.next(l, fresh)
	unchanged := len(fresh)+len(l.removed) == 0 && l.shape.Equal(w.quiet.Shape) && slices.Equal(next.Deleted, w.quiet.Deleted)
	if unchanged && w.quiet.Rev > 0 && w.quiet == w.stored {
		w.pending = time.Time{}
		return nil // the only changed files cannot be read yet
	}
	if due {
		if err := w.Catalog.Put(next); err != nil {
			return err
		}
	}
	if len(unread) > 0 && len(l.saves) > 0 {
		w.secure(l, c, next)
	}
	w.countWaste(l, fresh)
	w.quiet = next
	w.unread = unread
	w.pending = time.Time{}
	l.removed = nil
	w.show(w.run, func(j *watched) { j.quiet = next })
	if !due {
		w.budget.postpone(c)
		return nil
	}
	if c.heavy || len(c.large) > 0 {
		w.unprotected = w.reader.unstored
	}
	w.stored = next
	w.budget.spend(c)
	w.reader.reset()
	w.Taken(w.run)
	return nil
}

// next returns the snapshot of a look. Files without a fresh entry keep the one that was read last.
func (w *watcher) next(l *look, fresh map[string]store.Entry) *snapshot.Snapshot {
	s := &snapshot.Snapshot{
		Run: w.run, Rev: nextRev(w.quiet), At: l.at, Shape: l.shape, Streams: slices.Sorted(maps.Keys(w.streams)),
		Deleted: l.tree.Deleted, Omitted: l.tree.Omitted, Skipped: l.tree.Skipped,
		Entries: make([]store.Entry, 0, len(w.quiet.Entries)+len(fresh)),
	}
	for i := range l.tree.Files {
		f := &l.tree.Files[i]
		if !covers(f) {
			continue
		}
		e, ok := fresh[f.Path]
		if !ok {
			e, ok = w.lastRead(f.Path)
		}
		if ok {
			s.Entries = append(s.Entries, e)
		}
	}
	return s
}

// secure lets a state that waits survive a power failure in the directory itself.
func (w *watcher) secure(l *look, c change, state *snapshot.Snapshot) {
	for i, f := range l.saves {
		if c.isNew && (f.costly() || i < maxHeld) {
			_ = w.reader.makeDurable(f.Path) // the job may have replaced it already
		}
	}
	stamps := map[uint64]bool{}
	for _, e := range state.Entries {
		if was, _ := w.stored.Entry(e.Path); was.Stamp != e.Stamp && !w.traits(e.Path).Media {
			stamps[e.Stamp] = true
		}
	}
	_ = w.Catalog.WriteNote(w.run, completeNote, stamps) // without it, the files are examined again
}

// countWaste accounts for the content that a look has superseded before any snapshot had it.
func (w *watcher) countWaste(l *look, fresh map[string]store.Entry) {
	superseded := slices.Clone(l.removed)
	for name := range fresh {
		if e, listed := w.quiet.Entry(name); listed && !l.file(name).grows() {
			superseded = append(superseded, e)
		}
	}
	for _, e := range superseded {
		if kept, _ := w.stored.Entry(e.Path); !isUnread(e) && kept.Content != e.Content {
			w.Space.Wasted(e.Content.Size)
		}
	}
}

// startOver releases all that was read since the last state was stored.
func (w *watcher) startOver() {
	w.Space.Wasted(w.reader.stored)
	w.reader.reset()
	w.quiet = w.stored
	w.unread = nil
}

// salvage stores the last quiet state of a job that has ended during a save, if the job has left
// its unread files alone. The next attempt then loses only the save that was interrupted.
func (w *watcher) salvage(ctx context.Context) error {
	isDatabase := func(f file) bool { return f.Group != "" } // its journal has not been read
	if w.quiet == w.stored || slices.ContainsFunc(w.unread, isDatabase) {
		return nil
	}
	var entries []store.Entry
	for _, f := range w.unread {
		listed, _ := w.quiet.Entry(f.Path)
		e, err := w.reader.read(ctx, nil, f, &store.Content{})
		if vanished(err) || listed.Stamp != e.Stamp {
			return nil
		}
		if err != nil {
			return err
		}
		entries = append(entries, e)
	}
	if err := w.Catalog.Put(w.quiet.With(entries...)); err != nil {
		return err
	}
	w.reader.reset()
	return nil
}
