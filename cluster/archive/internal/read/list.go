package read

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/runs"
)

// List implements Archive.List.
func (rd *Reader) List(ctx context.Context, run runs.Ref, after string, limit int) (runs.Page, error) {
	limit = min(max(limit, 1), rundir.MaxPage)
	all, err := rd.merge(ctx, peer.Request{Ask: peer.AskList, Run: run, After: after, Limit: limit})
	switch {
	case err != nil:
		return runs.Page{}, fmt.Errorf("list the files of experiment %d: %w", run.Experiment, err)
	case all.Page != nil:
		return *all.Page, nil
	}
	return all.page(after, limit)
}

// Merged is the newest listing of a run, in which a file is absent only if no machine has it.
type Merged struct {
	peer.Response
	// Everyone is set if every member of the cluster has responded.
	Everyone bool
}

// Merged lists all files of a run.
func (rd *Reader) Merged(ctx context.Context, run runs.Ref) (Merged, error) {
	return rd.merge(ctx, peer.Request{Ask: peer.AskList, Run: run})
}

// merge asks one machine after the other, until one has the run's directory or a whole final copy.
func (rd *Reader) merge(ctx context.Context, q peer.Request) (Merged, error) {
	var best peer.Response
	responded := map[string]bool{}
	found := map[string][]runs.File{}
	err := rd.Topo.Ask(ctx, q.Run, func(node string) (bool, error) {
		reply, err := rd.listAt(ctx, node, q)
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			responded[node] = true
		}
		switch {
		case err != nil || (reply.Page == nil && reply.Listing == nil):
			return false, err
		case reply.Page != nil || (node == q.Run.Node && !reply.Partly):
			best = reply
			return true, nil
		}
		for _, f := range reply.Listing.Files {
			found[f.Path] = append(found[f.Path], f)
		}
		// A copy stored by an earlier release omits what was evicted.
		if best.Listing == nil || cmp.Or(cmp.Compare(reply.Rev, best.Rev), names(reply.Listing)-names(best.Listing)) > 0 {
			best = reply
		}
		return best.Ended && best.Partly && len(best.Listing.Absent) == 0, nil
	})
	all := Merged{best, len(responded) >= rd.Topo.Members()}
	switch {
	case ctx.Err() != nil:
		return all, context.Cause(ctx)
	case best.Listing != nil:
		complete(best.Listing, found)
	case best.Page != nil:
	case all.Everyone && !responded[q.Run.Node] && rd.Topo.Cluster != nil && rd.Topo.Over(q.Run):
		return all, runs.ErrLost
	default:
		return all, cmp.Or(err, fs.ErrNotExist)
	}
	return all, nil
}

func names(l *peer.Listing) int { return len(l.Files) + len(l.Absent) }

// complete adds to a listing the files that other machines have. If some remain absent, it also
// offers the older versions that have survived.
func complete(l *peer.Listing, found map[string][]runs.File) {
	previous := func(f runs.File) bool { return strings.HasPrefix(f.Path, snapshot.PreviousPrefix) }
	l.Files = slices.DeleteFunc(l.Files, previous)
	l.Absent = slices.DeleteFunc(l.Absent, func(f runs.File) bool {
		if previous(f) || strings.HasPrefix(f.Path, snapshot.KeptPrefix) {
			return true
		}
		if slices.ContainsFunc(found[f.Path], func(g runs.File) bool { return g.Size == f.Size && g.Final == f.Final && g.Modified.Equal(f.Modified) }) {
			l.Files = append(l.Files, f)
			return true
		}
		_, replaced := slices.BinarySearch(l.Replaced, f.Path)
		return replaced
	})
	for _, versions := range found {
		if len(l.Absent) > 0 && previous(versions[0]) {
			l.Files = append(l.Files, versions[0])
		}
	}
}

// page extracts a page from a full listing, in the same order as the run's own machine.
func (m Merged) page(after string, limit int) (runs.Page, error) {
	last, err := rundir.DecodeCursor(after)
	if err != nil {
		return runs.Page{}, err
	}
	l := m.Listing
	page := runs.Page{Source: l.Source, Environments: l.Environments, Omitted: max(0, len(l.Omitted)-len(l.Links)), Lost: m.Everyone && len(l.Absent) > 0}
	page.Outdated = m.Partly && !m.Ended
	page.CopiedAt = l.CopiedAt
	page.Symlinks = map[string]string{}
	page.Modes = map[string]fs.FileMode{}
	add := map[string]func(){}
	for name := range l.Symlinks {
		add[name] = func() {} // it may lead nowhere
	}
	for _, f := range l.Files {
		add[f.Path] = func() { page.Files = append(page.Files, f) }
	}
	for _, f := range l.Absent {
		add[f.Path] = func() { page.Missing = append(page.Missing, f) }
	}
	for _, link := range l.Links {
		add[link.Path] = func() { page.Links = append(page.Links, link) }
	}
	maps.DeleteFunc(add, func(name string, _ func()) bool {
		record := strings.HasPrefix(name, runs.Records+"/") && name != runs.Output && !strings.HasPrefix(name, snapshot.PreviousPrefix)
		return record || (last != "" && inPageOrder(name, last) <= 0)
	})
	paths := slices.SortedFunc(maps.Keys(add), inPageOrder)
	if len(paths) > limit {
		paths, page.Next = paths[:limit], rundir.EncodeCursor(paths[limit-1])
	}
	for _, name := range paths {
		add[name]()
		if target := l.Symlinks[name]; target != "" {
			page.Symlinks[name] = target
		} else {
			page.Modes[name] = l.Modes[name]
		}
	}
	return page, nil
}

// inPageOrder compares paths by component. The output file sorts first.
func inPageOrder(a, b string) int {
	switch {
	case a == b:
		return 0
	case a == runs.Output:
		return -1
	case b == runs.Output:
		return 1
	}
	return slices.Compare(strings.Split(a, "/"), strings.Split(b, "/"))
}

func (rd *Reader) listAt(ctx context.Context, node string, q peer.Request) (peer.Response, error) {
	if node == rd.Topo.Self {
		return rd.Local.List(ctx, q)
	}
	return rd.Topo.Pool.Ask(ctx, node, q)
}
