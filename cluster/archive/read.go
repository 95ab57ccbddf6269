package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// reader reads a run from whichever machine has the best version of it.
type reader struct {
	store    *store.Store
	topo     *topology
	catalog  *catalog
	local    *localReader
	verdicts *verdicts
}

// copiesPatience is how long machines may take to say what they have; one that does not answer counts as having nothing.
const copiesPatience = time.Second

// Copies implements Archive.Copies.
func (rd *reader) Copies(ctx context.Context, run runs.Ref) (int, error) {
	if err := checkRun(run); err != nil || rd.topo.cluster == nil {
		return 0, err
	}
	present, awake := rd.topo.presence.now()
	ctx, cancel := context.WithTimeout(ctx, copiesPatience)
	defer cancel()
	over := rd.topo.cluster.Over(run)
	var have atomic.Int64
	var asking sync.WaitGroup
	for _, node := range keepers(keyOf(run), run.Node, present, rd.topo.copies) {
		if !slices.Contains(awake, node) {
			continue
		}
		asking.Go(func() {
			if r, err := rd.revAt(ctx, node, run); err == nil && r.Rev > 0 && (r.Ended || !over) {
				have.Add(1)
			}
		})
	}
	asking.Wait()
	return int(have.Load()), nil
}

func (rd *reader) revAt(ctx context.Context, node string, run runs.Ref) (rev, error) {
	if node == rd.topo.self {
		return rd.catalog.revOf(run), nil
	}
	has, err := rd.topo.peers.ask(ctx, node, question{Ask: askHas, Runs: []runs.Ref{run}})
	if err != nil || len(has.Revs) != 1 {
		return rev{}, err
	}
	return has.Revs[0], nil
}

// Open implements Archive.Open.
func (rd *reader) Open(ctx context.Context, run runs.Ref, path string) (*runs.Reader, error) {
	if !store.ValidPath(path) {
		return nil, fmt.Errorf("open %.200q: %w: not a path inside a run directory", path, fs.ErrInvalid)
	}
	var best *runs.Reader
	var refused error
	err := rd.topo.ask(ctx, run, func(node string) (bool, error) {
		f, err := rd.openAt(ctx, node, run, path)
		if errors.Is(err, runs.ErrNotRegular) {
			refused = err
			return true, nil
		}
		if err != nil {
			return false, err
		}
		if best != nil && best.Size >= f.Size {
			return false, f.Close()
		}
		if best != nil {
			err = best.Close()
		}
		best = f
		return f.Final || node == run.Node, err
	})
	if refused != nil {
		err = refused
	}
	switch {
	case best != nil && ctx.Err() == nil:
		return best, nil
	case best != nil:
		err = errors.Join(err, best.Close())
	}
	return nil, fmt.Errorf("open %s of experiment %d: %w", path, run.Experiment, err)
}

// Limits of one question about a file's bytes.
const (
	maxRead = 1 << 20
	maxWait = 10 * time.Second
	// lookForMore is how often a file is looked at that somebody waits for: a line of output appears within a blink, and a hundred followers
	// cost two thousand looks a second.
	lookForMore = 50 * time.Millisecond
	// lookForCopy is the same for copies, which grow four times a second at most.
	lookForCopy = 500 * time.Millisecond
)

// Follow implements Archive.Follow.
func (rd *reader) Follow(ctx context.Context, run runs.Ref, path string, part runs.Part) (runs.Chunk, error) {
	if part.Most <= 0 || part.Most > maxRead {
		part.Most = maxRead
	}
	for deadline := time.Now().Add(maxWait); ; {
		over := rd.topo.over(run) // asked before the file is read: what a run writes is complete before its end is known
		p, err := rd.part(ctx, run, path, part, over)
		chunk := runs.Chunk{Data: p.data, From: part.From, Next: part.From + int64(len(p.data)), Size: p.Size, Ended: over || p.Final}
		chunk.Incomplete = over && !p.Final && isCopy(p.version)
		chunk.Gap = gapOf(p.version)
		moved := chunk.Gap.To > 0 && chunk.Size < part.From
		if err != nil || len(p.data) > 0 || chunk.Ended || moved || !part.Wait || !time.Now().Before(deadline) {
			return chunk, err
		}
		if err := backoff.Sleep(ctx, lookForCopy); err != nil {
			return chunk, err
		}
	}
}

// part reads from a run's own machine, which waits for the file to grow, or else from the best copy.
func (rd *reader) part(ctx context.Context, run runs.Ref, path string, part runs.Part, over bool) (piece, error) {
	if rd.topo.deleted(run) {
		return piece{}, errDeleted
	}
	p, err := piece{}, errAway
	if rd.topo.asked(run) {
		p, err = rd.readAt(ctx, run.Node, question{Ask: askRead, Run: run, Path: path, From: part.From, Most: part.Most, Wait: part.Wait, Version: firstVersion})
	}
	if errors.Is(err, fs.ErrNotExist) && !over {
		return p, nil // it has written nothing yet
	}
	if err == nil || ctx.Err() != nil {
		return p, err
	}
	f, cerr := rd.Open(ctx, run, path)
	if cerr != nil {
		return p, fmt.Errorf("read %s of experiment %d: %w", path, run.Experiment, err)
	}
	defer f.Close()
	p, err = pieceOf(f, part.From, part.Most)
	p.version = f.Version
	return p, err
}

// Sum implements Archive.Sum.
func (rd *reader) Sum(ctx context.Context, run runs.Ref, path string, part runs.Part) ([]byte, error) {
	if run.Node != rd.topo.self && slices.Contains(rd.topo.places(run), run.Node) {
		reply, err := rd.topo.peers.ask(ctx, run.Node, question{Ask: askSum, Run: run, Path: path, From: part.From, Most: part.Most})
		if err == nil {
			return reply.Sum, nil
		}
	} // else, and of a machine of an older version, the bytes come here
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
	n, err := io.Copy(sum, &contextReader{ctx, io.NewSectionReader(f, part.From, size)})
	if err == nil && n < size {
		err = runs.ErrChanged
	}
	if err != nil {
		return nil, fmt.Errorf("checksum %s: %w", f.Path, err)
	}
	return sum.Sum(nil), nil
}

// contextReader ends when its context does.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

// Read implements io.Reader.
func (c *contextReader) Read(p []byte) (int, error) {
	if c.ctx.Err() != nil {
		return 0, context.Cause(c.ctx)
	}
	return c.r.Read(p)
}
