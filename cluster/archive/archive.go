package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster/archive/internal/capture"
	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/code"
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/publish"
	"github.com/deveronica/cvlab/cluster/archive/internal/read"
	"github.com/deveronica/cvlab/cluster/archive/internal/replicate"
	"github.com/deveronica/cvlab/cluster/archive/internal/restore"
	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/server"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/archive/internal/survey"
	"github.com/deveronica/cvlab/cluster/archive/internal/transfer"
	"github.com/deveronica/cvlab/cluster/archive/internal/wire"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/lib/passes"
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
	// Size is how much the copies of others' files may take here, in bytes; 0 means no limit.
	Size int64
	// Budget is the node's disk budget. If it is nil, the archive may fill the disk.
	Budget *diskbudget.Budget
	// Lend releases a portion of the node's disk reserve for freeing space. It may be nil.
	Lend func() bool
	// Code returns the trees that experiments need. The others may be evicted, unless the list is
	// incomplete because the replica lags. If Code is nil, all are needed.
	Code func() (needed map[Digest]bool, complete bool)
	// Classifier is what storage knows about the files of training programs. It is required.
	Classifier runs.Classifier
	// Job describes an attempt's processes on this machine. If it is nil, they run until the
	// attempt is over, and succeed.
	Job func(token string) Job
	// CopyWithin returns the time within which a large save of a running job, or a newer one, must
	// have a copy. If it is nil, every save is copied at once.
	CopyWithin func(runs.Ref) time.Duration
	// SmallSave is the size in bytes of the largest save that is always copied at once; default: 4
	// MiB.
	SmallSave int64
	// HoldsMetrics selects the results of MetricsFiles. It may be nil.
	HoldsMetrics func(name string) bool
	// Observe receives what each look at a running job's directory has found. It may be nil.
	Observe func(runs.Ref, runs.Activity)
	// Resumable reports whether an unfinished experiment may resume from a run, and Retired whether
	// a later attempt has started and none will. Important reports whether an experiment loses its
	// redundancy last. Each may be nil.
	Resumable, Retired func(runs.Ref) bool
	Important          func(experiment uint64) bool
	// Deleted returns the single files of a run that a user has deleted. It may be nil.
	Deleted func(runs.Ref) fsm.DeletedFiles
	// Patience is how long a machine may be away before others take its part; default: half an hour.
	Patience time.Duration
	// Passes is nil outside tests.
	Passes *passes.Control
}

// Archive is the archive of one machine. All methods are safe for concurrent use.
type Archive struct {
	asides []string

	store    *store.Store
	topo     *peer.Topology
	catalog  *catalog.Catalog
	space    *catalog.Space
	trees    *code.Trees
	reader   *read.Reader
	restorer *restore.Restorer
	service  *replicate.Service
	server   *server.Server
}

// New opens the archive of a machine, which is made if it is not there. One that is too damaged to be opened is put aside, and a new one
// begins. Close it.
func New(o Options) (*Archive, error) {
	a, err := open(o)
	if err != nil {
		if err := catalog.PutAside(o.Dir, o.Logger, err); err != nil {
			return nil, err
		}
		if a, err = open(o); err != nil {
			return nil, err
		}
	}
	if a.asides, err = catalog.FindAsides(o.Dir); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}

// Warnings says in sentences what people should know of this machine's archive: what was put aside and lay there when it was opened, and
// whether it is full.
func (a *Archive) Warnings() []string {
	if a.space.Room()[plan.Essential] > 0 {
		return a.asides
	}
	return append(slices.Clone(a.asides), replicate.FullWarning)
}

