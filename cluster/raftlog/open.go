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
	"github.com/deveronica/cvlab/executor/lib/bootid"
)

const logFile = "raft.db"

// Options say how to open the log of a node.
type Options struct {
	Dir string
	// Member says that other nodes count on this log: it must be there, and hold what it held.
	Member bool
	// Damaged is told when something damaged is read while raft runs. The call that met it never returns.
	Damaged func(error)
	// MakeRoom frees space for a write that found none; false when nothing is left to free.
	MakeRoom func() bool
	// Wrap puts something between the checks and the file; tests put faults there. Nil outside of tests.
	Wrap   func(Store) Store
	Logger *slog.Logger
}

// Log is what raft keeps on disk: entries, term and vote, and snapshots, each behind a checksum.
type Log struct {
	Entries   *ChecksummedLog
	Snapshots raft.SnapshotStore
	// Watch knows which operations are under way, and what has failed.
	Watch *WatchedLog
	// Last remembers outside of the log how far it reaches.
	Last *LastIndexFile

	db *raftboltdb.BoltStore
}

// Open checks everything in a raft directory before any library reads it, and opens it. The error is a DamageError if this
// node must not go on from it.
func Open(o Options) (_ *Log, err error) {
	if err := atomicfile.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("open consensus log: %w", err)
	}
	if err := removeUnfinishedSnapshots(filepath.Join(o.Dir, snapshotDir)); err != nil {
		return nil, fmt.Errorf("open snapshots: %w", err)
	}
	found, err := inspect(o.Dir, o.Logger)
	if errors.Is(err, ErrDamaged) && !o.Member {
		// A start was cut short before anything was promised on this log.
		o.Logger.Warn("recreating an incomplete log", "error", err)
		found, err = inspection{}, os.RemoveAll(o.Dir)
		err = errors.Join(err, atomicfile.MkdirAll(o.Dir, 0o700))
	}
	if err != nil {
		return nil, err
	}
	path := filepath.Join(o.Dir, logFile)
	// A member's log may be empty, if it never heard from a leader; but it is one that this program has made.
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
	l.Last, err = openLastIndex(o.Dir, bootid.Current(), last, func(err error) {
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
	// Three snapshots: the older ones and the trailing log stand in for a corrupt newest one.
	files, err := raft.NewFileSnapshotStoreWithLogger(o.Dir, 3, NewRaftLogger(o.Logger))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open snapshots: %w", err), l.Last.close())
	}
	// The libraries sync their files but not the names. A journal that came back after a power cut
	// could also revive entries that were deleted since.
	if err := atomicfile.SyncDir(o.Dir); err != nil {
		return nil, errors.Join(fmt.Errorf("open consensus log: %w", err), l.Last.close())
	}
	l.Snapshots = &checksummedSnapshots{SnapshotStore: files, dir: filepath.Join(o.Dir, snapshotDir), lenient: found.lenient()}
	return l, nil
}

// Flush makes the last-index file durable.
func (l *Log) Flush() { l.Last.sync() }

// Close closes the log. After damage its locks may be held for ever, and the process is about to end.
func (l *Log) Close() error {
	if l.Entries.IsDead() {
		return nil
	}
	return errors.Join(l.db.Close(), l.Last.close())
}

// Exists says whether a raft directory holds a log.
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
			Timeout:        5 * time.Second, // a second daemon holds the lock: say so instead of waiting for ever
			NoFreelistSync: true,            // else every commit rewrites a freelist that never shrinks
			FreelistType:   bbolt.FreelistMapType,
		},
		NoSync: false, // what was acknowledged is on disk
	})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, fmt.Errorf("open consensus log: another cvlab node uses %s; stop it first: %w", filepath.Dir(path), err)
	}
	if err != nil {
		return nil, fmt.Errorf("open consensus log: %w", openError(path, err))
	}
	return store, nil
}
