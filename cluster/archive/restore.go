package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/saves"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// Restored describes the result of Archive.Restore.
type Restored struct {
	Source string    // ID of the machine that supplied the files
	AsOf   time.Time // when the newest file was written
	Files  int
	Bytes  int64
	// Final is set if the files are those that the attempt left, and not an earlier state.
	Final bool
	// Complete is false if files may be missing, including those that the attempt inherited.
	Complete bool
	// Reverted and LeftOut list the files of unfinished saves that have their previous version, and
	// those that had none.
	Reverted, LeftOut []string
	// HeldBack lists the files whose final version was not restored, and Evidence says why.
	HeldBack []string
	Evidence runs.Evidence
	// Missing lists the files of the state whose content no reachable machine has.
	Missing []string
	// Deleted lists the inputs that the job had deleted.
	Deleted []string
	// Intact is set if the attempt's own directory is on this machine and has exactly this state.
	Intact bool
}

// Restore writes the newest consistent state of an ended attempt's directory into the directory
// into, which it replaces. It preserves modification times, modes, symbolic links and empty
// directories, and leaves out the paths that skip selects; skip may be nil. The error wraps
// fs.ErrNotExist if the run's own machine has lost the files and no reachable machine has a copy,
// and ErrWrite if the destination fails.
func (a *Archive) Restore(ctx context.Context, run runs.Ref, into string, skip func(path string) bool) (Restored, error) {
	if skip == nil {
		skip = func(string) bool { return false }
	}
	var failed []string
	var last error
	for {
		from, err := a.reader.bestState(ctx, run, failed)
		if err != nil {
			return Restored{}, fmt.Errorf("restore the files of attempt %s: %w", run.Token, cmp.Or(last, err))
		}
		if err := os.RemoveAll(into); err != nil {
			return Restored{}, fmt.Errorf("%w: %w", ErrWrite, err)
		}
		res, err := a.reader.restore(ctx, from, into, skip)
		if err == nil || errors.Is(err, ErrWrite) || ctx.Err() != nil {
			return res, err
		}
		// Not wrapped: a file that one source lacks does not mean that the run is lost.
		failed, last = append(failed, from.node), errors.New(err.Error())
	}
}

// state is what one machine can restore of a run.
type state struct {
	*record
	node string
	// loose is set for files that were copied one by one, without a restore point.
	loose bool
}

// listingPatience is the timeout for a machine to walk and check a large run.
const listingPatience = 2 * time.Minute

func (rd *reader) stateAt(ctx context.Context, node string, run runs.Ref) (*record, error) {
	Progress(ctx, listingPatience)
	if node == rd.topo.self {
		return rd.verdicts.stateHere(ctx, run)
	}
	var data []byte
	err := rd.topo.peers.with(ctx, node, func(l *link) (err error) {
		if _, err := l.ask(question{Ask: askTailed}); err != nil { // a silent machine fails sooner
			return err
		}
		l.patience = listingPatience
		data, err = l.askData(question{Ask: askState, Run: run}, frameData)
		l.patience = 0
		return err
	})
	if err != nil {
		return nil, err
	}
	r, err := decodeRecord(data)
	if err == nil && keyOf(r.Run) != keyOf(run) {
		err = fmt.Errorf("receive from node %s: %w", node, store.ErrDamaged)
	}
	return r, err
}

