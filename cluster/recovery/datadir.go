package recovery

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/raftlog"
)

// OpenFile reads cluster.json. If it is damaged, it returns a DamageError whose advice
// applies to any file of the node.
func OpenFile(dir string) (*membership.FileStore, error) {
	f, err := membership.ReadFile(dir)
	if bad, is := errors.AsType[*membership.FileError](err); is {
		return nil, raftlog.Damage(bad.Path, "", bad.Err)
	}
	return f, err
}

// Founded reports whether a data directory is part of a cluster, intact or not.
func Founded(dataDir string) (bool, error) {
	for _, name := range []string{"cluster.json", "raft", recoveredDir} {
		if there, err := exists(filepath.Join(dataDir, name)); err != nil || there {
			return there, err
		}
	}
	return false, nil
}

// exists reports whether a file exists.
func exists(path string) (bool, error) {
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
