package raftlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/bootid"
)

// Salvaged is what can be read of a log that may be damaged.
type Salvaged struct {
	// Snapshot is the newest one that is whole; nil if there is none.
	Snapshot *raft.SnapshotMeta
	// Entries are those that are whole, by index; some between them may be missing.
	Entries map[uint64]*raft.Log
	// Newest is the newest entry that the log has ever held, as far as that is known, Term the greatest term.
	Newest, Term uint64
	// Lost says in sentences what is damaged.
	Lost []string

	dir string
}

// Salvage reads all of a raft directory that can be read. It changes nothing.
func Salvage(ctx context.Context, dir string) (*Salvaged, error) {
	s := &Salvaged{Entries: map[uint64]*raft.Log{}, dir: dir}
	path := filepath.Join(dir, logFile)
	found, err := surveyLog(ctx, path, false, func(l *raft.Log) {
		s.Entries[l.Index], s.Newest, s.Term = l, max(s.Newest, l.Index), max(s.Term, l.Term)
	})
	if errors.Is(err, errInUse) || ctx.Err() != nil {
		return nil, fmt.Errorf("read the log: %w", err)
	}
	s.Term = max(s.Term, found.term)
	if _, err := surveyLog(ctx, path, true, nil); err != nil {
		if damage, ok := errors.AsType[*DamageError](err); ok {
			err = fmt.Errorf("%s: %w", filepath.Base(damage.File), damage.Err)
		}
		s.Lost = append(s.Lost, fmt.Sprintf("the log is damaged: %v", err))
	}
	snapshots, err := surveySnapshots(dir, !found.adopted || found.from > 1)
	if err != nil {
		return nil, fmt.Errorf("read snapshots: %w", err)
	}
	names, err := snapshotNames(dir)
	if err != nil {
		return nil, fmt.Errorf("read snapshots: %w", err)
	}
	for _, name := range names {
		if why := snapshots.bad[name]; why != nil {
			s.Lost = append(s.Lost, why.Error())
		}
	}
	if s.Snapshot = snapshots.best; s.Snapshot != nil {
		s.Term = max(s.Term, s.Snapshot.Term)
	}
	if last, found, err := readLastIndex(dir); err == nil && found {
		s.Newest = max(s.Newest, last.Last)
	}
	return s, nil
}

// OpenSnapshot gives the state in Snapshot.
func (s *Salvaged) OpenSnapshot() (io.ReadCloser, error) {
	names, err := snapshotNames(s.dir)
	if err != nil {
		return nil, err
	}
	files, err := snapshotFiles(s.dir, len(names)) // all are kept
	if err != nil {
		return nil, err
	}
	_, in, err := files.Open(s.Snapshot.ID)
	return in, err
}

func snapshotFiles(dir string, retain int) (*raft.FileSnapshotStore, error) {
	return raft.NewFileSnapshotStoreWithLogger(dir, retain, NewRaftLogger(slog.New(slog.DiscardHandler)))
}

// Beginning is a log that begins with a snapshot.
type Beginning struct {
	// Term is beyond all that were seen, so that no vote of the past counts.
	Term uint64
	// Snapshot has Index, Term and Configuration of the snapshot; State writes its content.
	Snapshot raft.SnapshotMeta
	State    func(raft.SnapshotSink) error
}

// Create writes a new log into an empty directory, durably.
func Create(dir string, n Beginning) error {
	store, err := openStore(filepath.Join(dir, logFile))
	if err != nil {
		return err
	}
	last, err := openLastIndex(dir, bootid.Current(), 0, func(error) {})
	if err != nil {
		return errors.Join(err, store.Close())
	}
	entries, err := newChecksummedLog(store, filepath.Join(dir, logFile), last, func(error) {})
	if err == nil {
		err = entries.SetUint64([]byte(currentTerm), n.Term)
	}
	if err = errors.Join(err, store.Close(), last.close()); err != nil {
		return err
	}
	files, err := snapshotFiles(dir, 3)
	if err != nil {
		return err
	}
	snapshots := &checksummedSnapshots{SnapshotStore: files, dir: filepath.Join(dir, snapshotDir)}
	_, trans := raft.NewInmemTransport("") // only encodes addresses for versions before 3
	sink, err := snapshots.Create(raft.SnapshotVersionMax, n.Snapshot.Index, n.Snapshot.Term, n.Snapshot.Configuration, 1, trans)
	if err != nil {
		return err
	}
	return errors.Join(n.State(sink), atomicfile.SyncDir(dir))
}