// bestState returns a final state, or else the newest restore point, or else loose copies.
func (rd *reader) bestState(ctx context.Context, run runs.Ref, failed []string) (state, error) {
	var best state
	older := false // the run's own machine has a binary without restore points
	err := rd.topo.ask(ctx, run, func(node string) (bool, error) {
		if slices.Contains(failed, node) {
			return false, nil
		}
		r, err := rd.stateAt(ctx, node, run)
		if err != nil {
			older = older || node == run.Node && errors.Is(err, fs.ErrInvalid)
			return false, err
		}
		if best.record == nil || r.Verdict != nil || r.Rev > best.Rev {
			best = state{record: r, node: node}
		}
		return r.Verdict != nil, nil
	})
	switch {
	case ctx.Err() != nil:
		return state{}, context.Cause(ctx)
	case best.record != nil:
		return best, nil
	}
	reply, lerr := rd.best(ctx, run)
	switch {
	case lerr != nil && older:
		return state{}, lerr
	case lerr != nil || reply.Partly || slices.Contains(failed, reply.Listing.Source):
		return state{}, cmp.Or(err, lerr, fs.ErrNotExist)
	}
	return rd.looseState(ctx, run, reply), nil
}

// looseState leaves the unfinished saves out of a plain listing. Previous versions are not available.
func (rd *reader) looseState(ctx context.Context, run runs.Ref, reply answer) state {
	node := reply.Listing.Source
	files := slices.DeleteFunc(reply.Listing.Files, func(f runs.File) bool {
		return strings.HasPrefix(f.Path, runs.Records+"/") || !store.ValidPath(f.Path)
	})
	slices.SortFunc(files, func(a, b runs.File) int { return b.Modified.Compare(a.Modified) })
	r := &record{Run: run, Ended: reply.Ended && node == run.Node, Verdict: &verdict{Cut: map[string]int64{}}}
	change, probed := saves.Change{Job: saves.Failed}, 0
	for _, f := range files {
		file := saves.File{Path: f.Path, Size: f.Size, Modified: f.Modified}
		r.entries = append(r.entries, store.Entry{Path: f.Path, Mode: 0o644, Modified: f.Modified, Content: store.Content{Size: f.Size}})
		if probed < maxHeld && !saves.IsMedia(f.Path) {
			probed++
			Progress(ctx, readPatience)
			if open, err := rd.openAt(ctx, node, run, f.Path); err == nil {
				file.Format = saves.Check(f.Path, open, open.Size)
				if size := wholeLines(f.Path, open, open.Size); grows(f.Path) && !f.Final && size > 0 {
					r.Verdict.Cut[f.Path] = size
				}
				open.Close()
			}
		}
		if !saves.IsStream(f.Path) && !grows(f.Path) {
			change.Now = append(change.Now, file)
		}
	}
	r.put()
	r.Verdict.Back = saves.Undo(change).Back
	r.Verdict.NoPoint = len(r.Verdict.Back) > 0
	return state{r, node, true}
}

// item is one file to restore.
type item struct {
	store.Entry
	name string // in the destination
	size int64  // may be less than the entry's
}

// items applies the verdict to the entries of a state.
func (s state) items(skip func(string) bool) (list []item, res Restored) {
	v := cmp.Or(s.Verdict, &verdict{})
	res = Restored{Source: s.node, Final: s.Ended, Complete: !v.NoPoint && (!s.loose || s.Ended)}
	for _, e := range s.entries {
		name, previous := strings.CutPrefix(e.Path, previousPrefix)
		_, back := slices.BinarySearch(v.Back, name)
		if strings.HasPrefix(name, runs.Records+"/") || skip(name) || back != previous || !s.Ended && e.Modified.Equal(fsm.CodeTime()) {
			continue
		}
		it := item{e, name, e.Content.Size}
		if size, cut := v.Cut[name]; cut && !previous {
			it.size = min(it.size, max(0, size))
		}
		list = append(list, it)
		if res.Files, res.Bytes = res.Files+1, res.Bytes+it.size; e.Modified.After(res.AsOf) {
			res.AsOf = e.Modified
		}
	}
	res.Reverted = slices.DeleteFunc(slices.Clone(v.Reverted), skip)
	for _, name := range v.Back {
		if _, replaced := s.entry(previousPrefix + name); !replaced && !skip(name) {
			res.LeftOut = append(res.LeftOut, name)
		}
	}
	return list, res
}
