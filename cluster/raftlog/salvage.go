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
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// Salvaged holds the readable parts of a log that may be damaged.
type Salvaged struct {
	// Snapshot is the newest intact snapshot, or nil if there is none.
	Snapshot *raft.SnapshotMeta
	// Entries holds the intact entries by index. There may be gaps.
	Entries map[uint64]*raft.Log
	// Newest is the highest index that the log is known to have held, and Term is the highest term.
	Newest, Term uint64
	// Lost holds messages that describe the damage.
	Lost []string

	dir string
}

// Salvage reads all readable parts of a raft directory without modifying it.
func Salvage(ctx context.Context, dir string) (*Salvaged, error) {
	s := &Salvaged{Entries: map[uint64]*raft.Log{}, dir: dir}
	path := filepath.Join(dir, logFile)
	found, err := surveyLog(ctx, path, false, func(l *raft.Log) {
		s.Entries[l.Index] = l
		s.Newest = max(s.Newest, l.Index)
		s.Term = max(s.Term, l.Term)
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
	s.Snapshot = snapshots.best
	if s.Snapshot != nil {
		s.Term = max(s.Term, s.Snapshot.Term)
	}
	if last, found, err := readLastIndex(dir); err == nil && found {
		s.Newest = max(s.Newest, last.Last)
	}
	return s, nil
}

// OpenSnapshot opens the state stored in Snapshot.
func (s *Salvaged) OpenSnapshot() (io.ReadCloser, error) {
	names, err := snapshotNames(s.dir)
	if err != nil {
		return nil, err
	}
	files, err := snapshotFiles(s.dir, len(names)) // retain all snapshots
	if err != nil {
		return nil, err
	}
	_, in, err := files.Open(s.Snapshot.ID)
	return in, err
}

func snapshotFiles(dir string, retain int) (*raft.FileSnapshotStore, error) {
	return raft.NewFileSnapshotStoreWithLogger(dir, retain, NewRaftLogger(slog.New(slog.DiscardHandler)))
}

// Beginning describes a new log that starts with a snapshot.
type Beginning struct {
	// Term is higher than any term seen, so that no earlier vote counts.
	Term uint64
	// Snapshot holds the snapshot's Index, Term and Configuration. State writes its content.
	Snapshot raft.SnapshotMeta
	State    func(raft.SnapshotSink) error
}

// Create durably writes a new log into an empty directory.
func Create(dir string, n Beginning) error {
	store, err := openStore(filepath.Join(dir, logFile))
	if err != nil {
		return err
	}
	last, err := openLastIndex(dir, proc.BootID(), 0, func(error) {})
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
