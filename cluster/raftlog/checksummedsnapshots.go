package raftlog

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

const (
	snapshotDir  = "snapshots"
	snapshotMeta = "meta.json"
	snapshotData = "state.bin"
	snapshotSum  = "seal"
	// unfinishedSuffix follows a snapshot's ID in the name of an empty file that exists until the
	// checksum does. It tells a snapshot that was interrupted from one that has lost its checksum.
	unfinishedSuffix = ".unfinished"
)

// checksummedSnapshots puts a checksum on a snapshot's meta.json, which raft does not check: an index, a term or a list of
// servers that is one flipped bit away would be believed. The state itself has raft's checksum and our own.
type checksummedSnapshots struct {
	raft.SnapshotStore
	dir string
	// lenient accepts snapshots without a checksum, of a version that wrote none.
	lenient bool
}

// List implements raft.SnapshotStore. Only snapshots whose checksum is whole are there.
func (s *checksummedSnapshots) List() ([]*raft.SnapshotMeta, error) {
	all, err := s.SnapshotStore.List()
	if err != nil {
		return nil, err
	}
	var whole []*raft.SnapshotMeta
	for _, m := range all {
		if checkSnapshotSum(filepath.Join(s.dir, m.ID), m.ID, s.lenient) == nil {
			whole = append(whole, m)
		}
	}
	return whole, nil
}

// Open implements raft.SnapshotStore.
func (s *checksummedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if err := checkSnapshotSum(filepath.Join(s.dir, id), id, s.lenient); err != nil {
		return nil, nil, err
	}
	return s.SnapshotStore.Open(id)
}

// Create implements raft.SnapshotStore.
func (s *checksummedSnapshots) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration, ci uint64, t raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(v, index, term, c, ci, t)
	if err != nil {
		return nil, err
	}
	return &checksummedSink{SnapshotSink: sink, dir: s.dir}, nil
}

type checksummedSink struct {
	raft.SnapshotSink
	dir    string
	closed bool
}

// Close implements raft.SnapshotSink: a snapshot counts once its checksum is on disk. The log is cut only afterwards.
func (s *checksummedSink) Close() error {
	if s.closed {
		return nil
	}
	s.closed = true
	dir := filepath.Join(s.dir, s.ID())
	if err := atomicfile.Write(dir+unfinishedSuffix, nil, 0o600); err != nil {
		return errors.Join(err, s.SnapshotSink.Cancel())
	}
	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(dir); err != nil { // raft syncs its files, but not their names
		return err
	}
	if err := writeSnapshotSum(dir); err != nil {
		return err
	}
	return os.Remove(dir + unfinishedSuffix)
}

// removeUnfinishedSnapshots removes the snapshots in dir whose Close has not succeeded. Nothing was
// acknowledged or deleted on their account.
func removeUnfinishedSnapshots(dir string) error {
	entries, _ := os.ReadDir(dir) // inspect reports a directory that cannot be read
	for _, e := range entries {
		id, unfinished := strings.CutSuffix(e.Name(), unfinishedSuffix)
		if !unfinished || id == "" {
			continue
		}
		if _, err := os.Lstat(filepath.Join(dir, id, snapshotSum)); errors.Is(err, fs.ErrNotExist) {
			if err := errors.Join(os.RemoveAll(filepath.Join(dir, id)), atomicfile.SyncDir(dir)); err != nil {
				return err
			}
		}
		if err := os.Remove(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// Cancel implements raft.SnapshotSink.
func (s *checksummedSink) Cancel() error {
	s.closed = true
	return s.SnapshotSink.Cancel()
}

func snapshotSumText(dir string) ([]byte, error) {
	meta, err := os.ReadFile(filepath.Join(dir, snapshotMeta))
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(meta)
	return mesh.Seal([]byte(hex.EncodeToString(sum[:]) + "\n")), nil
}

func writeSnapshotSum(dir string) error {
	text, err := snapshotSumText(dir)
	if err == nil {
		err = atomicfile.Write(filepath.Join(dir, snapshotSum), text, 0o600)
	}
	if err != nil {
		return fmt.Errorf("write checksum of snapshot: %w", err)
	}
	return nil
}

// checkSnapshotSum says what is wrong with the meta.json of a snapshot.
func checkSnapshotSum(dir, id string, lenient bool) error {
	want, err := snapshotSumText(dir)
	if err != nil {
		return fmt.Errorf("snapshot %s: %w", id, err)
	}
	have, err := os.ReadFile(filepath.Join(dir, snapshotSum))
	if errors.Is(err, fs.ErrNotExist) && lenient {
		return nil
	}
	if err != nil {
		return fmt.Errorf("snapshot %s: %w", id, err)
	}
	if string(have) != string(want) {
		return fmt.Errorf("snapshot %s: %s: %w", id, snapshotMeta, errChecksum)
	}
	return nil
}

// snapshotNames lists the finished snapshots of a raft directory, whole or not.
func snapshotNames(raftDir string) ([]string, error) {
	entries, err := os.ReadDir(filepath.Join(raftDir, snapshotDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if e.IsDir() && !strings.HasSuffix(e.Name(), ".tmp") {
			names = append(names, e.Name())
		}
	}
	return names, nil
}