func open(o Options) (*Archive, error) {
	s, err := store.Open(filepath.Join(o.Dir, "packs"), o.Logger)
	if err != nil {
		return nil, err
	}
	a := &Archive{store: s}
	s.Lend = o.Lend
	budget := cmp.Or(o.Budget, diskbudget.New(o.Dir, func(int64) int64 { return 0 })).For(o.Dir)
	files := &rundir.Files{RunsDir: o.RunsDir, Records: o.Records, Self: o.Self, Classifier: o.Classifier, HoldsMetrics: o.HoldsMetrics}
	a.catalog, err = catalog.Open(catalog.Config{
		Dir: o.Dir, Self: o.Self, Store: s, Files: files, Classifier: o.Classifier, Logger: o.Logger,
		Status: o.status, Deleted: o.Deleted, Passes: o.Passes,
		IsRunDeleted: func(run runs.Ref) bool { return a.topo.Deleted(run) },
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open the archive: %w", err), s.Close())
	}
	patience, queue := cmp.Or(o.Patience, 30*time.Minute), replicate.NewQueue()
	a.topo = peer.NewTopology(o.Self, o.Cluster, o.Copies, patience)
	out := &transfer.Transport{Pool: a.topo.Pool, Limit: wire.NewLimiter(o.Rate), Store: s}
	a.trees = &code.Trees{Dir: filepath.Join(o.Dir, "trees"), Needed: o.Code, Store: s, Topo: a.topo, Transport: out, Logger: o.Logger}
	a.space = &catalog.Space{Catalog: a.catalog, Budget: budget, Limit: o.Size, Trees: a.trees.Keep}
	surveyor := &survey.Surveyor{Topo: a.topo, Catalog: a.catalog, Space: a.space}
	archiver := capture.New(capture.Config{
		Catalog: a.catalog, Space: a.space, Job: o.job, CopyWithin: o.copyWithin, SmallSave: o.SmallSave,
		Observe: o.Observe, Logger: o.Logger,
		Taken: func(run runs.Ref) {
			if a.topo.Members() > 1 {
				queue.Add(catalog.Only(run), 0)
			}
		},
	})
	a.reader = &read.Reader{Topo: a.topo, Local: &read.Local{Files: files, Topo: a.topo, Catalog: a.catalog}}
	a.restorer = &restore.Restorer{Surveyor: surveyor, Archiver: archiver, Reader: a.reader, Transport: out}
	a.service = &replicate.Service{
		Reconciler: &replicate.Reconciler{Surveyor: surveyor, Archiver: archiver, Transport: out, Logger: o.Logger},
		Queue:      queue, Trees: a.trees, Patience: patience, Passes: o.Passes,
	}
	a.server = &server.Server{
		Surveyor: surveyor, Who: o.Who, Store: s, Trees: a.trees,
		Local: a.reader.Local, Restorer: a.restorer, Changed: queue.Add, Logger: o.Logger,
	}
	return a, nil
}

func (o Options) status(run runs.Ref) plan.Status {
	return plan.Status{
		Needed:    o.Resumable != nil && o.Resumable(run),
		Retired:   o.Retired != nil && o.Retired(run),
		Important: o.Important != nil && o.Important(run.Experiment),
	}
}

func (o Options) job(run runs.Ref) Job {
	switch {
	case o.Job != nil:
		return o.Job(run.Token.String())
	case o.Cluster == nil || o.Cluster.Over(run):
		return Job{State: JobSucceeded}
	}
	return Job{State: JobRunning}
}

func (o Options) copyWithin(run runs.Ref) time.Duration {
	if o.CopyWithin == nil {
		return 0
	}
	return o.CopyWithin(run)
}

// Close makes everything durable and frees what New has opened.
func (a *Archive) Close() error { return a.store.Close() }

// Run answers other machines on l, copies what this one makes, and repairs copies, until ctx ends.
func (a *Archive) Run(ctx context.Context, l net.Listener) error {
	if a.topo.Cluster == nil {
		<-ctx.Done()
		return nil
	}
	defer a.topo.Pool.Close()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return a.server.Run(ctx, l) })
	g.Go(func() error { return a.service.Run(ctx) })
	g.Go(func() error { return a.catalog.Run(ctx) })
	g.Go(func() error { return a.catalog.Scrub(ctx) })
	g.Go(func() error { return a.restorer.Run(ctx) })
	for backoff.Sleep(ctx, 2*peer.IdleFor) == nil {
		a.topo.Pool.CloseUnused()
	}
	return g.Wait()
}

// Delete removes what a run of this machine has written, and what cvlab has kept beside it. It can be called again after an error or a crash, and
// does nothing where nothing is left.
func (a *Archive) Delete(run runs.Ref) error { return a.catalog.Files.Delete(run) }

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
	return a.restorer.Fetch(ctx, k, into)
}

// List gives up to limit files of a run, from where the page before has named as Next; "" begins. They are those of its own machine, or of the
// newest copy.
func (a *Archive) List(ctx context.Context, run runs.Ref, after string, limit int) (runs.Page, error) {
	page, err := a.reader.List(ctx, run, after, limit)
	return withoutDeleted(page, a.catalog.DeletedOf(run)), err
}

