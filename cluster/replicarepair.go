package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/fsm"
)

// keptStates is how many differing states stay in the data directory.
const keptStates = 3

// differsFile exists while the replica is suspect: from the moment it is outvoted until the log and
// the snapshots on disk cannot reproduce the difference. It holds the index of the mark.
func (s *replicaSync) differsFile() string { return filepath.Join(s.guard.raftDir(), "differs") }

// savedDir holds the differing states, in the format of a backup.
func (s *replicaSync) savedDir() string { return filepath.Join(s.guard.dir, "diverged") }

// savedStates returns the paths of the saved states, oldest first.
func (s *replicaSync) savedStates() []string {
	entries, _ := os.ReadDir(s.savedDir()) // usually there is no such directory
	var paths []string
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "state-") {
			paths = append(paths, filepath.Join(s.savedDir(), e.Name()))
		}
	}
	return paths
}

// resumeRepair picks up the alert and the unfinished repair of an earlier process.
func (s *replicaSync) resumeRepair() {
	if paths := s.savedStates(); len(paths) > 0 {
		s.status.saved(paths[len(paths)-1])
	}
	text, err := os.ReadFile(s.differsFile())
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	s.differsAt, _ = strconv.ParseUint(string(text), 10, 64) // earlier releases left it empty
	s.needsMark = true
	s.replica.suspect.Store(true)
	s.status.outvoted()
}

// repair replaces the state by the one that a majority had at a mark. The replica stays suspect
// until it passes a comparison; see finishRepair.
func (s *replicaSync) repair(ctx context.Context, m *markedState, majority []string, digest string) error {
	index := m.view.Index()
	if !s.replica.suspect.Swap(true) {
		s.needsMark = true // only once, or a replica that keeps diverging would flood the log
	}
	s.differsAt = max(s.differsAt, index)
	s.status.outvoted()
	handing, cancel := context.WithTimeout(ctx, handOverLimit)
	defer cancel()
	if err := s.raft.handOver(handing); err != nil {
		// To repair the state of a leader is better than to let it decide with a wrong one.
		s.log.Warn("could not hand over leadership before the repair", "error", err)
	}
	if err := atomicfile.Write(s.differsFile(), strconv.AppendUint(nil, s.differsAt, 10), 0o600); err != nil {
		return err
	}
	if s.savedAt != index {
		if err := s.save(s.replica.state.View()); err != nil {
			return fmt.Errorf("save the differing state: %w", err)
		}
		s.savedAt = index
	}
	var errs []error
	for _, id := range majority {
		state, err := s.requestState(ctx, id, index, digest)
		if err == nil {
			return s.replica.replace(m, state, s.raft.log.Entries.Peek)
		}
		errs = append(errs, fmt.Errorf("fetch the state from %s: %w", s.proposals.diagnosis.nameOf(id), err))
	}
	return errors.Join(errs...)
}

// save writes a view to savedDir, and removes the oldest files beyond keptStates.
func (s *replicaSync) save(v fsm.View) error {
	var b bytes.Buffer
	if err := errors.Join(v.Write(&b), atomicfile.MkdirAll(s.savedDir(), 0o700)); err != nil {
		return err
	}
	name := fmt.Sprintf("state-%s-%d.backup", time.Now().UTC().Format("20060102T150405.000Z"), v.Index())
	path := filepath.Join(s.savedDir(), name)
	if err := atomicfile.Write(path, b.Bytes(), 0o600); err != nil {
		return err
	}
	s.status.saved(path)
	s.log.Warn("saved the differing state", "file", path)
	older := slices.DeleteFunc(s.savedStates(), func(p string) bool { return p == path })
	for _, p := range older[:max(0, len(older)-(keptStates-1))] {
		if err := os.Remove(p); err != nil {
			s.log.Warn("could not remove an old differing state", "error", err)
		}
	}
	return nil
}

// finishRepair makes the state durable after it has matched the majority's at a mark. It takes a
// snapshot and drops the log before the mark that differed: those entries may be the cause, and
// must be neither replayed here nor sent to a follower.
func (s *replicaSync) finishRepair(ctx context.Context, matched uint64) error {
	keep := cmp.Or(s.differsAt, matched)
	if err := s.snapshotKeeping(ctx, keep); err != nil {
		return fmt.Errorf("write the repaired state: %w", err)
	}
	first, err := s.raft.log.Entries.FirstIndex()
	if err != nil {
		return fmt.Errorf("check the log after the repair: %w", err)
	}
	if first != 0 && first < keep {
		return fmt.Errorf("the log still starts at entry %d, before %d", first, keep)
	}
	if err := os.Remove(s.differsFile()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s.differsAt = 0
	s.replica.suspect.Store(false)
	s.log.Warn("this node's replica is repaired and matches the majority's", "index", matched)
	return nil
}

// snapshotKeeping takes a snapshot, after which raft discards the log entries before an index.
func (s *replicaSync) snapshotKeeping(ctx context.Context, index uint64) error {
	config := s.raft.ReloadableConfig()
	usual := config.TrailingLogs
	config.TrailingLogs = max(s.raft.LastIndex(), index) - index + 1
	if err := s.raft.ReloadConfig(config); err != nil {
		return err
	}
	err := s.raft.await(ctx, s.raft.Snapshot())
	config = s.raft.ReloadableConfig()
	config.TrailingLogs = usual
	return errors.Join(err, s.raft.ReloadConfig(config))
}

// errSuspect is why a leader with a suspect replica sends no snapshot.
var errSuspect = errors.New("this node's replica differs from the majority's")

// guardedSnapshots keeps a leader from sending its snapshots while its replica is suspect. A
// follower must still open the ones that it receives.
type guardedSnapshots struct {
	raft.SnapshotStore
	replica *replica
	raft    *consensus
}

// Open implements raft.SnapshotStore.
func (g guardedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if g.replica.suspect.Load() && g.raft.State() == raft.Leader { // never suspect before raft runs
		return nil, nil, errSuspect
	}
	return g.SnapshotStore.Open(id)
}
