package mlflowdb

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/vfs"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/internal/mlflow"
)

// sandbox is the whole file system of an SQLite instance: a database with its journal or
// write-ahead log. Writes stay in memory, so SQLite can recover an interrupted transaction without
// changing the run's files.
type sandbox struct {
	files   map[string]*overlay
	opened  []*runs.Reader
	written int   // bytes held by all overlays
	err     error // first failure to read a run's file
}

const (
	mainFile   = "db"
	blockSize  = 4096
	maxWritten = 32 << 20
)

// The suffixes of the files that SQLite keeps beside a database.
const journalSuffix, walSuffix = "-journal", "-wal"

func openSandbox(ctx context.Context, open mlflow.Opener, name string) (*sandbox, error) {
	s := &sandbox{files: map[string]*overlay{}}
	for _, suffix := range []string{"", journalSuffix, walSuffix} {
		f, err := open(ctx, name+suffix)
		if suffix != "" && errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			s.close()
			return nil, err
		}
		s.opened = append(s.opened, f)
		s.files[mainFile+suffix] = &overlay{in: s, done: ctx.Done(), base: f, valid: f.Size, size: f.Size}
	}
	return s, nil
}

func (s *sandbox) close() {
	for _, f := range s.opened {
		_ = f.Close()
	}
}

// query calls use with a connection to the database, which is untrusted. The instance has its own
// bounded memory, and evaluates no views or triggers.
func (s *sandbox) query(ctx context.Context, use func(*sqlite3.Conn) error) (err error) {
	defer func() {
		// The library panics when its memory is exhausted or accessed out of bounds.
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%w: %v", errMalformed, cause)
		}
	}()
	name := rand.Text()
	vfs.Register(name, s)
	defer vfs.Unregister(name)
	db, err := sqlite3.OpenContext(sqlite3.WithMaxMemory(ctx, maxMemory), "file:"+mainFile+"?vfs="+name)
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }()
	db.SetInterrupt(ctx)
	db.Limit(sqlite3.LIMIT_LENGTH, maxCell)
	for option, on := range map[sqlite3.DBConfig]bool{
		sqlite3.DBCONFIG_DEFENSIVE: true, sqlite3.DBCONFIG_NO_CKPT_ON_CLOSE: true,
		sqlite3.DBCONFIG_TRUSTED_SCHEMA: false, sqlite3.DBCONFIG_ENABLE_VIEW: false, sqlite3.DBCONFIG_ENABLE_TRIGGER: false,
	} {
		if _, err := db.Config(option, on); err != nil {
			return err
		}
	}
	// In exclusive mode, SQLite reads a write-ahead log without shared memory.
	if err := db.Exec(`PRAGMA locking_mode = EXCLUSIVE; PRAGMA cell_size_check = ON; PRAGMA temp_store = MEMORY`); err != nil {
		return err
	}
	return use(db)
}

// Open implements vfs.VFS.
func (s *sandbox) Open(name string, flags vfs.OpenFlag) (vfs.File, vfs.OpenFlag, error) {
	if s.files[name] == nil {
		if name != mainFile+walSuffix && name != mainFile+journalSuffix {
			return nil, flags, sqlite3.CANTOPEN
		}
		s.files[name] = &overlay{in: s}
	}
	return s.files[name], flags, nil
}

// Delete implements vfs.VFS.
func (s *sandbox) Delete(name string, _ bool) error {
	delete(s.files, name)
	return nil
}

// Access implements vfs.VFS.
func (s *sandbox) Access(name string, _ vfs.AccessFlag) (bool, error) {
	return s.files[name] != nil && s.files[name].size > 0, nil
}

// FullPathname implements vfs.VFS.
func (*sandbox) FullPathname(name string) (string, error) { return name, nil }

// overlay is a copy-on-write file.
type overlay struct {
	in      *sandbox
	done    <-chan struct{}
	base    io.ReaderAt
	valid   int64 // bytes of base that were not truncated
	size    int64
	changed map[int64][]byte // blocks by number
}

// ReadAt implements vfs.File.
func (o *overlay) ReadAt(p []byte, at int64) (n int, err error) {
	select {
	case <-o.done: // SQLite does not check for interrupts while it recovers a log
		return 0, sqlite3.IOERR_READ
	default:
	}
	if at < 0 || at >= o.size {
		return 0, io.EOF
	}
	if int64(len(p)) > o.size-at {
		p = p[:o.size-at]
		err = io.EOF
	}
	clear(p)
	if part := p[:max(0, min(int64(len(p)), o.valid-at))]; len(part) > 0 {
		// A log that has shrunk since it was opened reads as zeros, which end it.
		if _, err := o.base.ReadAt(part, at); err != nil && !errors.Is(err, io.EOF) {
			o.in.err = err
			return 0, sqlite3.IOERR_READ
		}
	}
	for from := at - at%blockSize; from < at+int64(len(p)); from += blockSize {
		if block := o.changed[from/blockSize]; block != nil {
			copy(p[max(0, from-at):], block[max(0, at-from):])
		}
	}
	return len(p), err
}

// WriteAt implements vfs.File.
func (o *overlay) WriteAt(p []byte, at int64) (n int, err error) {
	if o.changed == nil {
		o.changed = map[int64][]byte{}
	}
	for n < len(p) {
		number := at / blockSize
		if o.changed[number] == nil {
			o.in.written += blockSize
			if o.in.written > maxWritten {
				return n, sqlite3.FULL
			}
			block := make([]byte, blockSize)
			if _, err := o.ReadAt(block, number*blockSize); err != nil && !errors.Is(err, io.EOF) {
				return n, err
			}
			o.changed[number] = block
		}
		copied := copy(o.changed[number][at%blockSize:], p[n:])
		n += copied
		at += int64(copied)
		o.size = max(o.size, at)
	}
	return n, nil
}

// Truncate implements vfs.File.
func (o *overlay) Truncate(size int64) error {
	o.size = size
	o.valid = min(o.valid, size)
	return nil
}

// Size implements vfs.File.
func (o *overlay) Size() (int64, error) { return o.size, nil }

// Close implements vfs.File.
func (*overlay) Close() error { return nil }

// Sync implements vfs.File.
func (*overlay) Sync(vfs.SyncFlag) error { return nil }

// Lock implements vfs.File.
func (*overlay) Lock(vfs.LockLevel) error { return nil }

// Unlock implements vfs.File.
func (*overlay) Unlock(vfs.LockLevel) error { return nil }

// CheckReservedLock implements vfs.File. It reports no writer, so that SQLite rolls back a
// transaction that is in progress.
func (*overlay) CheckReservedLock() (bool, error) { return false, nil }

// SectorSize implements vfs.File.
func (*overlay) SectorSize() int { return blockSize }

// DeviceCharacteristics implements vfs.File.
func (*overlay) DeviceCharacteristics() vfs.DeviceCharacteristic { return 0 }
