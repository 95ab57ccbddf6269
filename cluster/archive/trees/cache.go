package trees

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// DirName is the name of the cache in the node's data directory.
const DirName = "trees"

// Names in the cache's directory, besides one directory per tree.
const (
	scansDir = "scans"
	tempDir  = "tmp"
	trashDir = "trash"
)

// Names in a tree's directory.
const (
	manifestFile = "manifest" // its modification time is the tree's last use
	recordFile   = "record.json"
	progressFile = "progress"
	partialDir   = "partial"
	copyDir      = "files"
	retimedFile  = "retimed" // exists if a dataset's copy shares files that have other times
	savedDir     = "saved"
	viewsDir     = "views"
)

// Config configures a Cache.
type Config struct {
	// DataDir is the node's data directory. The cache is its subdirectory DirName.
	DataDir string
	// Account returns the account with whose permissions an owner's originals are read. A nil
	// function or result means the node's own account.
	Account func(ctx context.Context, owner string) (*account.Account, error)
	// MakeRoom, if set, is called before a copy is written, with the disk space that it needs
	// beyond the files that it shares with other copies. It may call Usage and Remove, or refuse
	// the copy.
	MakeRoom func(ctx context.Context, tree Summary, need int64) error
	// MinFree is the disk space that copies leave free.
	MinFree int64
	// DiskMeter may be nil.
	DiskMeter diskbudget.Meter
	Logger    *slog.Logger
}

// Cache holds the trees of one machine. Its methods are safe for concurrent use, and none holds a
// lock while it accesses an original.
type Cache struct {
	cfg    Config
	dir    string
	logger *slog.Logger

	boot string

	protecting sync.Mutex // held while the modes of a copy change
	sweeping   sync.Mutex // held while the trash is emptied
	changing   sync.Mutex // held while trees are added or removed, or their records change
	mu         sync.Mutex // acquired last
	trees      map[ID]*tree
}

// tree is the state of one tree. The fields after receiving are guarded by Cache.mu.
type tree struct {
	description
	dir       string
	surveying turn
	receiving chan struct{} // full while an Incoming is open

	original   origin // changing it also requires Cache.changing
	hasCopy    bool
	hasPartial bool
	have       Bitmap // the pieces of the partial copy that can be served
	holds      int    // leases and operations that prevent removal
	leases     int
	grants     map[uint32]int // leases per account
	lastUsed   time.Time
	space      space
	patches    map[string]*patch // by name
	viewers    int               // leases on which View was called
	superset   ID                // a version that is known to have all of this one's data
}

// record is the content of recordFile.
type record struct {
	Files      int64 `json:"files"`
	Bytes      int64 `json:"bytes"`
	CoreDigest ID    `json:"essence"`
	Unusual    bool  `json:"unusual,omitempty"`
	Linkless   bool  `json:"linkless,omitempty"`
	Added      int   `json:"added,omitempty"`
	// Paths are bytes, because they need not be UTF-8.
	Original []byte   `json:"original,omitempty"`
	Real     []byte   `json:"real,omitempty"`
	Withheld [][]byte `json:"withheld,omitempty"`
}

func writeRecord(dir string, d description, o origin) error {
	r := record{Files: d.Files, Bytes: d.Bytes, CoreDigest: d.coreDigest, Unusual: d.unusual, Linkless: d.linkless, Added: o.added, Original: []byte(o.dir), Real: []byte(o.real)}
	for _, path := range o.withheld {
		r.Withheld = append(r.Withheld, []byte(path))
	}
	data, err := json.Marshal(r)
	if err == nil {
		err = atomicfile.Write(filepath.Join(dir, recordFile), data, 0o600)
	}
	return writeError(dir, err)
}

// Open opens or creates the cache. Only one process may use it at a time.
func Open(cfg Config) (*Cache, error) {
	c := &Cache{cfg: cfg, boot: proc.BootID(), logger: cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)), trees: map[ID]*tree{}}
	if err := c.open(); err != nil {
		return nil, fmt.Errorf("open the cache of datasets and environments: %w", err)
	}
	return c, nil
}

