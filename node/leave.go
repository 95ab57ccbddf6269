package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/repair"
)

var (
	// ErrLeft ends Run of a node that has left its cluster; its data directory has forgotten that cluster.
	ErrLeft = errors.New("this node has left its cluster")
	// ErrStays refuses to leave; the text says why.
	ErrStays = errors.New("this node cannot leave its cluster")
)

// Leave gets the node out of its cluster: nothing new is given to it, others take over its part in the decisions, and it
// is removed. Then Run ends with ErrLeft. It may be repeated until it succeeds. The errors are ErrStays and those of the
// cluster: cluster.ErrVoteNeeded means that nobody can take over yet.
func (n *Node) Leave(ctx context.Context, by string) error {
	if err := n.mayLeave(); err != nil {
		return err
	}
	if self := n.member.State().View().Node(n.member.ID()); self != nil && !self.Draining {
		if err := n.propose(ctx, by, &fsm.Drain{Node: self.ID, On: true}); err != nil {
			return err
		}
	}
	open := 0
	for range n.member.State().View().Open(n.member.ID()) {
		open++
	}
	if open > 0 {
		return fmt.Errorf("%w: %d experiments are still running on it; wait for them to finish, or requeue them with: cvlab machine leave --now", ErrStays, open)
	}
	if err := datadir.NoteLeaving(n.o.DataDir, n.member.ClusterID()); err != nil {
		return err
	}
	err := n.propose(ctx, by, &fsm.Remove{Node: n.member.ID()})
	switch {
	case errors.Is(err, cluster.ErrUnknown): // it may be out: whoever tells it so then finds the note
		return err
	case err != nil:
		return errors.Join(err, datadir.DropLeaving(n.o.DataDir))
	}
	chans.Notify(n.left) // another request may have been first
	return nil
}

func (n *Node) mayLeave() error {
	v := n.member.State().View()
	members, experiments := 0, 0
	for range v.Nodes() {
		members++
	}
	for range v.Experiments() {
		experiments++
	}
	if members < 2 {
		return fmt.Errorf("%w: it is the only machine, and the queue with its %d experiments would be lost; "+
			"to discard the cluster anyway, stop the node and delete %s", ErrStays, experiments, n.o.DataDir)
	}
	return nil
}

func (n *Node) propose(ctx context.Context, by string, c fsm.Command) error {
	r, err := n.member.Propose(ctx, fsm.Entry{By: by, Command: c})
	if err != nil {
		return fmt.Errorf("leave the cluster: %w", err)
	}
	if r.Refused() {
		return fmt.Errorf("%w: %s", ErrStays, r.Message)
	}
	return nil
}

// revokeLimit bounds how long a removed node waits for its experiments to die; the lease ends them otherwise.
const revokeLimit = 30 * time.Second

// removed does what a node owes that is no member any more: what runs here is ended, since the cluster has given it up,
// and the directory is left so that a later start says or does the right thing. Nothing else of the node runs then.
func (n *Node) removed(why error) error {
	revokeAll(n.runner, n.o)
	if _, leaving := datadir.ReadLeaving(n.o.DataDir); !leaving {
		if err := datadir.MarkRemoved(n.o.DataDir, n.id.ID()); err != nil {
			n.o.Logger.Warn("could not record that this node was removed", "error", err)
		}
		return why
	}
	kept, err := datadir.Forget(n.o.DataDir)
	if err != nil {
		return err
	}
	n.o.Logger.Info("this node has left its cluster", "data", n.o.DataDir, "kept", kept)
	return ErrLeft
}

// revokeAll ends every experiment of this data directory and waits for that.
func revokeAll(r *executor.Runner, o Options) {
	running := r.Running()
	if len(running) == 0 {
		return
	}
	o.Logger.Warn("this machine was removed from its cluster; stopping its attempts", "attempts", strings.Join(running, " "))
	ctx, cancel := context.WithTimeout(context.Background(), revokeLimit)
	defer cancel()
	if err := repair.EndRunning(ctx, r, "its machine was removed from the cluster"); err != nil {
		o.Logger.Error("could not stop all attempts on this machine", "error", err)
		return
	}
	o.Logger.Info("stopped all attempts on this machine", "attempts", len(running))
}

// refuseRemoved keeps a node that was removed from coming near its old cluster again.
func (n *Node) refuseRemoved(id *mesh.Identity) error {
	if !datadir.WasRemoved(n.o.DataDir, id.ID()) {
		return nil
	}
	revokeAll(n.runner, n.o)
	return cluster.ErrRemoved
}
