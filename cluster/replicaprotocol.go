package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/fsm"
)

// protocolReplica lets members compare their replicas and fetch each other's. Programs before state
// version 12 serve it only while they lead, and close the connection otherwise.
const protocolReplica = "replica"

const (
	// digestLimit bounds a request for a digest, which takes seconds for years of experiments.
	digestLimit = 30 * time.Second
	// replicaLimit bounds the transfer of a state.
	replicaLimit = 5 * time.Minute
	// replicaSilence is how long a peer may pause during that transfer.
	replicaSilence = 10 * time.Second
	// markWait is how long a request waits for the serving replica to reach the mark.
	markWait = 3 * time.Second
)

// replicaRequest requests the digest at the mark At, or with State the state there as a snapshot.
type replicaRequest struct {
	At    uint64 `json:"at,omitempty"`
	State bool   `json:"state,omitempty"`
	// From requests the leader's current state, no older than this index. Only programs before state
	// version 12 send it.
	From uint64 `json:"from,omitempty"`
}

type replicaResponse struct {
	// Digest is empty if the replica has no mark at that index, for example after a restart.
	Digest string `json:"digest"`
}

// serveReplica serves one request of another member.
func (s *replicaSync) serveReplica(ctx context.Context, conn net.Conn) {
	if err := s.respond(ctx, conn); err != nil {
		s.log.Debug("serve a request for the replica", "error", err)
	}
}

func (s *replicaSync) respond(ctx context.Context, conn net.Conn) error {
	var q replicaRequest
	if err := errors.Join(conn.SetDeadline(time.Now().Add(replicaLimit)), mesh.ReadFrame(conn, maxForward, &q)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, markWait)
	defer cancel()
	if err := s.proposals.WaitIndex(ctx, max(q.At, q.From)); err != nil {
		return err
	}
	switch m := s.replica.markAt(q.At); {
	case q.At == 0 && (!s.leader.IsLeader() || s.replica.suspect.Load()):
		return errors.New("this node is not a leader with a trusted state")
	case q.At == 0:
		return s.replica.state.View().Write(conn)
	case m == nil && q.State:
		return fmt.Errorf("no mark at index %d", q.At)
	case m == nil:
		return mesh.WriteFrame(conn, replicaResponse{})
	case q.State:
		return m.view.Write(conn)
	default:
		return mesh.WriteFrame(conn, replicaResponse{Digest: m.digest()})
	}
}

// request sends q to a member and lets read consume the response.
func (s *replicaSync) request(ctx context.Context, id string, q replicaRequest, limit time.Duration, read func(net.Conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	conn, err := s.location.DialPeer(ctx, id, protocolReplica)
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	if err := mesh.WriteFrame(conn, q); err != nil {
		return err
	}
	return read(conn)
}

// requestDigest returns a member's digest at a mark, or "" if it has no mark there.
func (s *replicaSync) requestDigest(ctx context.Context, id string, index uint64) (string, error) {
	var r replicaResponse
	err := s.request(ctx, id, replicaRequest{At: index}, digestLimit, func(conn net.Conn) error {
		return mesh.ReadFrame(conn, maxForward, &r)
	})
	return r.Digest, err
}

// requestState returns a member's state at a mark, which must have the given digest.
func (s *replicaSync) requestState(ctx context.Context, id string, index uint64, digest string) (state *fsm.State, err error) {
	err = s.request(ctx, id, replicaRequest{At: index, State: true}, replicaLimit, func(conn net.Conn) error {
		state, err = readState(steadyReader{conn}, index, digest)
		return err
	})
	return state, err
}

// readState reads a snapshot and verifies its index and digest.
func readState(r io.Reader, index uint64, digest string) (*fsm.State, error) {
	state := fsm.New()
	if err := state.RestoreWith(r, onAllCores); err != nil {
		return nil, err
	}
	if got := digestOf(state.View()); state.Index() != index || got != digest {
		return nil, fmt.Errorf("received digest %s at index %d, want %s at %d", got, state.Index(), digest, index)
	}
	return state, nil
}

// steadyReader fails when a connection is silent for replicaSilence.
type steadyReader struct{ conn net.Conn }

func (r steadyReader) Read(b []byte) (int, error) {
	if err := r.conn.SetReadDeadline(time.Now().Add(replicaSilence)); err != nil {
		return 0, err
	}
	return r.conn.Read(b)
}
