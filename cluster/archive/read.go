package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// errAway is why the own machine of a run was not asked.
var errAway = errors.New("the machine that ran it does not answer")

// places gives the machines to ask for a run, the best first: its own, which knows most, then those that should have copies, then all others.
func (a *Archive) places(run runs.Ref) []string {
	if a.o.Cluster == nil {
		return []string{a.o.Self}
	}
	present, awake := a.presence.now()
	if a.presence.unheard(run.Node) {
		awake = append(awake, run.Node)
	}
	order := append([]string{run.Node}, rank(keyOf(run), present)...)
	var places []string
	for _, n := range order {
		if slices.Contains(awake, n) && !slices.Contains(places, n) && !(n != a.o.Self && a.peers.isDown(n)) {
			places = append(places, n)
		}
	}
	return places
}

// ask puts a question about a run to one machine after the other until one has said enough. The error is what the run's own machine said: that
// others have no copy says little.
func (a *Archive) ask(ctx context.Context, run runs.Ref, put func(node string) (enough bool, err error)) error {
	if err := checkRun(run); err != nil {
		return err
	}
	if a.deleted(run) {
		return errDeleted
	}
	own := errAway
	if run.Node == a.o.Self { // charts read here all the time, and that should cost no look at the others
		enough, err := put(a.o.Self)
		if enough || ctx.Err() != nil {
			return context.Cause(ctx)
		}
		own = err
	}
	for _, node := range a.places(run) {
		if node == run.Node && node == a.o.Self {
			continue
		}
		enough, err := put(node)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case enough:
			return nil
		case node == run.Node:
			own = err
		}
	}
	// The copies of a run may lack what it wrote while its machine's daemon was restarted. That machine may answer again, though it did not a moment ago.
	if errors.Is(own, errAway) && a.over(run) && a.presence.answers(run.Node) {
		if enough, err := put(run.Node); enough || err != nil {
			own = err
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return own
}

// asked says whether a run's own machine is worth a question now.
func (a *Archive) asked(run runs.Ref) bool {
	return run.Node == a.o.Self || slices.Contains(a.places(run), run.Node)
}

// over says whether a run has ended, as far as this machine knows.
func (a *Archive) over(run runs.Ref) bool { return a.o.Cluster != nil && a.o.Cluster.Over(run) }

// copiesPatience is how long machines may take to say what they have; one that does not answer counts as having nothing.
const copiesPatience = time.Second

// Copies counts the machines besides its own that have a copy of a run, the whole of it once it has ended. Only those are asked that should.
func (a *Archive) Copies(ctx context.Context, run runs.Ref) (int, error) {
	if err := checkRun(run); err != nil || a.o.Cluster == nil {
		return 0, err
	}
	present, awake := a.presence.now()
	ctx, cancel := context.WithTimeout(ctx, copiesPatience)
	defer cancel()
	over := a.o.Cluster.Over(run)
	var have atomic.Int64
	var asking sync.WaitGroup
	for _, node := range keepers(keyOf(run), run.Node, present, a.o.Copies) {
		if !slices.Contains(awake, node) {
			continue
		}
		asking.Go(func() {
			if r, err := a.revAt(ctx, node, run); err == nil && r.Rev > 0 && (r.Ended || !over) {
				have.Add(1)
			}
		})
	}
	asking.Wait()
	return int(have.Load()), nil
}

func (a *Archive) revAt(ctx context.Context, node string, run runs.Ref) (rev, error) {
	if node == a.o.Self {
		return a.revOf(run), nil
	}
	has, err := a.peers.ask(ctx, node, question{Ask: askHas, Runs: []runs.Ref{run}})
	if err != nil || len(has.Revs) != 1 {
		return rev{}, err
	}
	return has.Revs[0], nil
}

// openHere opens a file of a run on this machine: its own, or a copy.
func (a *Archive) openHere(run runs.Ref, path string) (*runs.Reader, error) {
	if run.Node == a.o.Self {
		return a.openOwn(run, path)
	}
	if t, err := openTail(a.tailPath(run, path), 0); err == nil {
		return copied(runs.File{Path: path, Size: t.Size(), Modified: t.modified}, t.section), nil
	}
	r, err := a.readRecord(run)
	if err != nil {
		return nil, err
	}
	e, ok := r.entry(path)
	if !ok || e.Dropped {
		return nil, fmt.Errorf("open %s of attempt %s: %w", path, run.Token, fs.ErrNotExist)
	}
	f, err := a.store.Read(e.Content)
	if err != nil {
		return nil, fmt.Errorf("open %s of attempt %s: %w", path, run.Token, err)
	}
	return copied(runs.File{Path: path, Size: e.Content.Size, Modified: e.Modified, Final: r.Ended}, f), nil
}

func copied(f runs.File, c runs.Content) *runs.Reader {
	return &runs.Reader{File: f, Version: fmt.Sprintf("%s%x-%x", versionOfCopy, f.Size, f.Modified.UnixNano()), Content: c}
}

const versionOfCopy = "copy."

func isCopy(version string) bool { return strings.HasPrefix(version, versionOfCopy) }

// Open opens a file of a run by the path that List gives: on its own machine, or the longest copy. Its bytes may come from there until ctx ends or it
// is closed.
func (a *Archive) Open(ctx context.Context, run runs.Ref, path string) (*runs.Reader, error) {
	if !store.ValidPath(path) {
		return nil, fmt.Errorf("open %.200q: %w: it is no path below a run directory", path, fs.ErrInvalid)
	}
	var best *runs.Reader
	var refused error
	err := a.ask(ctx, run, func(node string) (bool, error) {
		f, err := a.openAt(ctx, node, run, path)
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

// Follow gives a part of a file that may still grow, from its own machine or a copy. Offsets are the same everywhere, so a follower goes on where it was.
func (a *Archive) Follow(ctx context.Context, run runs.Ref, path string, part runs.Part) (runs.Chunk, error) {
	if part.Most <= 0 || part.Most > maxRead {
		part.Most = maxRead
	}
	for deadline := time.Now().Add(maxWait); ; {
		over := a.over(run) // asked before the file is read: what a run writes is complete before its end is known
		p, err := a.part(ctx, run, path, part, over)
		chunk := runs.Chunk{Data: p.data, From: part.From, Next: part.From + int64(len(p.data)), Size: p.Size, Ended: over || p.Final}
		chunk.Incomplete = over && !p.Final && isCopy(p.version)
		if err != nil || len(p.data) > 0 || chunk.Ended || !part.Wait || !time.Now().Before(deadline) {
			return chunk, err
		}
		if err := backoff.Sleep(ctx, lookForCopy); err != nil {
			return chunk, err
		}
	}
}

// part reads from a run's own machine, which waits for the file to grow, or else from the best copy.
func (a *Archive) part(ctx context.Context, run runs.Ref, path string, part runs.Part, over bool) (piece, error) {
	if a.deleted(run) {
		return piece{}, errDeleted
	}
	p, err := piece{}, errAway
	if a.asked(run) {
		p, err = a.readAt(ctx, run.Node, question{Ask: askRead, Run: run, Path: path, From: part.From, Most: part.Most, Wait: part.Wait})
	}
	if errors.Is(err, fs.ErrNotExist) && !over {
		return p, nil // it has written nothing yet
	}
	if err == nil || ctx.Err() != nil {
		return p, err
	}
	f, cerr := a.Open(ctx, run, path)
	if cerr != nil {
		return p, fmt.Errorf("read %s of experiment %d: %w", path, run.Experiment, err)
	}
	defer f.Close()
	p, err = pieceOf(f, part.From, part.Most)
	p.version = f.Version
	return p, err
}

// grown waits until a file of a run of this machine has something at an offset, the run has ended, or maxWait has passed.
func (a *Archive) grown(ctx context.Context, run runs.Ref, path string, from int64) error {
	var f *runs.Reader
	for deadline := time.Now().Add(maxWait); !a.over(run) && time.Now().Before(deadline); {
		if f == nil {
			var err error
			if f, err = a.openOwn(run, path); err == nil {
				defer f.Close()
			}
		}
		if f != nil {
			info, err := f.Content.(section).file.Stat()
			if err != nil || info.Size() > from {
				return err
			}
		}
		if err := backoff.Sleep(ctx, lookForMore); err != nil {
			return err
		}
	}
	return nil
}

// Sum gives the SHA-256 of a part of a file, which is read where it lies. A file that ends before gives runs.ErrChanged.
func (a *Archive) Sum(ctx context.Context, run runs.Ref, path string, part runs.Part) ([]byte, error) {
	if run.Node != a.o.Self && slices.Contains(a.places(run), run.Node) {
		reply, err := a.peers.ask(ctx, run.Node, question{Ask: askSum, Run: run, Path: path, From: part.From, Most: part.Most})
		if err == nil {
			return reply.Sum, nil
		}
	} // else, and of a machine of an older version, the bytes come here
	f, err := a.Open(ctx, run, path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return sumOf(ctx, f, part)
}

func sumOf(ctx context.Context, f *runs.Reader, part runs.Part) ([]byte, error) {
	size := int64(part.Most)
	if part.From < 0 || size < 0 || f.Size < part.From+size {
		return nil, fmt.Errorf("sum %s: %w", f.Path, runs.ErrChanged)
	}
	sum := sha256.New()
	n, err := io.Copy(sum, &contextReader{ctx, io.NewSectionReader(f, part.From, size)})
	if err == nil && n < size {
		err = runs.ErrChanged
	}
	if err != nil {
		return nil, fmt.Errorf("sum %s: %w", f.Path, err)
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
