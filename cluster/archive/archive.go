package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/archive/internal/wire"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// Options say what an archive needs.
type Options struct {
	// Dir is where chunks and listings lie, DATA/archive.
	Dir string
	// RunsDir holds the run directories of this machine, DATA/runs.
	RunsDir string
	// Records gives the directory in which cvlab keeps what it writes about an attempt: its output, its checkpoints' manifests.
	Records func(token string) string
	// Self is this machine's ID.
	Self   string
	Logger *slog.Logger

	// Cluster says who else there is; without it everything stays on this machine.
	Cluster Cluster
	// Who names the member on the other end of a connection.
	Who func(net.Conn) string
	// Copies is how many other machines keep what this one makes; 0 means 1, or 2 in a cluster of four or more.
	Copies int
	// Rate is how many bytes a second are sent at most; 0 means as many as there are to send.
	Rate int64
	// Size is how much the copies of others' files may take here, in bytes; 0 means a fifth of the disk.
	Size int64
	// Code returns the trees that experiments need. The others may be evicted, unless the list is
	// incomplete because the replica lags. If Code is nil, all are needed.
	Code func() (needed map[Digest]bool, complete bool)
	// Job returns the state of an attempt's processes on this machine. If nil, there are no restore
	// points.
	Job func(token string) Job
	// Resumable reports whether an unfinished experiment may resume from a run, whose copies are then
	// not evicted. It may be nil.
	Resumable func(runs.Ref) bool
	// Superseded reports whether later attempts have passed a paused run, and returns the next one.
	// The last copies of the checkpoints that it has received may then be evicted. It may be nil.
	Superseded func(runs.Ref) (next runs.Ref, ok bool)
	// Patience is how long a machine may be away before others take its part; default: half an hour.
	Patience time.Duration
}

// Archive is the archive of one machine. All methods are safe for concurrent use.
type Archive struct {
	o      Options
	store  *store.Store
	asides []string
	bulk   activity

	// Each component uses only those listed above it.
	files      *runFiles
	topo       *topology
	catalog    *catalog
	trees      *treeStore
	reader     *reader
	server     *server
	replicator *replicator
	repairer   *repairer
	evictor    *evictor
}

// New opens the archive of a machine, which is made if it is not there. One that is too damaged to be opened is put aside, and a new one
// begins. Close it.
func New(o Options) (*Archive, error) {
	a, err := open(o)
	if err != nil {
		if err := putAside(o, err); err != nil {
			return nil, err
		}
		if a, err = open(o); err != nil {
			return nil, err
		}
	}
	if a.asides, err = findAsides(o.Dir); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}

// Warnings says in sentences what people should know of this machine's archive: what was put aside and lay there when it was opened, and
// whether it is full.
func (a *Archive) Warnings() []string {
	if !a.catalog.full.Load() {
		return a.asides
	}
	return append(slices.Clone(a.asides), "the archive is full, so files from other machines are not replicated here; increase --archive-size or free disk space")
}

func open(o Options) (*Archive, error) {
	s, err := store.Open(filepath.Join(o.Dir, "packs"), o.Logger)
	if err != nil {
		return nil, err
	}
	if o.Patience == 0 {
		o.Patience = 30 * time.Minute
	}
	a := assemble(o, s)
	err = a.catalog.makeDirs()
	if err == nil {
		var list []runs.Ref
		list, err = a.catalog.allRuns()
		a.catalog.recalled = sync.OnceFunc(func() { a.catalog.recall(list) })
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open the archive: %w", err), s.Close())
	}
	return a, nil
}

// assemble connects the components of an archive. It does not access the disk.
func assemble(o Options, s *store.Store) *Archive {
	a := &Archive{o: o, store: s, topo: &topology{self: o.Self, copies: o.Copies, cluster: o.Cluster, resumable: o.Resumable}}
	if o.Cluster != nil {
		a.topo.presence = &presence{self: o.Self, peers: o.Cluster.Peers, patience: o.Patience}
		a.topo.peers = &peers{dial: o.Cluster.Dial, bulk: &a.bulk, idle: map[string][]*link{}, down: map[string]time.Time{}}
	}
	a.files = &runFiles{runsDir: o.RunsDir, records: o.Records, self: o.Self, logger: o.Logger}
	a.catalog = &catalog{dir: o.Dir, self: o.Self, store: s, logger: o.Logger, revs: revTable{}, taken: map[string]bool{}, tailed: map[string]bool{}}
	out := &transport{peers: a.topo.peers, limit: &wire.Limiter{Rate: o.Rate}, store: s}
	local := &localReader{store: s, files: a.files, topo: a.topo, catalog: a.catalog}
	judge := &verdicts{state: o.Job, files: a.files, topo: a.topo, catalog: a.catalog, logger: o.Logger, seen: map[string]*surveyor{}}
	a.trees = &treeStore{dir: o.Dir, code: o.Code, store: s, topo: a.topo, transport: out, logger: o.Logger}
	a.reader = &reader{store: s, topo: a.topo, catalog: a.catalog, local: local, verdicts: judge}
	a.server = &server{who: o.Who, bulk: &a.bulk, store: s, topo: a.topo, catalog: a.catalog, trees: a.trees, local: local, verdicts: judge, logger: o.Logger}
	a.replicator = &replicator{patience: o.Patience, files: a.files, topo: a.topo, catalog: a.catalog, transport: out, verdicts: judge, logger: o.Logger, own: map[string]*ownRun{}}
	a.repairer = &repairer{patience: o.Patience, store: s, topo: a.topo, catalog: a.catalog, transport: out, trees: a.trees, reader: a.reader, replicator: a.replicator, logger: o.Logger}
	a.evictor = &evictor{dir: o.Dir, budget: o.Size, code: o.Code, superseded: o.Superseded, store: s, topo: a.topo, catalog: a.catalog, trees: a.trees, reader: a.reader, logger: o.Logger}
	return a
}

