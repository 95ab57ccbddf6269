package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// OldCluster is a cluster that a node has set aside to join another. One of Restore and Drop ends it.
type OldCluster struct {
	dir string
}

const oldClusterDir = "before-join"

// SetAsideCluster takes the node's cluster out of its data directory, as if it had none. The node must not run. Whoever calls it
// has made sure that the cluster is of this one node and holds nothing that anybody would miss.
func SetAsideCluster(dataDir string) (*OldCluster, error) {
	a := &OldCluster{dir: dataDir}
	if err := os.RemoveAll(filepath.Join(dataDir, oldClusterDir)); err != nil {
		return nil, fmt.Errorf("set the old cluster aside: %w", err)
	}
	if err := atomicfile.MkdirAll(filepath.Join(dataDir, oldClusterDir), 0o700); err != nil {
		return nil, fmt.Errorf("set the old cluster aside: %w", err)
	}
	// cluster.json goes first and comes back last: it says that raft/ must be there.
	for _, name := range []string{"cluster.json", "raft"} {
		err := atomicfile.Rename(filepath.Join(dataDir, name), filepath.Join(dataDir, oldClusterDir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, errors.Join(fmt.Errorf("set the old cluster aside: %w", err), a.Restore())
		}
	}
	return a, nil
}

// Restore brings the old cluster back, in the place of whatever came of the join.
func (a *OldCluster) Restore() error {
	for _, name := range []string{"raft", "cluster.json"} {
		from, to := filepath.Join(a.dir, oldClusterDir, name), filepath.Join(a.dir, name)
		if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		err := os.RemoveAll(to)
		if err == nil {
			err = atomicfile.Rename(from, to)
		}
		if err != nil {
			return fmt.Errorf("restore the old cluster: %w; its files are in %s", err, filepath.Join(a.dir, oldClusterDir))
		}
	}
	return a.Drop()
}

// Drop forgets the old cluster.
func (a *OldCluster) Drop() error {
	if err := os.RemoveAll(filepath.Join(a.dir, oldClusterDir)); err != nil {
		return fmt.Errorf("delete the old cluster: %w", err)
	}
	return nil
}

// RestoreOldCluster brings back a cluster that was being set aside when the node was killed. Call it before the node opens.
func RestoreOldCluster(dataDir string) error {
	aside, err := exists(filepath.Join(dataDir, oldClusterDir, "cluster.json"))
	if err != nil || !aside {
		return err
	}
	if joined, err := exists(filepath.Join(dataDir, "cluster.json")); err != nil || joined {
		return err
	}
	return (&OldCluster{dir: dataDir}).Restore()
}
