package trees

import (
	"context"
	"errors"
	"io"
	"log/slog"

	"github.com/deveronica/cvlab/executor/account"
)

// DirName is the name of the cache in the node's data directory.
const DirName = "trees"

// PieceSize is the maximum size of a piece: one block of a large file, or consecutive small files.
const PieceSize = 4 << 20

// Config configures a Cache.
type Config struct {
	// DataDir is the node's data directory. The cache is its subdirectory DirName.
	DataDir string
	// Account returns the account with whose permissions an owner's originals are read. A nil
	// function or result means the node's own account.
	Account func(ctx context.Context, owner string) (*account.Account, error)
	// MakeRoom, if set, is called before a copy is written, with the disk space that it needs beyond
	// the files that it shares with other copies. It may call Usage and Remove, or refuse the copy.
	MakeRoom func(ctx context.Context, tree Summary, need int64) error
	// MinFree is the disk space that copies leave free.
	MinFree int64
	Logger  *slog.Logger
}

// Cache holds the trees of one machine. Its methods are safe for concurrent use.
type Cache struct{}

// Open opens or creates the cache.
func Open(cfg Config) (*Cache, error) { return nil, errors.ErrUnsupported }

// List returns all trees that are known here, least recently used first.
func (c *Cache) List() []Info { return nil }

// Info returns the state of one tree.
func (c *Cache) Info(id ID) (Info, bool) { return Info{}, false }

// Scan registers the absolute directory dir as an original. progress may be nil.
func (c *Cache) Scan(ctx context.Context, dir string, h Header, progress func(Progress)) (Result, error) {
	return Result{}, errors.ErrUnsupported
}

// Snapshot stores the current content of dir as a copy. progress may be nil.
func (c *Cache) Snapshot(ctx context.Context, dir string, h Header, progress func(Progress)) (Result, error) {
	return Result{}, errors.ErrUnsupported
}

// Adopt reports whether dir has the content of a tree whose manifest is here, and if so records it
// as the original.
func (c *Cache) Adopt(ctx context.Context, id ID, dir string, progress func(Progress)) (bool, error) {
	return false, errors.ErrUnsupported
}

// Unchanged reports whether the tree's original still matches. If not, it is no longer the original.
func (c *Cache) Unchanged(ctx context.Context, id ID) (bool, error) {
	return false, errors.ErrUnsupported
}

// Lease protects a tree from removal.
type Lease struct {
	Dir      string // the copy if there is one, otherwise the original
	Original bool
}

// Use returns a lease on a complete tree. It checks no files.
func (c *Cache) Use(id ID) (*Lease, error) { return nil, errors.ErrUnsupported }

// Grant lets an account reach Dir by its path until Release. Bind mounts do not need it.
func (l *Lease) Grant(uid uint32) error { return errors.ErrUnsupported }

// Release ends the lease. It may be called more than once.
func (l *Lease) Release() {}

// Remove deletes the tree's copy and manifest and forgets its original, or returns ErrInUse.
func (c *Cache) Remove(id ID) error { return errors.ErrUnsupported }

// RemoveCopy is like Remove, but a tree with an original remains registered.
func (c *Cache) RemoveCopy(id ID) error { return errors.ErrUnsupported }

// Usage is the disk space that the cache occupies.
type Usage struct {
	Total int64 // hard links count once
	Free  int64 // available on the file system, beyond Config.MinFree
	Trees map[ID]TreeUsage
}

// TreeUsage is the disk space of one tree.
type TreeUsage struct {
	Share     int64 // its part of Usage.Total
	Exclusive int64 // what removing it frees
}

// Usage measures the cache. It examines only the copies that changed since the last call.
func (c *Cache) Usage(ctx context.Context) (Usage, error) { return Usage{}, errors.ErrUnsupported }

// Manifest opens a tree's manifest for sending to a peer.
func (c *Cache) Manifest(id ID) (io.ReadCloser, error) { return nil, errors.ErrUnsupported }

// AddManifest validates and stores a manifest from a peer. It reads r to its end.
func (c *Cache) AddManifest(id ID, r io.Reader) (Summary, error) {
	return Summary{}, errors.ErrUnsupported
}

// Bitmap is a set of small integers. Bit i%8 of byte i/8 represents i.
type Bitmap []byte

// Has reports whether i is in the set.
func (b Bitmap) Has(i int) bool { return i >= 0 && i/8 < len(b) && b[i/8]&(1<<(i%8)) != 0 }

// Want requests a piece, or some of its files.
type Want struct {
	Piece int
	Skip  Bitmap // files of the piece that the receiver has; at most MaxSkip bytes
	Bytes int    // the size of the response; ReadPiece ignores it
}

// MaxSkip is the maximum length of Want.Skip.
const MaxSkip = 64

// Reader serves the pieces of a copy, an original or an incomplete copy. It is safe for concurrent use.
type Reader struct{}

// NewReader returns a Reader for a tree.
func (c *Cache) NewReader(ctx context.Context, id ID) (*Reader, error) {
	return nil, errors.ErrUnsupported
}

// Pieces returns the number of pieces in the tree.
func (r *Reader) Pieces() int { return 0 }

// Have returns the pieces that are available now.
func (r *Reader) Have() Bitmap { return nil }

// ReadPiece appends the requested content to buf.
func (r *Reader) ReadPiece(ctx context.Context, w Want, buf []byte) ([]byte, error) {
	return nil, errors.ErrUnsupported
}

// Close releases the Reader.
func (r *Reader) Close() error { return nil }

// Incoming is a copy that is being filled. It is safe for concurrent use.
type Incoming struct{}

// Receive starts or resumes the copy of a tree whose manifest is here, and fills it with the
// content that other local trees have.
func (c *Cache) Receive(ctx context.Context, id ID) (*Incoming, error) {
	return nil, errors.ErrUnsupported
}

// Pieces returns the number of pieces in the tree.
func (in *Incoming) Pieces() int { return 0 }

// Missing returns the requests that would complete the copy, in order.
func (in *Incoming) Missing() []Want { return nil }

// WritePiece verifies and stores the response to a request from Missing. Duplicates are ignored.
func (in *Incoming) WritePiece(w Want, data []byte) error { return errors.ErrUnsupported }

// Progress returns how much of the tree is here.
func (in *Incoming) Progress() Progress { return Progress{} }

// Commit makes the complete copy durable and available to runs.
func (in *Incoming) Commit(ctx context.Context) error { return errors.ErrUnsupported }

// Close releases the Incoming. An incomplete copy stays on disk for the next Receive.
func (in *Incoming) Close() error { return nil }