// Close makes everything durable and frees what New has opened.
func (a *Archive) Close() error { return a.store.Close() }

// Run answers other machines on l, copies what this one makes, and repairs copies, until ctx ends.
func (a *Archive) Run(ctx context.Context, l net.Listener) error {
	if a.o.Cluster == nil {
		<-ctx.Done()
		return nil
	}
	defer a.topo.peers.close()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return a.server.serve(ctx, l) })
	g.Go(func() error { return a.replicator.mirror(ctx) })
	g.Go(func() error { return a.replicator.feed(ctx) })
	g.Go(func() error { return a.replicator.watch(ctx) })
	g.Go(func() error { return a.repairer.repair(ctx) })
	g.Go(func() error { return a.catalog.flushing(ctx) })
	g.Go(func() error { return a.evictor.keepSpace(ctx) })
	g.Go(func() error { return a.catalog.scrub(ctx) })
	g.Go(func() error { return every(ctx, 2*idleFor, a.topo.peers.closeUnused) })
	return g.Wait()
}

// Delete removes what a run of this machine has written, and what cvlab has kept beside it. It can be called again after an error or a crash, and
// does nothing where nothing is left.
func (a *Archive) Delete(run runs.Ref) error { return a.files.Delete(run) }

// Size adds up what a run of this machine has written, in bytes. A file with several names counts once.
func (a *Archive) Size(ctx context.Context, run runs.Ref) (uint64, error) {
	return a.files.Size(ctx, run)
}

// Save keeps a tree under its digest; the files may come in any order. When it returns, the tree is durable on this machine, and copies go to others
// by themselves. The same tree again costs only the reading. What is no tree (a path twice, one that leads out) wraps fs.ErrInvalid, one
// beyond MaxTree ErrTooLarge.
func (a *Archive) Save(ctx context.Context, tree iter.Seq2[TreeFile, error]) (Digest, error) {
	return a.trees.Save(ctx, tree)
}

// OpenTree opens one file of a tree. If nobody has it, the error wraps fs.ErrNotExist.
func (a *Archive) OpenTree(ctx context.Context, d Digest, name string) (*runs.Reader, error) {
	return a.trees.OpenTree(ctx, d, name)
}

// Unpack writes a tree into a new directory. dir appears when all of it is there and every byte was checked, and not before; if it exists
// already, the error wraps fs.ErrExist. Nothing is synced: what a power cut leaves behind is not to be trusted.
func (a *Archive) Unpack(ctx context.Context, d Digest, dir string) error {
	return a.trees.Unpack(ctx, d, dir)
}

// Spread brings a tree of this machine to another one and returns when that has it durably: for what must outlive this machine from now
// on. The first of those that should have it and answer is asked first. In a cluster of one there is nothing to do.
func (a *Archive) Spread(ctx context.Context, d Digest) error { return a.trees.Spread(ctx, d) }

// Fetch copies a published checkpoint into a directory that it makes, and returns when every byte of the copy is what was published. The copy shares
// no file with anything. It comes from the machine that wrote it or else from one with a copy, and is given up within seconds on a machine that says
// nothing. After an error nothing is left, unless that wraps ErrWrite; others wrap ErrDamaged, or are of the way there.
func (a *Archive) Fetch(ctx context.Context, k fsm.Checkpoint, into string) error {
	return a.reader.Fetch(ctx, k, into)
}

// List gives up to limit files of a run, from where the page before has named as Next; "" begins. They are those of its own machine, or of the
// newest copy.
func (a *Archive) List(ctx context.Context, run runs.Ref, after string, limit int) (runs.Page, error) {
	return a.reader.List(ctx, run, after, limit)
}

// SumContent gives the form of version 2. A copy of the same content for another machine needs no further sum.
func (a *Archive) SumContent(ctx context.Context, from io.Reader) (ManifestFile, error) {
	return a.reader.SumContent(ctx, from)
}

// Copies counts the machines besides its own that have a copy of a run, the whole of it once it has ended. Only those are asked that should.
func (a *Archive) Copies(ctx context.Context, run runs.Ref) (int, error) {
	return a.reader.Copies(ctx, run)
}

// Open opens a file of a run by the path that List gives: on its own machine, or the longest copy. Its bytes may come from there until ctx ends or it
// is closed.
func (a *Archive) Open(ctx context.Context, run runs.Ref, path string) (*runs.Reader, error) {
	return a.reader.Open(ctx, run, path)
}

// Follow gives a part of a file that may still grow, from its own machine or a copy. Offsets are the same everywhere, so a follower goes on where it was.
func (a *Archive) Follow(ctx context.Context, run runs.Ref, path string, part runs.Part) (runs.Chunk, error) {
	return a.reader.Follow(ctx, run, path, part)
}

// Sum gives the SHA-256 of a part of a file, which is read where it lies. A file that ends before gives runs.ErrChanged.
func (a *Archive) Sum(ctx context.Context, run runs.Ref, path string, part runs.Part) ([]byte, error) {
	return a.reader.Sum(ctx, run, path, part)
}

// DeleteCopies removes what is kept here of runs whose files were deleted, frees the room, and says of how many runs there was something. One whose
// copy somebody changes just now is left for the next time.
func (a *Archive) DeleteCopies(ctx context.Context) (int, error) { return a.evictor.DeleteCopies(ctx) }
