package read

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// kept is what the catalog has of one run.
type kept struct {
	*catalog.Holdings
	best *snapshot.Snapshot
}

func (lr *Local) kept(run runs.Ref) (kept, error) {
	h, err := lr.Catalog.Load(catalog.Scope{Experiment: run.Experiment})
	if err != nil {
		return kept{}, err
	}
	return kept{h, snapshot.Best(h.Snapshots, run, snapshot.Final, snapshot.Quiet, snapshot.Loose)}, nil
}

// versions returns the entries that a path may stand for, the best first.
func (k kept) versions(name string) (entries []store.Entry) {
	if e, ok := k.best.Entry(name); ok {
		return []store.Entry{e}
	}
	name, previous := strings.CutPrefix(name, snapshot.PreviousPrefix)
	for _, s := range snapshot.Select(k.Snapshots, k.best.Run, snapshot.Published, snapshot.Quiet) {
		if e, ok := s.Entry(name); ok && previous == (s.Label() == snapshot.Quiet) {
			entries = append(entries, e)
		}
	}
	return entries
}

// openCopy opens a file of a run from its tail or its best snapshot.
func (lr *Local) openCopy(ctx context.Context, run runs.Ref, name string) (*runs.Reader, error) {
	k, err := lr.kept(run)
	if err != nil {
		return nil, err
	}
	var found *runs.Reader
	err = fs.ErrNotExist
	for _, e := range k.versions(name) {
		if content, oerr := k.Open(ctx, e.Content); oerr == nil {
			found = copied(runs.File{Path: name, Size: e.Content.Size, Modified: e.Modified, Final: k.best.Ended}, content)
			break
		}
		if !k.best.Replaced(e, k.Snapshots) {
			err = peer.ErrAbsent
		}
	}
	if t, terr := lr.Catalog.OpenTail(run, name); terr == nil {
		other := copied(runs.File{Path: name, Size: t.Size(), Modified: t.Modified}, t.Section)
		if found == nil || preferTail(other.File, found.File) {
			found, other = other, found
		}
		if other != nil {
			other.Close()
		}
	}
	if found == nil {
		return nil, fmt.Errorf("open %s of attempt %s: %w", name, run.Token, err)
	}
	return found, nil
}

func preferTail(tail, listed runs.File) bool {
	return !listed.Final && (tail.Size > listed.Size || tail.Modified.After(listed.Modified))
}

// listCopy lists the files of a run's best snapshot, and its tails. For a file that is absent here,
// it adds the version of a quiet snapshot if that is here.
func (lr *Local) listCopy(ctx context.Context, run runs.Ref) (peer.Response, error) {
	k, err := lr.kept(run)
	if err != nil {
		return peer.Response{}, err
	}
	entries := slices.Clone(k.best.Entries)
	for _, s := range snapshot.Select(k.Snapshots, run, snapshot.Quiet) {
		for _, e := range s.Entries {
			if now, _ := k.best.Entry(e.Path); now.Content != e.Content {
				e.Path = snapshot.PreviousPrefix + e.Path
				entries = append(entries, e)
			}
		}
	}
	holds, _ := k.Check(ctx, store.Contents(entries))
	l := peer.Listing{Source: lr.Topo.Self, Omitted: k.best.Omitted, Environments: slices.Sorted(maps.Keys(k.best.Shape.Environments))}
	l.CopiedAt = k.best.At
	l.Symlinks = k.best.Shape.Links
	l.Modes = map[string]fs.FileMode{}
	all := map[string]runs.File{}
	here := map[string]bool{}
	for i, e := range entries {
		if k.best.Replaced(e, k.Snapshots) {
			l.Replaced = append(l.Replaced, e.Path)
		}
		if !here[e.Path] {
			all[e.Path] = runs.File{Path: e.Path, Size: e.Content.Size, Modified: e.Modified, Final: k.best.Ended}
			l.Modes[e.Path] = e.Mode
			here[e.Path] = holds[i].Counts() || e.Content.Size == 0
		}
	}
	for _, name := range k.best.Skipped {
		all[name] = cmp.Or(all[name], runs.File{Path: name, Final: k.best.Ended})
	}
	err = lr.Catalog.EachTail(run, func(t *catalog.Tail) error {
		if f := (runs.File{Path: t.Path, Size: t.Size(), Modified: t.Modified}); (!here[f.Path] && !k.best.Checked()) || preferTail(f, all[f.Path]) {
			all[f.Path] = f
			here[f.Path] = true
		}
		return nil
	})
	if err != nil || (len(all) == 0 && k.best.Rev == 0) {
		return peer.Response{}, fmt.Errorf("list the files of attempt %s: %w", run.Token, cmp.Or(err, fs.ErrNotExist))
	}
	l.Links = k.best.Links(all)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if here[name] {
			l.Files = append(l.Files, all[name])
		} else {
			l.Absent = append(l.Absent, all[name])
		}
	}
	return peer.Response{Listing: &l, Rev: k.best.Rev, Ended: k.best.Ended, Partly: true}, nil
}
