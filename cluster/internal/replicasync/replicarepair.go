package replicasync

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/fsm"
)

// keptStates is how many diverged states are retained in the data directory.
const keptStates = 3

// differsFile returns the path of the file that exists while the replica is suspect: from the
// moment it is outvoted until the log and the snapshots on disk cannot reproduce the difference.
// The file holds the index of the mark.
func (s *Syncer) differsFile() string { return filepath.Join(consensus.Dir(s.Dir), "differs") }

// savedDir returns the directory that holds the diverged states, in the backup format.
func (s *Syncer) savedDir() string { return filepath.Join(s.Dir, "diverged") }

// savedStates returns the paths of the saved states, oldest first.
func (s *Syncer) savedStates() []string {
	entries, _ := os.ReadDir(s.savedDir()) // the directory usually does not exist
	var paths []string
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "state-") {
			paths = append(paths, filepath.Join(s.savedDir(), e.Name()))
		}
	}
	return paths
}

// resumeRepair restores the alert and the unfinished repair of an earlier process.
func (s *Syncer) resumeRepair() {
	if paths := s.savedStates(); len(paths) > 0 {
		s.status.saved(paths[len(paths)-1])
	}
	text, err := os.ReadFile(s.differsFile())
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	s.differsAt, _ = strconv.ParseUint(string(text), 10, 64) // earlier releases left it empty
	s.needsMark = true
	s.Replica.Suspect.Store(true)
	s.status.outvoted()
}

// repair replaces the state with the one that a quorum had at a mark. The replica stays suspect
// until it passes a comparison; see finishRepair.
func (s *Syncer) repair(ctx context.Context, m *consensus.Mark, majority []string, digest string) error {
	index := m.View.Index()
	if !s.Replica.Suspect.Swap(true) {
		s.needsMark = true // once only, so a relapse cannot flood the log
	}
	s.differsAt = max(s.differsAt, index)
	s.status.outvoted()
	if err := s.Raft.HandOver(ctx); err != nil {
		// Repairing a leader's state is better than letting it make decisions with a wrong one.
		s.Log.Warn("could not hand over leadership before the repair", "error", err)
	}
	if err := atomicfile.Write(s.differsFile(), strconv.AppendUint(nil, s.differsAt, 10), 0o600); err != nil {
		return err
	}
	if s.savedAt != index {
		if err := s.save(s.Replica.State.View()); err != nil {
			return fmt.Errorf("save the differing state: %w", err)
		}
		s.savedAt = index
	}
	var errs []error
	for _, id := range majority {
		state, err := s.requestState(ctx, id, index, digest)
		if err == nil {
			return s.Raft.ReplaceState(m, state)
		}
		errs = append(errs, fmt.Errorf("fetch the state from %s: %w", s.NameOf(id), err))
	}
	return errors.Join(errs...)
}

// save writes a view to savedDir, and removes the oldest files beyond keptStates.
func (s *Syncer) save(v fsm.View) error {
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
	s.Log.Warn("saved the differing state", "file", path)
	older := slices.DeleteFunc(s.savedStates(), func(p string) bool { return p == path })
	for _, p := range older[:max(0, len(older)-(keptStates-1))] {
		if err := os.Remove(p); err != nil {
			s.Log.Warn("could not remove an old differing state", "error", err)
		}
	}
	return nil
}

// finishRepair makes the state durable after it has matched the quorum's at a mark. It takes a
// snapshot and drops the log before the mark that differed: those entries may be the cause, and
// must be neither replayed here nor sent to a follower.
func (s *Syncer) finishRepair(ctx context.Context, matched uint64) error {
	keep := cmp.Or(s.differsAt, matched)
	if err := s.Raft.SnapshotKeeping(ctx, keep); err != nil {
		return fmt.Errorf("write the repaired state: %w", err)
	}
	first, err := s.Raft.FirstIndex()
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
	s.Replica.Suspect.Store(false)
	s.Log.Warn("this node's replica is repaired and matches the majority's", "index", matched)
	return nil
}
