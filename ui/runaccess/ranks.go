package runaccess

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// RankPage is a page of the files on one machine of an attempt.
type RankPage struct {
	runs.Page
	Rank int
}

// ListRanks lists the files of all machines of an attempt as one directory, because each may hold
// other shards of a checkpoint. A path that several machines have is listed for the lowest rank.
// An error ends the sequence, and comes with the rank that caused it.
func ListRanks(ctx context.Context, source Source, a *fsm.Attempt, pageSize int) iter.Seq2[RankPage, error] {
	return func(yield func(RankPage, error) bool) {
		listed := map[string]bool{}
		isListed := func(f runs.File) bool {
			before := listed[f.Path]
			listed[f.Path] = true
			return before
		}
		for rank := range a.Parts() {
			for after, more := "", true; more; more = after != "" {
				page, err := source.List(ctx, runs.OfRank(a, rank), after, pageSize)
				if rank > 0 && errors.Is(err, fs.ErrNotExist) { // this machine never started
					break
				}
				page.Files = slices.DeleteFunc(page.Files, isListed)
				page.Missing = slices.DeleteFunc(page.Missing, isListed)
				page.Links = slices.DeleteFunc(page.Links, func(l runs.Link) bool { return isListed(l.File) })
				if !yield(RankPage{page, rank}, err) || err != nil {
					return
				}
				after = page.Next
			}
		}
	}
}
