package archive

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/runs"
)

// DeleteListed removes the files that Options.Deleted lists for a run from its snapshots here, and
// from its directory if that is on this disk. It reports whether the directory had any. The next
// DeleteCopies frees their space in the store. It can be called again after an error or a crash.
func (a *Archive) DeleteListed(ctx context.Context, run runs.Ref) (removed bool, err error) {
	// Snapshots come first, or the files would count as missing in the meantime.
	err = a.catalog.ForgetDeleted(run)
	if run.Node != a.topo.Self && !a.catalog.Owns(run) {
		return false, err
	}
	removed, failed := a.catalog.RemoveDeleted(ctx, run)
	if removed { // files that shared their inode have new stamps
		a.service.Queue.Add(catalog.Scope{Experiment: run.Experiment}, 0)
	}
	return removed, errors.Join(err, failed)
}

// withoutDeleted removes deleted files from a page. The machine that listed them may lag behind.
func withoutDeleted(page runs.Page, deleted snapshot.Deleted) runs.Page {
	if len(deleted) == 0 {
		return page
	}
	isDeleted := func(f runs.File) bool { return deleted.Has(f.Path) }
	page.Files = slices.DeleteFunc(page.Files, isDeleted)
	page.Missing = slices.DeleteFunc(page.Missing, isDeleted)
	page.Links = slices.DeleteFunc(page.Links, func(l runs.Link) bool { return isDeleted(l.File) })
	maps.DeleteFunc(page.Symlinks, func(name, _ string) bool { return deleted.Has(name) })
	page.Lost = page.Lost && len(page.Missing) > 0
	return page
}
