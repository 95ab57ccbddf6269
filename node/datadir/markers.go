package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// WasRemoved reports whether the node with the given ID in dataDir has learned that it was removed.
// A node with a different key is a different node.
func WasRemoved(dataDir, id string) bool {
	text, err := os.ReadFile(removedFile(dataDir))
	return err == nil && strings.TrimSpace(string(text)) == id
}

func removedFile(dataDir string) string { return filepath.Join(dataDir, "removed") }

// noteFile returns the path of DATA/leaving, the marker of a leaving node. It holds the cluster's
// ID, prefixed with "gone" once the node is out of the cluster. From then on, an interrupted
// cleanup is completed at the next start.
func noteFile(dataDir string) string { return filepath.Join(dataDir, "leaving") }

const gone = "gone "

// NoteLeaving records that the node has asked to leave the cluster.
func NoteLeaving(dataDir, clusterID string) error {
	if err := atomicfile.Write(noteFile(dataDir), []byte(clusterID+"\n"), 0o600); err != nil {
		return fmt.Errorf("record that this node is leaving: %w", err)
	}
	return nil
}

// ReadLeaving returns the content of DATA/leaving and whether the file exists.
func ReadLeaving(dataDir string) (text string, there bool) {
	b, err := os.ReadFile(noteFile(dataDir))
	return strings.TrimSpace(string(b)), err == nil
}

// DropLeaving removes DATA/leaving.
func DropLeaving(dataDir string) error {
	if err := os.Remove(noteFile(dataDir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the leave marker: %w", err)
	}
	return nil
}

// Forget resets the data directory to that of a machine in no cluster. It moves the experiments'
// files to a separate directory and returns its path: the next cluster numbers experiments from 1
// again, and must not find old results under its IDs.
func Forget(dataDir string) (kept string, err error) {
	note, _ := ReadLeaving(dataDir)
	id := strings.TrimPrefix(note, gone)
	if err := NoteLeaving(dataDir, gone+id); err != nil {
		return "", err
	}
	if err := errors.Join(atomicfile.WriteCached(leftFile(dataDir), []byte(proc.BootID()+"\n"), 0o600), setRunsAside(dataDir, id)); err != nil {
		return "", fmt.Errorf("forget the cluster: %w", err)
	}
	for _, name := range []string{"cluster.json", "raft", "identity.key", "token", "join.token", "join.error", "removed"} {
		if err := os.RemoveAll(filepath.Join(dataDir, name)); err != nil {
			return "", fmt.Errorf("forget the cluster: %w", err)
		}
	}
	if err := atomicfile.SyncDir(dataDir); err != nil { // the marker must outlast the files
		return "", fmt.Errorf("forget the cluster: %w", err)
	}
	return leftDir(dataDir, id), DropLeaving(dataDir)
}

// leftFile returns the path of DATA/left, which holds the boot ID with which the node left its
// cluster.
func leftFile(dataDir string) string { return filepath.Join(dataDir, "left") }

// HasLeft reports whether the node has left its cluster and is in no other one, and whether the
// machine has booted since.
func HasLeft(dataDir string) (left, rebooted bool) {
	boot, err := os.ReadFile(leftFile(dataDir))
	left = err == nil && !Admitted(dataDir)
	return left, left && strings.TrimSpace(string(boot)) != proc.BootID()
}

// ClearLeft records that the node may be started in another cluster.
func ClearLeft(dataDir string) error {
	if err := os.Remove(leftFile(dataDir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the marker of a node that has left: %w", err)
	}
	return nil
}

// FinishLeaving completes the cleanup of a node that left its cluster but exited before it had
// finished.
func FinishLeaving(dataDir string) error {
	if note, there := ReadLeaving(dataDir); !there || !strings.HasPrefix(note, gone) {
		return nil
	}
	_, err := Forget(dataDir)
	return err
}

// NoteJoin records in DATA/join.error why the last join failed, for the caller that asked the
// running node to join.
func NoteJoin(dataDir string, why error) error {
	path := filepath.Join(dataDir, "join.error")
	if why == nil {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("record the join result: %w", err)
		}
		return nil
	}
	return atomicfile.Write(path, []byte(why.Error()+"\n"), 0o600)
}

// ReadJoinError returns the error of the last join requested of a running node, or "" if it did not
// fail.
func ReadJoinError(dataDir string) string {
	text, err := os.ReadFile(filepath.Join(dataDir, "join.error"))
	if err != nil {
		return ""
	}
	return string(text)
}

// FormerPath returns the path of the file that holds the previous node ID of this machine.
func FormerPath(dataDir string) string { return filepath.Join(dataDir, "former.json") }

type formerNode struct {
	Node string `json:"node"`
}

// WriteFormer records the node ID that this machine is giving up.
func WriteFormer(dataDir, id string) error {
	data, err := json.Marshal(formerNode{Node: id})
	if err != nil {
		return fmt.Errorf("record the former identity: %w", err)
	}
	return atomicfile.Write(FormerPath(dataDir), mesh.Seal(append(data, '\n')), 0o600)
}

// ReadFormer returns the node ID that WriteFormer recorded.
func ReadFormer(dataDir string) (string, error) {
	text, err := os.ReadFile(FormerPath(dataDir))
	if err != nil {
		return "", err
	}
	body, sealed, err := mesh.Unseal(text)
	if err == nil && !sealed {
		err = mesh.ErrSeal
	}
	var f formerNode
	if err == nil {
		err = json.Unmarshal(body, &f)
	}
	return f.Node, err
}

// MarkRemoved records that the node with this ID was removed from its cluster.
func MarkRemoved(dataDir, id string) error {
	return atomicfile.Write(removedFile(dataDir), []byte(id+"\n"), 0o600)
}