// MetricsFiles returns the files in the directory of a run of this machine that may hold metrics.
// If there is no such directory, the error wraps fs.ErrNotExist.
func (a *Archive) MetricsFiles(ctx context.Context, run runs.Ref) ([]runs.File, error) {
	return a.catalog.Files.Select(ctx, run, func(f *rundir.File) bool { return f.Metrics })
}

// SavedFiles is like MetricsFiles, for all files that are not media, inputs or cvlab's own.
func (a *Archive) SavedFiles(ctx context.Context, run runs.Ref) ([]runs.File, error) {
	return a.catalog.Files.Select(ctx, run, func(f *rundir.File) bool { return !f.IsMedia && !f.Input && !runs.Bookkeeping(f.Path) })
}

// SumContent gives the form of version 2. A copy of the same content for another machine needs no further sum.
func (a *Archive) SumContent(ctx context.Context, from io.Reader) (ManifestFile, error) {
	return publish.SumContent(ctx, a.store, from)
}

// Open opens a file of a run by the path that List gives: on its own machine, or the longest copy. Its bytes may come from there until ctx ends or it
// is closed.
func (a *Archive) Open(ctx context.Context, run runs.Ref, path string) (*runs.Reader, error) {
	if a.catalog.DeletedOf(run).Has(path) { // its machine may not know that yet
		return nil, fmt.Errorf("open %s of experiment %d: %w", path, run.Experiment, fs.ErrNotExist)
	}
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

// Resolve returns the path that a name leads to through symbolic links inside a run. The error
// wraps runs.ErrNotRegular if a link leaves the run. The path need not exist.
func (a *Archive) Resolve(ctx context.Context, run runs.Ref, name string) (string, error) {
	return a.reader.Resolve(ctx, run, name)
}

// Restore replaces the directory into with one state of an ended attempt's directory: the final
// one, or the last quiet one if the job ended during a save or the final one is unreachable. It
// preserves times, modes, symbolic links and empty directories, and leaves out the paths that skip
// selects; skip may be nil. The error wraps fs.ErrNotExist if no machine has the run, and ErrWrite
// if the destination fails.
func (a *Archive) Restore(ctx context.Context, run runs.Ref, into string, skip func(path string) bool) (Restored, error) {
	return a.restorer.Restore(ctx, run, into, skip)
}

// Copies returns how many reachable machines, the run's own included, have its least-copied file.
func (a *Archive) Copies(ctx context.Context, run runs.Ref) (int, error) {
	return a.service.Copies(ctx, run)
}

// Size returns how many bytes a run of this machine has written, without the files that it has
// handed on. A file with several names counts once.
func (a *Archive) Size(ctx context.Context, run runs.Ref) (uint64, error) {
	h, err := a.catalog.Load(catalog.Only(run))
	if err != nil {
		return 0, err
	}
	return a.catalog.Files.Size(ctx, run, snapshot.Best(h.Snapshots, run, snapshot.Final).IsHandedOn)
}

// ReleaseInherited marks the large files of a paused run of this machine that the attempt next has
// inherited, and returns their number. Each version is then retained only while a later attempt has
// it. The caller ensures that the experiment has passed the pause. Best checkpoints stay, since a
// later attempt may replace them with worse ones.
func (a *Archive) ReleaseInherited(ctx context.Context, run, next runs.Ref) (int, error) {
	f, err := a.Open(ctx, next, runs.InputsFile)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer f.Close()
	inputs, err := runs.ReadInputs(f)
	if err != nil {
		return 0, err
	}
	maps.DeleteFunc(inputs.Files, func(name string, _ runs.Input) bool { return a.catalog.Classifier.Traits(name).Occasional })
	defer a.service.Queue.Add(catalog.Scope{Experiment: run.Experiment}, 0)
	return a.service.Archiver.HandOn(ctx, run, next, inputs)
}

// DeleteCopies removes what this machine keeps of the runs whose files were deleted, frees the
// space, and returns the number of those runs.
func (a *Archive) DeleteCopies(ctx context.Context) (int, error) { return a.service.DeleteCopies(ctx) }

// Trees returns the digests of the code trees on this machine.
func (a *Archive) Trees() ([]Digest, error) { return a.trees.List() }

// DeleteTree removes a code tree from this machine, if it is there. Prune frees its space.
func (a *Archive) DeleteTree(d Digest) error { return a.trees.Delete(d) }

// Prune frees the content that no run and no code tree refers to.
func (a *Archive) Prune(ctx context.Context) error { return a.space.Prune(ctx) }
