package runfiles

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// discountLost stops charging users for the files that were lost with a removed machine, which can
// no longer report their size. A run is checked once after each removal.
func (k *Expirer) discountLost(ctx context.Context) {
	v := k.Member.State().View()
	removed, sizes := map[string]bool{}, map[runs.Ref]uint64{}
	for e := range v.Experiments() {
		for a := range v.Attempts(e.ID) {
			for rank, p := range a.Parts() {
				if n := v.Node(p.Node); n == nil || n.Removed {
					removed[p.Node], sizes[runs.OfRank(a, rank)] = true, p.DiskBytes
				}
			}
		}
	}
	if len(removed) != k.removed {
		k.removed, k.checked = len(removed), map[runs.Ref]bool{}
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute) // the next pass continues
	defer cancel()
	for run, size := range sizes {
		if size == 0 || k.checked[run] || ctx.Err() != nil {
			continue
		}
		left, known := k.surviving(ctx, run, size)
		if known && left < size {
			report := &fsm.ReportSizes{Node: run.Node, Runs: []fsm.RunSize{{Token: run.Token, Bytes: left}}}
			_, err := k.Member.Commit(ctx, fsm.Entry{By: k.Member.ID(), At: time.Now().UTC(), Command: report})
			known = err == nil
		}
		k.checked[run] = known
	}
}

// surviving returns the size of what is left of a run, or size if nothing is lost.
func (k *Expirer) surviving(ctx context.Context, run runs.Ref, size uint64) (left uint64, known bool) {
	lost := false
	for after, more := "", true; more; more = after != "" {
		page, err := k.Files.List(ctx, run, after, 10_000)
		switch {
		case errors.Is(err, runs.ErrLost):
			return 0, true
		case err != nil, len(page.Missing) > 0 && !page.Lost:
			return size, errors.Is(err, fs.ErrNotExist)
		}
		for _, f := range page.Files {
			left += uint64(f.Size)
		}
		lost, after = lost || len(page.Missing) > 0, page.Next
	}
	if !lost {
		return size, true
	}
	return left, true
}
