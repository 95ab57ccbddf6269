package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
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
	// Code gives the trees that something that waits or runs needs, or that ran lately; nil means all. Others may be given up for room.
	Code func() map[Digest]bool
	// Patience is how long a machine may be away before others take its part; default: half an hour.
	Patience time.Duration
}

// Archive is the archive of one machine. All methods are safe for concurrent use.
type Archive struct {
	o        Options
	store    *store.Store
	presence *presence
	peers    *peers
	limit    *limiter
	full     atomic.Bool // nothing more is taken for now
	asides   []string
	// recalled returns once revs and tailed are filled. With years of runs that takes seconds, for which the start of a node does not wait.
	recalled func()

	mu     sync.Mutex
	revs   revTable
	taken  map[string]bool // runs whose copy somebody changes
	own    map[string]*ownRun
	tailed map[string]bool // directories that may have tails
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
	if !a.full.Load() {
		return a.asides
	}
	return append(slices.Clone(a.asides), "the archive is full: what other machines make is not copied here until there is room; give it more with --archive-size, or free some disk")
}

func open(o Options) (*Archive, error) {
	s, err := store.Open(filepath.Join(o.Dir, "packs"), o.Logger)
	if err != nil {
		return nil, err
	}
	if o.Patience == 0 {
		o.Patience = 30 * time.Minute
	}
	a := &Archive{o: o, store: s, limit: &limiter{rate: o.Rate}, revs: revTable{}, taken: map[string]bool{}, own: map[string]*ownRun{}, tailed: map[string]bool{}}
	if o.Cluster != nil {
		a.presence = &presence{self: o.Self, peers: o.Cluster.Peers, patience: o.Patience}
		a.peers = &peers{dial: o.Cluster.Dial, idle: map[string][]*link{}, down: map[string]time.Time{}}
	}
	err = a.makeDirs()
	if err == nil {
		var list []runs.Ref
		list, err = a.allRuns()
		a.recalled = sync.OnceFunc(func() { a.recall(list) })
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open the archive: %w", err), s.Close())
	}
	return a, nil
}

func (a *Archive) makeDirs() error {
	for _, dir := range []string{a.treesDir(), a.runsDir()} {
		if err := atomicfile.MkdirAll(dir, 0o700); err != nil {
			return err
		}
	}
	return nil
}

// Close makes everything durable and frees what New has opened.
func (a *Archive) Close() error { return a.store.Close() }

// isRecord says which of the files about an attempt are kept with its own.
func isRecord(name string) bool {
	return name == path.Base(runs.Output) || strings.HasPrefix(name, "checkpoint-") && strings.HasSuffix(name, ".json") || strings.HasPrefix(name, keptMark)
}

func fileOf(path string, id Stamp) runs.File {
	return runs.File{Path: path, Size: id.size, Modified: time.Unix(id.mtime.Unix()).UTC()}
}

// findOwn walks over the records and the run directory of an attempt of this machine.
func (a *Archive) findOwn(ctx context.Context, run runs.Ref) (*tree, error) {
	all := &tree{}
	missing, gone := 0, false
	for _, place := range []struct {
		dir, below string
		records    bool
	}{{a.o.Records(run.Token.String()), "", true}, {a.o.RunsDir, dirOf(run), false}} {
		d, err := openDir(place.dir, place.below)
		if errors.Is(err, fs.ErrNotExist) {
			missing++
			gone = !place.records
			continue
		}
		if err != nil {
			return nil, err
		}
		t, err := walk(ctx, d, maxFiles)
		if err = errors.Join(err, d.Close()); err != nil {
			return nil, err
		}
		for _, f := range t.files {
			if place.records {
				if !isRecord(f.path) {
					continue
				}
				f.path = path.Join(runs.Records, f.path)
			}
			all.files = append(all.files, f)
		}
		if !place.records {
			all.omitted = t.omitted
		}
	}
	if missing == 2 {
		return nil, fs.ErrNotExist
	}
	all.partly = gone
	sortFound(all.files)
	return all, nil
}

// openOwn opens a file of a run of this machine where it lies.
func (a *Archive) openOwn(run runs.Ref, name string) (*runs.Reader, error) {
	dir, below, file := a.o.RunsDir, dirOf(run), name
	if record, ok := strings.CutPrefix(name, runs.Records+"/"); ok {
		if !isRecord(record) {
			return nil, fmt.Errorf("open %s: %w", name, fs.ErrNotExist)
		}
		dir, below, file = a.o.Records(run.Token.String()), "", record
	}
	d, err := openDir(dir, below)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	f, info, err := d.Open(file)
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		return nil, errors.Join(fmt.Errorf("open %s: %w: it is a directory", name, runs.ErrNotRegular), f.Close())
	}
	id := StampOf(info)
	return &runs.Reader{File: fileOf(name, id), Version: id.version(), Content: section{io.NewSectionReader(f, 0, id.size), f}}, nil
}

// section is as much of an open file as there was when it was opened.
type section struct {
	*io.SectionReader
	file *os.File
}

// Close implements io.Closer.
func (s section) Close() error { return s.file.Close() }
