package runfiles

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// watchLosses calls discountLost when a machine joins or is removed, and every expireEvery.
func (k *Expirer) watchLosses(ctx context.Context) {
	var members []string
	var last time.Time
	for backoff.Sleep(ctx, diskPause) == nil {
		var now []string
		for n := range k.Member.State().View().Nodes() {
			now = append(now, n.ID)
		}
		if !slices.Equal(now, members) {
			maps.DeleteFunc(k.whole, func(_ runs.Ref, whole bool) bool { return whole })
		} else if time.Since(last) < expireEvery {
			continue
		}
		members = now
		k.discountLost(ctx)
		last = time.Now()
	}
}

// discountLost stops charging users for the files that were lost with a removed machine, which can
// no longer report their size. It charges them again if an import or a disk brings the files back.
func (k *Expirer) discountLost(ctx context.Context) {
	v := k.Member.State().View()
	for a, p := range v.PartsWithFiles() {
		if n := v.Node(p.Node); (n != nil && !n.Removed) || p.StartedAt.IsZero() {
			continue
		}
		run := runs.OfRank(a, a.Rank(p.Node))
		if !k.whole[run] && ctx.Err() == nil {
			k.correctSize(ctx, run, p)
		}
	}
}

// correctSize reports what is left of a run. After a failure, the next pass tries again.
func (k *Expirer) correctSize(ctx context.Context, run runs.Ref, p fsm.Part) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	left, lost, err := runaccess.Remains(ctx, k.Files, run)
	if err != nil && !errors.Is(err, runs.ErrLost) {
		return
	}
	whole := err == nil && lost == 0
	_, wasLost := k.whole[run]
	shrunk := !whole && (left < p.DiskBytes || !p.DiskFinal)
	returned := whole && left > p.DiskBytes && (wasLost || p.DiskBytes == 0)
	if shrunk || returned {
		report := &fsm.ReportSizes{Node: run.Node, Runs: []fsm.RunSize{{Token: run.Token, Bytes: left}}}
		if _, err := k.Member.Commit(ctx, fsm.Entry{By: k.Member.ID(), At: time.Now().UTC(), Command: report}); err != nil {
			return
		}
	}
	k.whole[run] = whole
}
