package recovery

import (
	"errors"
	"fmt"
	"io"

	"github.com/deveronica/cvlab/fsm"
)

// ErrNotFresh refuses to restore a backup over a cluster.
var ErrNotFresh = errors.New("the data directory already belongs to a cluster")

var errNotAsked = errors.New("the machines in a backup are treated as offline")

// PlanRestore reads a backup, which is what View.Write has written, for a data directory that holds no cluster. Carry makes
// the cluster of it, in a new epoch and with this node as its only voter. Other members of the backup stay in the registry and
// join again as new nodes.
func PlanRestore(o RecoverOptions, backup io.Reader) (*Recovery, error) {
	if founded, err := Founded(o.Dir); err != nil || founded {
		return nil, errors.Join(err, fmt.Errorf("%w: %s", ErrNotFresh, o.Dir))
	}
	r := &Recovery{o: o, state: fsm.New()}
	if err := r.state.Restore(backup); err != nil {
		return nil, fmt.Errorf("read the backup: %w", err)
	}
	v := r.state.View()
	id, name, epoch := v.Cluster()
	if id == "" {
		return nil, errors.New("the backup contains no cluster")
	}
	r.Cluster, r.Name, r.Epoch, r.Time, r.Last = id, name, epoch+1, v.Time(), v.Index()
	for n := range v.Nodes() {
		if n.ID != o.Identity.ID() {
			r.Peers = append(r.Peers, PeerState{ID: n.ID, Name: n.Name, Addr: n.Mesh, Err: errNotAsked})
		}
	}
	return r, nil
}
