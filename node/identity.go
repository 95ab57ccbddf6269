package node

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/recovery"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/internal/vault"
)

// openIdentity reads the node's key, and makes one only where nothing counts on an older one. A copied directory is
// refused: two machines that speak as one would vote twice.
func (n *Node) openIdentity() error {
	dir := n.o.DataDir
	if err := recovery.RestoreOldCluster(dir); err != nil {
		return err
	}
	founded, err := recovery.Founded(dir)
	if err != nil {
		return fmt.Errorf("check for an existing cluster: %w", err)
	}
	path := filepath.Join(dir, datadir.KeyFile)
	if founded {
		n.id, err = mesh.LoadIdentity(path)
	} else {
		n.id, _, err = mesh.LoadOrCreateIdentity(path)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return cluster.Damaged(dir, datadir.KeyFile, errors.New("the file is missing"))
	case founded && errors.Is(err, mesh.ErrDamagedKey):
		return cluster.Damaged(dir, datadir.KeyFile, err)
	case err != nil:
		return fmt.Errorf("open the machine's key: %w", err)
	}
	if n.sealed, err = vault.SealKey(n.id); err != nil {
		return err
	}
	marks := mesh.ReadMarks(n.o.Machine)
	n.marks = marks.Digests()
	known, err := mesh.BindMachine(filepath.Join(dir, datadir.MachineFile), marks)
	if errors.Is(err, mesh.ErrCopied) {
		return fmt.Errorf("%w. Two machines must not share an identity: run cvlab machine reset-identity on this one to create a new key and "+
			"forget the cluster, then join again. If this is the same machine with new hardware, run cvlab machine reset-identity --keep", err)
	}
	if err == nil && !known && founded {
		n.o.Logger.Warn("the machine fingerprint was missing or damaged; the node is now bound to this machine", "file", datadir.MachineFile)
	}
	return err
}
