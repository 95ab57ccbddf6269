// Package restore writes a snapshot into a directory, with content from any machine that has it.
package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/capture"
	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/progress"
	"github.com/deveronica/cvlab/cluster/archive/internal/read"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/archive/internal/survey"
	"github.com/deveronica/cvlab/cluster/archive/internal/transfer"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Result describes a restored directory.
type Result struct {
	AsOf  time.Time // when the newest file was written
	Files int
	Bytes int64
	// Final is set if the files are those that the attempt left, and not an earlier state.
	Final bool
	// Complete is false if no whole state was reachable.
	Complete bool
	// HeldBack lists the files whose final version was not restored, and Evidence says why. Without
	// evidence, the final version was unreachable.
	HeldBack []string
	Evidence runs.Evidence
	// Missing lists the files of the state whose content no reachable machine has.
	Missing []string
	// Skipped lists some of the files that no snapshot has; see snapshot.Snapshot.
	Skipped []string
	// Broken lists the files of the last save that were left out, because they are damaged or
	// missing.
	Broken []string
	// Deleted lists the inputs that the job had deleted.
	Deleted []string
	// Environments lists the Python environments that the job had built, which are not restored.
	Environments []string
	// Intact is set if the attempt's own directory is on this machine and has exactly this state.
	Intact bool
}

// Restorer is safe for concurrent use.
type Restorer struct {
	*survey.Surveyor
	Archiver  *capture.Archiver
	Reader    *read.Reader
	Transport *transfer.Transport
}

// stateTimeout is how long a machine may take to hash the final directory of a large run.
const stateTimeout = 10 * time.Minute

// State returns the best state of an ended run that this machine knows.
func (rs *Restorer) State(ctx context.Context, run runs.Ref) (*snapshot.Snapshot, error) {
	var final *snapshot.Snapshot
	if rs.Catalog.Owns(run) {
		final, _ = rs.Archiver.Finalize(ctx, run) // a quiet snapshot may still do
	}
	h, err := rs.Catalog.Load(catalog.Only(run))
	if err != nil {
		return nil, err
	}
	if stored := snapshot.Best(h.Snapshots, run, snapshot.Final); final == nil || stored.Rev >= final.Rev {
		final = stored
	}
	if quiet := snapshot.Best(h.Snapshots, run, snapshot.Quiet); final.Verdict == nil && quiet.Rev > 0 {
		return quiet, nil
	}
	if !final.Checked() {
		return nil, fmt.Errorf("list the files of attempt %s: %w", run.Token, fs.ErrNotExist)
	}
	return final, nil
}

// ownState asks the machine of a run for its state, which makes it take the final snapshot.
func (rs *Restorer) ownState(ctx context.Context, run runs.Ref) (s *snapshot.Snapshot, err error) {
	progress.Report(ctx, stateTimeout)
	switch {
	case rs.Catalog.Owns(run):
		return rs.State(ctx, run)
	case !rs.Topo.Answers(run.Node):
		return nil, peer.ErrAway
	}
	err = rs.Topo.Pool.With(ctx, run.Node, func(l *peer.Link) (err error) {
		l.Patience = stateTimeout
		s, err = l.Snapshot(peer.Request{Ask: peer.AskState, Run: run})
		return err
	})
	return s, err
}

// Restore implements Archive.Restore.
func (rs *Restorer) Restore(ctx context.Context, run runs.Ref, into string, skip func(string) bool) (Result, error) {
	if rs.Topo.Deleted(run) {
		return Result{}, peer.ErrDeleted
	}
	c := &choice{Restorer: rs, run: run, into: into}
	c.skip = func(name string) bool {
		return strings.HasPrefix(name, runs.Records+"/") || (skip != nil && skip(name))
	}
	res, err := c.restore(ctx)
	if err != nil {
		return res, fmt.Errorf("restore the files of attempt %s: %w", run.Token, err)
	}
	return res, nil
}

