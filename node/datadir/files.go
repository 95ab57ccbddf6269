// Package datadir manages a node's data directory: its lock, the file system that it is on, its
// permissions, and the small files through which the node and local commands communicate.
package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
)

// Running is what a node tells the programs of its own machine: where it is, in DATA/node.json.
type Running struct {
	PID  int    `json:"pid"`
	Node string `json:"node"` // ID
	Name string `json:"name"`
	HTTP string `json:"http"` // URL, on loopback
	Mesh string `json:"mesh"` // host:port that others join
	// SimulatedGPUs is the number of GPUs that the node simulates.
	SimulatedGPUs int `json:"simulated_gpus,omitempty"`
}

// ReadRunning reads DATA/node.json; it is left behind when a node was killed.
func ReadRunning(dataDir string) (Running, error) {
	var r Running
	data, err := os.ReadFile(filepath.Join(dataDir, "node.json"))
	if err != nil {
		return r, fmt.Errorf("read the machine's address file: %w", err)
	}
	if err := json.Unmarshal(data, &r); err != nil {
		return r, fmt.Errorf("read the machine's address file: %w", err)
	}
	return r, nil
}

// ReadToken reads the token that the node of this data directory accepts from programs on its own machine.
func ReadToken(dataDir string) (string, error) {
	data, err := os.ReadFile(filepath.Join(dataDir, "token"))
	if err != nil {
		return "", fmt.Errorf("read the machine's token: %w", err)
	}
	return strings.TrimSpace(string(data)), nil
}

// Lock takes the data directory for this process, so that two nodes never share one.
func Lock(dataDir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dataDir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock the data directory: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		if r, rerr := ReadRunning(dataDir); rerr == nil {
			return nil, fmt.Errorf("lock %s: in use by another cvlab (process %d, %s); stop it first, or choose another directory with --data", dataDir, r.PID, r.HTTP)
		}
		return nil, fmt.Errorf("lock %s: in use by another cvlab: %w", dataDir, err)
	}
	return f, nil
}

func marshalRunning(r Running) ([]byte, error) {
	data, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("write the machine's address file: %w", err)
	}
	return append(data, '\n'), nil
}

// Locked says whether a node runs on the data directory.
func Locked(dataDir string) bool {
	if _, err := os.Stat(filepath.Join(dataDir, "lock")); err != nil {
		return false
	}
	f, err := Lock(dataDir)
	if err != nil {
		return true
	}
	f.Close()
	return false
}

// Admitted says whether the node of a data directory is a member of a cluster already, so that it needs no join token.
func Admitted(dataDir string) bool {
	return fsutil.Exists(filepath.Join(dataDir, "cluster.json"))
}

// Nearest gives the directory itself, or the one it would be made in.
func Nearest(dir string) string {
	for {
		if _, err := os.Stat(dir); err == nil || dir == filepath.Dir(dir) {
			return dir
		}
		dir = filepath.Dir(dir)
	}
}

// Names of the files that make a node who it is.
const (
	KeyFile     = "identity.key"
	MachineFile = "machine.json"
)

// WriteRunning writes DATA/node.json.
func WriteRunning(dataDir string, r Running) error {
	data, err := marshalRunning(r)
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(dataDir, "node.json"), data, 0o644)
}

// RemoveRunning removes DATA/node.json if this process wrote it.
func RemoveRunning(dataDir string) error {
	if r, err := ReadRunning(dataDir); err != nil || r.PID != os.Getpid() {
		return nil // not ours any more
	}
	if err := os.Remove(filepath.Join(dataDir, "node.json")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