func (c *Cache) open() (err error) {
	if c.dir, err = filepath.Abs(filepath.Join(c.cfg.DataDir, DirName)); err != nil {
		return err
	}
	if err := removeAll(unix.AT_FDCWD, filepath.Join(c.dir, tempDir)); err != nil {
		return err
	}
	// A full disk must not keep the node from starting. The next write tries again.
	if err := c.makeDirs(); err != nil && !errors.Is(err, ErrNoSpace) {
		return err
	}
	entries, err := os.ReadDir(c.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		id, err := ParseID(e.Name())
		if err != nil {
			continue
		}
		t := c.newTree(description{ID: id})
		if err := t.load(); err != nil {
			// The files may be all that is left of the tree, so they stay until it arrives again.
			c.logger.Warn("ignoring a dataset or environment whose record cannot be read", "directory", t.dir, "error", err)
			continue
		}
		c.trees[id] = t
		c.loadPatches(t)
	}
	c.expireStatCaches()
	return nil
}

func (c *Cache) makeDirs() error {
	err := atomicfile.MkdirAll(c.dir, 0o700)
	for _, name := range []string{trashDir, scansDir, tempDir} {
		if err == nil {
			err = os.MkdirAll(filepath.Join(c.dir, name), 0o700)
		}
	}
	return writeError(c.dir, err)
}

func (c *Cache) expireStatCaches() {
	dir := filepath.Join(c.dir, scansDir)
	entries, _ := os.ReadDir(dir) // the next start tries again
	for _, e := range entries {
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > statCacheLife {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

func (c *Cache) newTree(d description) *tree {
	return &tree{
		description: d, dir: filepath.Join(c.dir, d.ID.String()), lastUsed: time.Now(),
		surveying: newTurn(), receiving: make(chan struct{}, 1), patches: map[string]*patch{},
	}
}

func (t *tree) path(name string) string { return filepath.Join(t.dir, name) }

func (t *tree) load() error {
	data, err := os.ReadFile(t.path(recordFile))
	if err != nil {
		return err
	}
	var r record
	if err := json.Unmarshal(data, &r); err != nil {
		return err
	}
	t.Files = r.Files
	t.Bytes = r.Bytes
	t.coreDigest = r.CoreDigest
	t.unusual = r.Unusual
	t.linkless = r.Linkless
	t.original = origin{dir: string(r.Original), real: string(r.Real), added: r.Added}
	for _, path := range r.Withheld {
		t.original.withheld = append(t.original.withheld, string(path))
	}
	manifest, err := os.Open(t.path(manifestFile))
	if err != nil {
		return err
	}
	defer manifest.Close()
	info, err := manifest.Stat()
	if err != nil {
		return err
	}
	t.lastUsed = info.ModTime()
	t.hasCopy = fsutil.Lexists(t.path(copyDir))
	t.hasPartial = fsutil.Lexists(t.path(partialDir))
	d, h, err := newDecoder(manifest)
	if err == nil {
		t.Header = h
		t.format = format{d.modern, d.root}
	}
	return err
}

func (t *tree) info() Info {
	return Info{Summary: t.Summary, Original: t.original.dir, Added: t.original.added, Copy: t.hasCopy, Partial: t.hasPartial, InUse: t.leases > 0, LastUsed: t.lastUsed}
}

// List returns all trees that are known here, least recently used first.
func (c *Cache) List() []Info {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := make([]Info, 0, len(c.trees))
	for _, t := range c.trees {
		list = append(list, t.info())
	}
	slices.SortFunc(list, func(a, b Info) int {
		return cmp.Or(a.LastUsed.Compare(b.LastUsed), slices.Compare(a.ID[:], b.ID[:]))
	})
	return list
}

// Info returns the state of one tree.
func (c *Cache) Info(id ID) (Info, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.trees[id]; t != nil {
		return t.info(), true
	}
	return Info{}, false
}

func (c *Cache) all() []*tree {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.trees))
}

func notFound(id ID) error { return fmt.Errorf("tree %.12s: %w", id, ErrNotFound) }

// hold protects a tree from removal until release.
func (c *Cache) hold(id ID) (*tree, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.trees[id]
	if t == nil {
		return nil, notFound(id)
	}
	t.holds++
	return t, nil
}

func (c *Cache) release(t *tree) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t.holds--
}