// choice is the state of one Restore.
type choice struct {
	*Restorer
	run   runs.Ref
	into  string
	skip  func(string) bool
	view  plan.View
	final *snapshot.Snapshot
}

func (c *choice) restore(ctx context.Context) (Result, error) {
	own, ownErr := c.ownState(ctx, c.run)
	if ownErr == nil && own.Verdict != nil { // the usual case needs no other machine
		c.final = own
		if res, err := c.write(ctx, own.Undone(), false); settles(ctx, err) {
			return res, err
		}
	}
	var err error
	if c.view, err = c.Take(ctx, catalog.Scope{Experiment: c.run.Experiment}, c.Topo.Places(c.run)); err != nil {
		return Result{}, err
	}
	if ownErr == nil {
		c.view.Snapshots = append(c.view.Snapshots, own)
	}
	c.final = snapshot.Best(c.view.Snapshots, c.run, snapshot.Final)
	states := c.states()
	if len(states) == 0 {
		listed, err := c.listed(ctx)
		if err != nil {
			return Result{}, err
		}
		states = append(states, listed)
	}
	everyone := len(c.view.Machines) >= c.Topo.Members()
	// A whole state is best, then one that has the last save, and then whatever is left for good.
	for level, acceptable := range []func(*snapshot.Snapshot) bool{
		func(s *snapshot.Snapshot) bool { return !slices.ContainsFunc(s.Entries, c.lacks) },
		func(s *snapshot.Snapshot) bool {
			return plan.Usable(s, c.Catalog.Classifier, func(e store.Entry) bool { return !c.lacks(e) })
		},
		func(*snapshot.Snapshot) bool { return everyone },
	} {
		for _, s := range states {
			if !acceptable(s) {
				continue
			}
			res, werr := c.write(ctx, s, level > 0)
			if settles(ctx, werr) {
				return res, werr
			}
			// Not wrapped: a file that one source lacks does not mean that the run is lost.
			err = errors.New(werr.Error())
		}
	}
	return Result{}, cmp.Or(err, peer.ErrAbsent)
}

// settles reports whether the result of a write makes it pointless to try another source.
func settles(ctx context.Context, err error) bool {
	return err == nil || errors.Is(err, ErrWrite) || ctx.Err() != nil
}

// states returns the states from which an attempt may start, the best first.
func (c *choice) states() []*snapshot.Snapshot {
	states := snapshot.Select(c.view.Snapshots, c.run, snapshot.Quiet)
	switch {
	case c.final.Verdict != nil:
		return slices.Insert(states, 0, c.final.Undone())
	case c.final.Checked():
		rest := c.final.With()
		rest.Entries = slices.DeleteFunc(rest.Entries, func(e store.Entry) bool { return slices.Contains(rest.Damaged, e.Path) })
		return append(states, rest)
	}
	return states
}

// listed returns the single files that machines have of a run without a checked or quiet snapshot.
func (c *choice) listed(ctx context.Context) (*snapshot.Snapshot, error) {
	all, err := c.Reader.Merged(ctx, c.run)
	switch {
	case errors.Is(err, runs.ErrLost):
		return nil, fs.ErrNotExist
	case errors.Is(err, fs.ErrNotExist) && !all.Everyone: // its own machine may have been wiped
		return nil, peer.ErrAbsent
	case err != nil:
		return nil, err
	}
	var entries []store.Entry
	for _, f := range slices.Concat(all.Listing.Files, all.Listing.Absent) {
		e, ok := c.final.Entry(f.Path)
		if !ok || e.Content.Size != f.Size {
			e = store.Entry{Path: f.Path, Mode: 0o644, Modified: f.Modified, Content: store.Content{Size: f.Size}}
		}
		entries = append(entries, e)
	}
	s := snapshot.Snapshot{Run: c.run, Shape: c.final.Shape, Ended: all.Ended && all.Listing.Source == c.run.Node && !all.Partly}
	saved := func(e store.Entry) bool {
		return !runs.Bookkeeping(e.Path) && !c.Catalog.Classifier.Traits(e.Path).Appended
	}
	switch { // tails alone are no state, and would hide the files of an earlier attempt
	case s.Ended || slices.ContainsFunc(entries, saved):
		return s.With(entries...), nil
	case len(c.view.Machines) >= c.Topo.Members():
		return nil, fs.ErrNotExist
	}
	return nil, peer.ErrAway
}

