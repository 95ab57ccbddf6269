package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/recovery"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/internal/httpserver"
	"github.com/deveronica/cvlab/ui/api"
)

// Rejoin ends Run of a node that was told to join another cluster: start it anew with Join, JoinToken and Replace.
type Rejoin struct {
	Peer, Token string
}

// Error says what the node ends for.
func (r *Rejoin) Error() string {
	return "the node is leaving its single-node cluster to join " + r.Peer
}

// ErrNotEmpty refuses to leave a cluster that somebody would miss.
var ErrNotEmpty = errors.New("this node cannot join another cluster")

// JoinOther makes a node that is alone and has no experiments end with a Rejoin. It returns once that is decided. Without a token the peer is
// another member of this node's cluster, which has moved.
func (n *Node) JoinOther(ctx context.Context, peer, token string) error {
	if token == "" {
		peer, err := api.PeerAddress(peer)
		if err == nil {
			err = n.member.Meet(ctx, httpserver.FindMesh(ctx, peer))
		}
		return err
	}
	if _, err := mesh.ParseJoinToken(token); err != nil {
		return fmt.Errorf("%w: join token: %w", ErrNotEmpty, err)
	}
	peer, err := api.PeerAddress(peer)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotEmpty, err)
	}
	v := n.member.State().View()
	members := 0
	for range v.Nodes() {
		members++
	}
	for range v.Experiments() {
		return fmt.Errorf("%w: its current cluster has experiments, which would be lost; use another data directory, or leave first", ErrNotEmpty)
	}
	if members > 1 {
		return fmt.Errorf("%w: its current cluster has %d members; leave it first", ErrNotEmpty, members)
	}
	// Whoever asks looks for the note next, and must not find that of an earlier try.
	if err := datadir.NoteJoin(n.o.DataDir, nil); err != nil {
		return err
	}
	select {
	case n.rejoin <- &Rejoin{Peer: peer, Token: token}:
		return nil
	default:
		return fmt.Errorf("%w: a join is already in progress", ErrNotEmpty)
	}
}

// awaitRejoin ends the node when it is told to join another cluster, or has left its own.
func (n *Node) awaitRejoin(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case r := <-n.rejoin:
		return r
	case <-n.left:
		return cluster.ErrRemoved
	}
}

// replaceCluster joins in the place of the cluster that the node has; when that fails, the old one is back.
func (n *Node) replaceCluster(ctx context.Context, o cluster.Options) (*cluster.Member, error) {
	old, err := recovery.SetAsideCluster(n.o.DataDir)
	if err != nil {
		return nil, err
	}
	member, err := cluster.Open(ctx, o)
	if err != nil {
		return nil, errors.Join(err, old.Restore(), datadir.NoteJoin(n.o.DataDir, err))
	}
	if err := old.Drop(); err != nil {
		n.o.Logger.WarnContext(ctx, "could not remove the old cluster's files", "error", err)
	}
	return member, datadir.NoteJoin(n.o.DataDir, nil)
}
