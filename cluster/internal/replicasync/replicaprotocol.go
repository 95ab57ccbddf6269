package replicasync

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/fsm"
)

// Protocol lets members compare their replicas and fetch each other's state. Binaries before state
// version 17 serve it only while they lead, and otherwise close the connection.
const Protocol = "replica"

const (
	// digestLimit is the timeout for a digest request, which takes seconds for years of
	// experiments.
	digestLimit = 30 * time.Second
	// replicaLimit is the timeout for transferring a state.
	replicaLimit = 5 * time.Minute
	// replicaSilence is how long a peer may pause during that transfer.
	replicaSilence = 10 * time.Second
	// markWait is how long a request waits for the serving replica to reach the mark.
	markWait = 3 * time.Second
	// maxFrame bounds the size of a request or a response.
	maxFrame = fsm.MaxEntry + 4096
)

// replicaRequest requests the digest at the mark At or, if State is set, a snapshot of the state at
// that mark.
type replicaRequest struct {
	At    uint64 `json:"at,omitempty"`
	State bool   `json:"state,omitempty"`
	// From requests the leader's current state, no older than this index. Only binaries before
	// state version 17 send it.
	From uint64 `json:"from,omitempty"`
}

type replicaResponse struct {
	// Digest is empty if the replica has no mark at that index, for example after a restart.
	Digest string `json:"digest"`
}

// Serve serves one request from another member.
func (s *Syncer) Serve(ctx context.Context, conn net.Conn) {
	if err := s.respond(ctx, conn); err != nil {
		s.Log.Debug("serve a request for the replica", "error", err)
	}
}

func (s *Syncer) respond(ctx context.Context, conn net.Conn) error {
	var q replicaRequest
	if err := errors.Join(conn.SetDeadline(time.Now().Add(replicaLimit)), mesh.ReadFrame(conn, maxFrame, &q)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, markWait)
	defer cancel()
	if err := s.Replica.WaitIndex(ctx, max(q.At, q.From)); err != nil {
		return err
	}
	switch m := s.Replica.MarkAt(q.At); {
	case q.At == 0 && (!s.Leader.IsLeader() || s.Replica.Suspect.Load()):
		return errors.New("this node is not a leader with a trusted state")
	case q.At == 0:
		return s.Replica.State.View().Write(conn)
	case m == nil && q.State:
		return fmt.Errorf("no mark at index %d", q.At)
	case m == nil:
		return mesh.WriteFrame(conn, replicaResponse{})
	case q.State:
		return m.View.Write(conn)
	default:
		return mesh.WriteFrame(conn, replicaResponse{Digest: m.Digest()})
	}
}

// request sends q to a member and lets read consume the response.
func (s *Syncer) request(ctx context.Context, id string, q replicaRequest, limit time.Duration, read func(net.Conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	conn, err := s.Dial(ctx, id, Protocol)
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
func (s *Syncer) requestDigest(ctx context.Context, id string, index uint64) (string, error) {
	var r replicaResponse
	err := s.request(ctx, id, replicaRequest{At: index}, digestLimit, func(conn net.Conn) error {
		return mesh.ReadFrame(conn, maxFrame, &r)
	})
	return r.Digest, err
}

// requestState returns a member's state at a mark, which must have the given digest.
func (s *Syncer) requestState(ctx context.Context, id string, index uint64, digest string) (state *fsm.State, err error) {
	err = s.request(ctx, id, replicaRequest{At: index, State: true}, replicaLimit, func(conn net.Conn) error {
		state, err = consensus.ReadState(steadyReader{conn}, index, digest)
		return err
	})
	return state, err
}

// steadyReader fails when no data arrives on a connection for replicaSilence.
type steadyReader struct{ conn net.Conn }

func (r steadyReader) Read(b []byte) (int, error) {
	if err := r.conn.SetReadDeadline(time.Now().Add(replicaSilence)); err != nil {
		return 0, err
	}
	return r.conn.Read(b)
}