func (c *choice) lacks(e store.Entry) bool {
	return !e.Content.Digest.IsZero() && !c.skip(e.Path) && len(c.view.Holders(e.Content)) == 0
}

// write restores one state. If partial, it leaves out the files that no machine has.
func (c *choice) write(ctx context.Context, s *snapshot.Snapshot, partial bool) (Result, error) {
	res := Result{Deleted: s.Deleted, Evidence: c.final.Evidence, Environments: slices.Sorted(maps.Keys(s.Shape.Environments))}
	skip := func(name string) bool { return c.skip(name) || s.Shape.InEnvironment(name) }
	var files []file
	for i, grade := range plan.Grade(s, c.Catalog.Classifier) {
		switch e := s.Entries[i]; {
		case skip(e.Path):
		case partial && c.lacks(e):
			res.Missing = append(res.Missing, e.Path)
			if grade == plan.Important {
				res.Broken = append(res.Broken, e.Path)
			}
		default:
			files = append(files, file{Entry: e, names: []string{e.Path}, unchecked: s.Rev == 0})
		}
	}
	res.Skipped = slices.DeleteFunc(slices.Clone(s.Skipped), skip)
	w := &writer{Restorer: c.Restorer, run: c.run, view: c.view}
	shape := s.Shape.Without(func(name string) bool { return !store.ValidPath(name) || skip(name) })
	if skip(runs.LayersFile) {
		shape.Layers = nil
	}
	if err := w.writeAll(ctx, c.into, files, shape); err != nil {
		return res, err
	}
	for _, f := range files {
		if f.truncated {
			res.HeldBack = append(res.HeldBack, f.Path)
			res.Evidence = runs.Evidence{Cause: runs.CauseTruncated, Path: f.Path}
			continue
		}
		res.Files++
		res.Bytes += f.Content.Size
		if f.Modified.After(res.AsOf) {
			res.AsOf = f.Modified
		}
	}
	if c.final.Checked() {
		res.HeldBack = c.heldBack(s)
	}
	wasJudgedWhole := s.Verdict != nil && !s.Verdict.NoPoint
	whole := s.Label() == snapshot.Quiet || wasJudgedWhole || (s.Ended && len(res.HeldBack) == 0)
	if s.Verdict != nil && len(res.HeldBack) > 0 { // stored by an earlier release, without the cause
		res.Evidence = runs.Evidence{Cause: runs.CauseBurst, Path: res.HeldBack[0]}
	}
	if !whole {
		res.Broken = append(res.Broken, res.HeldBack...)
	}
	res.Final = s.Ended
	res.Complete = whole && len(res.Missing)+len(res.Skipped) == 0
	res.Intact = res.Final && res.Complete && len(res.HeldBack) == 0 && c.Catalog.Owns(c.run) && c.Reader.Local.Intact(ctx, c.run)
	return res, nil
}

// heldBack returns the final files that a state lacks or has in another version.
func (c *choice) heldBack(s *snapshot.Snapshot) (names []string) {
	for _, e := range c.final.Entries {
		got, listed := s.Entry(e.Path)
		same := listed && got.Content == e.Content && got.Modified.Equal(e.Modified) && got.Mode == e.Mode
		if !same && !c.skip(e.Path) && !runs.Bookkeeping(e.Path) {
			names = append(names, e.Path)
		}
	}
	return names
}
