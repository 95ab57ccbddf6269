package cluster

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/cluster/recovery"
)

// advised adds information about the other members to a DamageError.
func advised(err error, f membership.ClusterFile, self string) error {
	d, ok := errors.AsType[*raftlog.DamageError](err)
	if !ok || f.Phase == "" {
		return err
	}
	others := membership.Without(f.Peers, self)
	d.Members = len(others)
	if len(others) > 0 {
		d.Peer = others[0].Mesh
	}
	return err
}

// checkOwner returns an error unless cluster.json and the key belong together. A key with a flipped
// bit is another node's key, and a raft directory without cluster.json must not become part of a
// new cluster.
func checkOwner(dataDir string, file *membership.FileStore, self string) error {
	f := file.Get()
	if f.Phase == "" {
		if have, err := raftlog.Exists(consensus.Dir(dataDir)); err != nil || have {
			return errors.Join(err, raftlog.Damage(file.Path, "", errors.New("it is missing, but a log exists")))
		}
		return nil
	}
	if f.Node != "" && f.Node != self {
		return advised(raftlog.Damage(filepath.Join(dataDir, "identity.key"), "",
			fmt.Errorf("it holds the key of machine %s, but %s belongs to machine %s", self, file.Path, f.Node)), f, f.Node)
	}
	return nil
}

// Owner returns the node that a data directory belongs to according to its cluster.json, or "" if
// that is unknown.
func Owner(dataDir string) string {
	f, err := recovery.OpenFile(dataDir)
	if err != nil {
		return ""
	}
	return f.Get().Node
}

// Damaged returns a DamageError for a file in a data directory, with advice based on what is known
// about the cluster.
func Damaged(dataDir, file string, err error) error {
	d := raftlog.Damage(filepath.Join(dataDir, file), "", err)
	f, ferr := recovery.OpenFile(dataDir)
	if ferr != nil {
		return d
	}
	return advised(d, f.Get(), f.Get().Node)
}
