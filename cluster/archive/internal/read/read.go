// Package read lists, opens and follows the files of a run on whichever machine has them.
package read

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// Reader reads a run from whichever machine has the best version of it.
type Reader struct {
	Topo  *peer.Topology
	Local *Local
}

// open returns the best version of a file that any machine has.
func (rd *Reader) open(ctx context.Context, run runs.Ref, path string) (*runs.Reader, error) {
	if !store.ValidPath(path) {
		return nil, fmt.Errorf("open %.200q: %w: not a path inside a run directory", path, fs.ErrInvalid)
	}
	var best *runs.Reader
	var refused error
	err := rd.Topo.Ask(ctx, run, func(node string) (bool, error) {
		f, err := rd.OpenAt(ctx, node, run, path)
		if errors.Is(err, store.ErrDamaged) { // the machine knows that now, and may have another copy
			f, err = rd.OpenAt(ctx, node, run, path)
		}
		if errors.Is(err, runs.ErrNotRegular) || errors.Is(err, peer.ErrAbsent) {
			refused = err
		} else if errors.Is(err, store.ErrDamaged) {
			refused = peer.ErrAbsent
		}
		if err != nil {
			return errors.Is(err, runs.ErrNotRegular), err
		}
		original := !isCopy(f.Version) && (node == run.Node || f.Version != "")
		if best == nil || original || f.Final || rd.newer(f.File, best.File) {
			best, f = f, best
		}
		if f != nil {
			f.Close()
		}
		if original || best.Final {
			refused = nil
		}
		return original || best.Final, nil
	})
	if best != nil {
		// The start of a log is still that log, but an older checkpoint must not pass for a lost
		// one.
		if ctx.Err() == nil && (refused == nil || rd.grows(path) || !rd.Topo.Over(run)) {
			return best, nil
		}
		best.Close()
	}
	if err = cmp.Or(refused, err); errors.Is(err, peer.ErrAbsent) || errors.Is(err, peer.ErrAway) {
		err = rd.explain(ctx, run, path, err)
	}
	return nil, fmt.Errorf("open %s of experiment %d: %w", path, run.Experiment, err)
}

func (rd *Reader) grows(path string) bool {
	return path == runs.OutputTimes || rd.Local.Files.Classifier.Traits(path).Appended
}

// newer compares two copies of a file. The time of a tail is that of its arrival, so its size
// decides.
func (rd *Reader) newer(a, b runs.File) bool {
	if rd.grows(a.Path) {
		return a.Size > b.Size
	}
	return a.Modified.After(b.Modified)
}

// explain finds out whether a file that no machine has opened is lost, or never existed.
func (rd *Reader) explain(ctx context.Context, run runs.Ref, path string, cause error) error {
	all, err := rd.Merged(ctx, run)
	named := func(f runs.File) bool { return f.Path == path }
	switch {
	case errors.Is(err, runs.ErrLost):
		return err
	case err != nil || (!all.Everyone && !rd.isDefinitive(run, all)) || slices.ContainsFunc(all.Listing.Files, named):
		return cause
	case slices.ContainsFunc(all.Listing.Absent, named), path == runs.Output:
		return runs.ErrLost
	}
	return fs.ErrNotExist
}

// isDefinitive reports whether a listing is that of a whole final copy, and the run's machine has
// left the cluster. The other machines were then not asked, because they cannot know more.
func (rd *Reader) isDefinitive(run runs.Ref, all Merged) bool {
	if !all.Ended || all.Listing == nil || len(all.Listing.Absent) > 0 || run.Node == rd.Topo.Self || rd.Topo.Cluster == nil {
		return false
	}
	return !slices.ContainsFunc(rd.Topo.Cluster.Peers(), func(p peer.Peer) bool { return p.ID == run.Node })
}