// touch records a use of a tree that the caller holds.
func (c *Cache) touch(t *tree) {
	now := time.Now()
	_ = os.Chtimes(t.path(manifestFile), time.Time{}, now) // only affects the order of eviction
	c.mu.Lock()
	defer c.mu.Unlock()
	t.lastUsed = now
}

func (c *Cache) accountOf(ctx context.Context, owner string) (*account.Account, error) {
	if c.cfg.Account == nil {
		return nil, nil
	}
	a, err := c.cfg.Account(ctx, owner)
	if err != nil {
		return nil, fmt.Errorf("find the account of %s: %w", owner, err)
	}
	return a, nil
}

func (c *Cache) tempFile() (*os.File, error) {
	dir := filepath.Join(c.dir, tempDir)
	if !fsutil.Lexists(dir) {
		if err := c.makeDirs(); err != nil {
			return nil, err
		}
	}
	f, err := os.CreateTemp(dir, "")
	return f, writeError(c.dir, err)
}

// discard closes a temporary file, and deletes it unless it was renamed.
func discard(f *os.File) {
	f.Close()
	_ = os.Remove(f.Name()) // Open removes what is left
}

// whole reads a file from its start, independently of its offset.
func whole(f *os.File) io.Reader { return io.NewSectionReader(f, 0, math.MaxInt64) }

// Manifest opens a tree's manifest for sending to a peer.
func (c *Cache) Manifest(id ID) (*os.File, error) {
	if _, ok := c.Info(id); !ok {
		return nil, notFound(id)
	}
	f, err := os.Open(filepath.Join(c.dir, id.String(), manifestFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, notFound(id)
	}
	return f, err
}

// AddManifest validates and stores a manifest from a peer. It reads r to its end.
func (c *Cache) AddManifest(id ID, r io.Reader) (Summary, error) {
	f, err := c.tempFile()
	if err != nil {
		return Summary{}, err
	}
	defer discard(f)
	d, err := copyManifest(f, r)
	if err != nil {
		return Summary{}, fmt.Errorf("receive the manifest: %w", err)
	}
	if d.ID != id {
		return Summary{}, invalid("the manifest is that of tree %.12s, not %.12s", d.ID, id)
	}
	t, err := c.install(d, f)
	if err != nil {
		return Summary{}, err
	}
	c.release(t)
	return t.Summary, nil
}

// install returns and holds the tree with a description. If the tree is new, install takes the
// temporary file with its manifest.
func (c *Cache) install(d description, manifest *os.File) (*tree, error) {
	c.changing.Lock()
	defer c.changing.Unlock()
	if t, err := c.hold(d.ID); err == nil {
		return t, nil
	}
	t := c.newTree(d)
	if err := c.create(t, manifest); err != nil {
		return nil, writeError(t.dir, err)
	}
	t.holds = 1
	c.mu.Lock()
	defer c.mu.Unlock()
	c.trees[d.ID] = t
	return t, nil
}

// create builds a tree's directory under a temporary name, so that it is never seen incomplete.
func (c *Cache) create(t *tree, manifest *os.File) error {
	dir, err := os.MkdirTemp(filepath.Join(c.dir, tempDir), "")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := manifest.Sync(); err != nil {
		return err
	}
	if err := os.Rename(manifest.Name(), filepath.Join(dir, manifestFile)); err != nil {
		return err
	}
	if err := writeRecord(dir, t.description, origin{}); err != nil {
		return err
	}
	if err := c.moveToTrash(t.dir); err != nil { // one that Open ignored
		return err
	}
	return atomicfile.Rename(dir, t.dir)
}
