package repair

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/recovery"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/node/datadir"
)

// RestoreOptions say where a backup becomes a cluster.
type RestoreOptions struct {
	DataDir string
	// Name is what the node is called; default: the host name.
	Name   string
	Logger *slog.Logger
}

// Restore makes the cluster of a backup in a data directory that holds none. The node that is then started there is its only
// voter.
func Restore(o RestoreOptions, backup io.Reader) (_ *recovery.Recovery, err error) {
	if o.Name = cmp.Or(o.Name, datadir.ReadName(o.DataDir)); o.Name == "" {
		if o.Name, err = os.Hostname(); err != nil {
			return nil, fmt.Errorf("get the host name: %w; set a name with --name", err)
		}
	}
	if err := atomicfile.MkdirAll(o.DataDir, 0o700); err != nil {
		return nil, fmt.Errorf("create the data directory: %w", err)
	}
	lockFile, err := datadir.Lock(o.DataDir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, lockFile.Close()) }()
	if founded, err := recovery.Founded(o.DataDir); err != nil || founded {
		return nil, errors.Join(err, fmt.Errorf("%w: %s", recovery.ErrNotFresh, o.DataDir))
	}
	id, _, err := mesh.LoadOrCreateIdentity(filepath.Join(o.DataDir, datadir.KeyFile))
	if err != nil {
		return nil, err
	}
	r, err := recovery.PlanRestore(recovery.RecoverOptions{Dir: o.DataDir, Identity: id, Name: o.Name, Logger: o.Logger}, backup)
	if err != nil {
		return nil, err
	}
	_, err = r.Carry(time.Now())
	return r, err
}
