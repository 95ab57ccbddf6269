package cluster

import (
	"errors"
	"fmt"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/internal/joinproto"
	"github.com/deveronica/cvlab/cluster/recovery"
	"github.com/deveronica/cvlab/fsm/message"
)

// How a proposal can fail without an answer of the state. A refusal is no error: it is an fsm.Result with a code.
var (
	// ErrNotApplied: it is certain that nothing was changed.
	ErrNotApplied = errors.New("the cluster did not accept the change, so nothing was changed; try again")
	// ErrUnknown: the change may have been made. A repeat with the same key finds out and does no harm.
	ErrUnknown = errors.New("the outcome is unknown: the change may have been applied; retry with the same key")
	// ErrNoLeader: no leader was found in time. It is an ErrNotApplied.
	ErrNoLeader = fmt.Errorf("no leader: a majority of the voters must be reachable (see: cvlab cluster): %w", ErrNotApplied)
	// ErrBusy: this node or the leader has too many changes in flight. It is an ErrNotApplied.
	ErrBusy = fmt.Errorf("too many changes are in flight: %w", ErrNotApplied)
	// ErrNotUnderstood: the leader runs a version that does not know this kind of change. Nothing was changed, and trying
	// again does not help.
	ErrNotUnderstood = errors.New("the leader does not support this change; install the same version of cvlab on all machines")
	// ErrRemoved ends Run on a node that was removed from the cluster.
	ErrRemoved = joinproto.ErrRemoved
	// ErrOutdated ends Run on a node whose cluster was recovered without it.
	ErrOutdated = recovery.ErrOutdated
	// ErrMovesOn ends Run on a node whose cluster was recovered elsewhere and has taken it in: open it again, and it goes on there.
	ErrMovesOn = recovery.ErrMovesOn
	// ErrTermEnded is the cause with which the context of a Lead callback is cancelled.
	ErrTermEnded = consensus.ErrTermEnded
	// ErrNoCluster: the directory holds no cluster, and neither founding nor joining was asked for.
	ErrNoCluster = errors.New("this node is not in a cluster yet; create one with: cvlab up, or join one with: cvlab join PEER")
	// ErrNotAdmitted: the peer did not let this node in. The text says why and what to do.
	ErrNotAdmitted = errors.New("join refused")
	// ErrOtherMember: the node has a cluster already, and was told to join another one.
	ErrOtherMember = errors.New("this node is in another cluster")
	// ErrStopped: the member is closing. It is an ErrNotApplied.
	ErrStopped = fmt.Errorf("this node is stopping: %w", ErrNotApplied)
	// ErrNoRoom: too few voters have disk space for new experiments. It is an ErrNotApplied and comes as a *TroubleError.
	ErrNoRoom = fmt.Errorf("too few voters have free disk space: %w", ErrNotApplied)
	// ErrStalled: there is a leader, but nothing is committed. It is an ErrNotApplied and comes as a *TroubleError.
	ErrStalled = fmt.Errorf("the leader cannot commit changes: %w", ErrNotApplied)
)

// TroubleError is an error for people: its sentence names the machines that are the reason. Kind is what it comes to:
// ErrNoRoom, ErrStalled, ErrNoLeader or ErrUnknown.
type TroubleError struct {
	Kind     error
	Sentence message.Message
}

// Error gives the sentence in English.
func (e *TroubleError) Error() string { return e.Sentence.String() }

// Said gives the sentence.
func (e *TroubleError) Said() message.Message { return e.Sentence }

// Unwrap gives the kind.
func (e *TroubleError) Unwrap() error { return e.Kind }
