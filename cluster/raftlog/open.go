package raftlog

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

const logFile = "raft.db"

// Options configures how a node's log is opened.
type Options struct {
	Dir string
	// Member indicates that other nodes rely on this log, so it must exist and must not have lost
	// data.
	Member bool
	// Damaged is called when damaged data is read while raft is running. The call that hit the
	// damage never returns.
	Damaged func(error)
	// MakeRoom frees space after a write ran out of it. It returns false if nothing is left to
	// free.
	MakeRoom func() bool
	// Wrap inserts a layer between the checks and the file, so that tests can inject faults. It is
	// nil otherwise.
	Wrap   func(Store) Store
	Logger *slog.Logger
}

// Log is raft's persistent storage: entries, term and vote, and snapshots, each protected by a
// checksum.
type Log struct {
	Entries   *ChecksummedLog
	Snapshots raft.SnapshotStore
	// Watch tracks the operations in progress and their failures.
	Watch *WatchedLog
	// Last records the log's last index outside the log.
	Last *LastIndexFile

	db *raftboltdb.BoltStore
}

// Open verifies a raft directory before any library reads it, and then opens it. It returns a
// DamageError if this node must not continue from that directory.
func Open(o Options) (_ *Log, err error) {
	if err := atomicfile.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("open consensus log: %w", err)
	}
	if err := removeUnfinishedSnapshots(filepath.Join(o.Dir, snapshotDir)); err != nil {
		return nil, fmt.Errorf("open snapshots: %w", err)
	}
	found, err := inspect(o.Dir, o.Logger)
	if errors.Is(err, ErrDamaged) && !o.Member {
		// Startup was interrupted before anything in this log was acknowledged.
		o.Logger.Warn("recreating an incomplete log", "error", err)
		found = inspection{}
		err = os.RemoveAll(o.Dir)
		err = errors.Join(err, atomicfile.MkdirAll(o.Dir, 0o700))
	}
	if err != nil {
		return nil, err
	}
	path := filepath.Join(o.Dir, logFile)
	// A member's log may be empty if it never heard from a leader, but this binary must have
	// created it.
	if o.Member && found.reach() == 0 && !found.log.adopted && !found.skipped {
		return nil, Damage(path, "", errors.New("it contains no data"))
	}
	if err := found.quarantine(o.Dir, o.Logger); err != nil {
		return nil, err
	}
	l := &Log{}
	if l.db, err = openStore(path); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, l.db.Close())
		}
	}()
	// A killed process may have left its last transaction in the page cache only, and raft is about
	// to acknowledge those entries.
	if err := l.db.Sync(); err != nil {
		return nil, fmt.Errorf("open consensus log: %w", openError(path, err))
	}
	if err := migrateJournal(l.db, o.Dir); err != nil {
		if errors.Is(err, ErrDamaged) {
			return nil, err
		}
		return nil, fmt.Errorf("move the journal to %s: %w", logFile, openError(path, err))
	}
	last, err := l.db.LastIndex()
	if err != nil {
		return nil, fmt.Errorf("open consensus log: %w", err)
	}
	l.Last, err = openLastIndex(o.Dir, proc.BootID(), last, func(err error) {
		o.Logger.Warn("could not write the last-index file; the log itself is intact", "error", err)
	})
	if err != nil {
		return nil, err
	}
	var below Store = l.db
	if o.Wrap != nil {
		below = o.Wrap(below)
	}
	l.Watch = newWatchedLog(below, path, o.MakeRoom)
	l.Last.watched = l.Watch.watched
	if l.Entries, err = newChecksummedLog(l.Watch, path, l.Last, o.Damaged); err != nil {
		return nil, errors.Join(err, l.Last.close())
	}
	// Retain three snapshots: the older ones and the trailing log can replace a corrupt newest one.
	files, err := raft.NewFileSnapshotStoreWithLogger(o.Dir, 3, NewRaftLogger(o.Logger))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open snapshots: %w", err), l.Last.close())
	}
	// The libraries sync their files but not the directory. A journal that reappeared after a power
	// cut could also restore entries that were deleted since.
	if err := atomicfile.SyncDir(o.Dir); err != nil {
		return nil, errors.Join(fmt.Errorf("open consensus log: %w", err), l.Last.close())
	}
	l.Snapshots = &checksummedSnapshots{SnapshotStore: files, dir: filepath.Join(o.Dir, snapshotDir), lenient: found.lenient()}
	return l, nil
}

// Flush makes the last-index file durable.
func (l *Log) Flush() { l.Last.sync() }

// Close closes the log. It does nothing after damage, because the log's locks may then be held
// forever and the process is about to exit.
func (l *Log) Close() error {
	if l.Entries.IsDead() {
		return nil
	}
	return errors.Join(l.db.Close(), l.Last.close())
}

// Exists reports whether a raft directory holds a log.
func Exists(dir string) (bool, error) {
	_, err := os.Stat(filepath.Join(dir, logFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

func openStore(path string) (*raftboltdb.BoltStore, error) {
	store, err := raftboltdb.New(raftboltdb.Options{
		Path: path,
		BoltOptions: &bbolt.Options{
			Timeout:        5 * time.Second, // fail if a second daemon holds the lock
			NoFreelistSync: true,            // or each commit rewrites an ever-growing freelist
			FreelistType:   bbolt.FreelistMapType,
		},
		NoSync: false, // acknowledged entries must be durable
	})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, fmt.Errorf("open consensus log: another cvlab node uses %s; stop it first: %w", filepath.Dir(path), err)
	}
	if err != nil {
		return nil, fmt.Errorf("open consensus log: %w", openError(path, err))
	}
	return store, nil
}