// Limits of one question about a file's bytes.
const (
	maxRead = 1 << 20
	maxWait = 10 * time.Second
	// lookForMore is how often a file is looked at that somebody waits for: a line of output
	// appears within a blink, and a hundred followers cost two thousand looks a second.
	lookForMore = 50 * time.Millisecond
	// lookForCopy is the same for copies, which grow four times a second at most.
	lookForCopy = 500 * time.Millisecond
)

// Follow implements Archive.Follow.
func (rd *Reader) Follow(ctx context.Context, run runs.Ref, path string, part runs.Part) (runs.Chunk, error) {
	if part.Most <= 0 || part.Most > maxRead {
		part.Most = maxRead
	}
	for deadline := time.Now().Add(maxWait); ; {
		over := rd.Topo.Over(run) // asked before the file is read: what a run writes is complete before its end is known
		p, err := rd.part(ctx, run, path, part, over)
		chunk := runs.Chunk{Data: p.data, From: part.From, Next: part.From + int64(len(p.data)), Size: p.Size, Ended: over || p.Final}
		chunk.Incomplete = over && !p.Final && isCopy(p.version)
		chunk.Gap = rundir.GapOf(p.version)
		moved := chunk.Gap.To > 0 && chunk.Size < part.From
		if err != nil || len(p.data) > 0 || chunk.Ended || moved || !part.Wait || !time.Now().Before(deadline) {
			return chunk, err
		}
		if err := backoff.Sleep(ctx, lookForCopy); err != nil {
			return chunk, err
		}
	}
}

// part reads from a run's own machine, which waits for the file to grow, or else from the best
// copy.
func (rd *Reader) part(ctx context.Context, run runs.Ref, path string, part runs.Part, over bool) (Piece, error) {
	if rd.Topo.Deleted(run) {
		return Piece{}, peer.ErrDeleted
	}
	p := Piece{}
	err := peer.ErrAway
	if rd.Topo.Asked(run) {
		p, err = rd.readAt(ctx, run.Node, peer.Request{Ask: peer.AskRead, Run: run, Path: path, From: part.From, Most: part.Most, Wait: part.Wait, Version: firstVersion})
	}
	if errors.Is(err, fs.ErrNotExist) && !over {
		return p, nil // it has written nothing yet
	}
	if err == nil || ctx.Err() != nil {
		return p, err
	}
	f, cerr := rd.Open(ctx, run, path)
	if errors.Is(cerr, runs.ErrLost) {
		return p, cerr
	}
	if cerr != nil {
		return p, fmt.Errorf("read %s of experiment %d: %w", path, run.Experiment, err)
	}
	defer f.Close()
	p, err = pieceOf(f, part.From, part.Most)
	p.version = f.Version
	return p, err
}

// Sum implements Archive.Sum.
func (rd *Reader) Sum(ctx context.Context, run runs.Ref, path string, part runs.Part) ([]byte, error) {
	if run.Node != rd.Topo.Self && slices.Contains(rd.Topo.Places(run), run.Node) {
		reply, err := rd.Topo.Pool.Ask(ctx, run.Node, peer.Request{Ask: peer.AskSum, Run: run, Path: path, From: part.From, Most: part.Most})
		if err == nil {
			return reply.Sum, nil
		}
	} // else the bytes come here
	f, err := rd.Open(ctx, run, path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return sumOf(ctx, f, part)
}

func sumOf(ctx context.Context, f *runs.Reader, part runs.Part) ([]byte, error) {
	size := int64(part.Most)
	if part.From < 0 || size < 0 || f.Size < part.From+size {
		return nil, fmt.Errorf("checksum %s: %w", f.Path, runs.ErrChanged)
	}
	sum := sha256.New()
	n, err := io.Copy(sum, store.WithContext(ctx, io.NewSectionReader(f, part.From, size)))
	if err == nil && n < size {
		err = runs.ErrChanged
	}
	if err != nil {
		return nil, fmt.Errorf("checksum %s: %w", f.Path, err)
	}
	return sum.Sum(nil), nil
}
