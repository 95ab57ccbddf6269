package cluster

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/fsm"
)

// protocolReplica lets members compare their replicas with the leader's, and fetch it.
const protocolReplica = "replica"

// replicaRequest asks for the digest of the state after the entry At, or for the whole state, which must not be older than From.
type replicaRequest struct {
	At   uint64 `json:"at,omitempty"`
	From uint64 `json:"from,omitempty"`
}

type replicaAnswer struct {
	// Digest is empty when this leader does not know it: it has started since.
	Digest string `json:"digest"`
}

// raised is the state right after its version was raised, the one moment at which all replicas are compared.
type raised struct {
	index  uint64
	view   fsm.View      // until the digest is made; it keeps memory
	digest string        // set before done is closed
	done   chan struct{} // closed when digest is there
}

// replicaSync compares this node's replica with the leader's, and replaces one that differs.
type replicaSync struct {
	core
	leader    *leadership
	proposals *proposals
	guard     *diskGuard
	location  *location
}

// compareReplicas compares this replica with the leader's at each raise of the state version. One that differs, because an earlier
// program had made something else of the same log, takes the leader's.
func (s *replicaSync) compareReplicas(ctx context.Context) error {
	if _, err := os.Stat(s.differsFile()); err == nil {
		s.takeReplica(ctx) // the last life of this node did not get that far
	}
	var seen uint64
	for {
		if r := s.replica.lastRaise(); r != nil && r.index > seen {
			seen = r.index
			sum := r.view.Digest()
			r.digest, r.view = hex.EncodeToString(sum[:]), fsm.View{}
			close(r.done)
			s.compareAt(ctx, r)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-s.replica.wasRaised:
		}
	}
}

// compareAt asks the leader until it has answered.
func (s *replicaSync) compareAt(ctx context.Context, r *raised) {
	for ctx.Err() == nil && !s.leader.IsLeader() {
		theirs, err := s.leadersDigest(ctx, r.index)
		switch {
		case err != nil:
			s.log.Debug("the leader's replica was not compared yet; trying again", "error", err)
			pauseFor(ctx, time.Second)
			continue
		case theirs != "" && theirs != r.digest:
			s.log.Error("this node's replica differs from the leader's, made of the same log by another program; taking the leader's", "index", r.index, "own", r.digest, "leader", theirs)
			s.takeReplica(ctx)
		case theirs != "":
			s.log.Info("this node's replica is the same as the leader's", "index", r.index, "digest", theirs)
		}
		return
	}
}

func pauseFor(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

func (s *replicaSync) leadersDigest(ctx context.Context, at uint64) (string, error) {
	conn, err := s.dialReplica(ctx, replicaRequest{At: at})
	if err != nil {
		return "", err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	var a replicaAnswer
	if err := mesh.ReadFrame(conn, maxForward, &a); err != nil {
		return "", fmt.Errorf("ask the leader for its digest: %w", err)
	}
	return a.Digest, nil
}

// replicaLimit bounds one exchange: a digest of years of work takes seconds, and so does sending it.
const replicaLimit = 2 * time.Minute

func (s *replicaSync) dialReplica(ctx context.Context, r replicaRequest) (net.Conn, error) {
	leader, known := s.leader.Leader()
	if !known || leader == s.id {
		return nil, ErrNoLeader
	}
	conn, err := s.location.DialPeer(ctx, leader, protocolReplica)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(conn.SetDeadline(time.Now().Add(replicaLimit)), mesh.WriteFrame(conn, r)); err != nil {
		conn.Close()
		return nil, fmt.Errorf("ask the leader for its replica: %w", err)
	}
	return conn, nil
}

// serveReplica answers one question of another member.
func (s *replicaSync) serveReplica(ctx context.Context, conn net.Conn) {
	var q replicaRequest
	err := errors.Join(conn.SetDeadline(time.Now().Add(replicaLimit)), mesh.ReadFrame(conn, maxForward, &q))
	if err != nil || !s.leader.IsLeader() {
		return
	}
	if q.At == 0 {
		if s.proposals.WaitIndex(ctx, q.From) == nil {
			_ = s.replica.state.View().Write(conn) // one that is cut off is not taken for a whole one
		}
		return
	}
	var a replicaAnswer
	if r := s.replica.lastRaise(); r != nil && r.index == q.At {
		select {
		case <-r.done:
			a.Digest = r.digest
		case <-ctx.Done():
			return
		}
	}
	if err := mesh.WriteFrame(conn, a); err != nil {
		s.log.Debug("answer a comparison of replicas", "error", err)
	}
}

// differsFile marks a replica that is to be replaced: what lies on the disk would make the same differences again.
func (s *replicaSync) differsFile() string { return filepath.Join(s.guard.raftDir(), "differs") }

// takeReplica replaces this node's state by the leader's and keeps it on the disk. It tries until it has.
func (s *replicaSync) takeReplica(ctx context.Context) {
	if err := os.WriteFile(s.differsFile(), nil, 0o600); err != nil {
		s.log.Warn("a mark was not written", "file", s.differsFile(), "error", err)
	}
	for ctx.Err() == nil {
		if s.leader.IsLeader() {
			break // what it has is what all others compare with
		}
		err := s.replica.replace(func(from uint64) ([]byte, error) { return s.fetchReplica(ctx, from) })
		if err == nil {
			break
		}
		s.log.Warn("the leader's replica was not taken yet; trying again", "error", err)
		pauseFor(ctx, time.Second)
	}
	for ctx.Err() == nil {
		// A snapshot may be made only of what raft has handed over too, or it would be applied twice.
		if s.raft.AppliedIndex() >= s.replica.replacedUpTo() {
			err := s.raft.await(ctx, s.raft.Snapshot())
			if err == nil || errors.Is(err, raft.ErrNothingNewToSnapshot) {
				break
			}
			s.log.Warn("the replaced replica was not written yet; trying again", "error", err)
		}
		pauseFor(ctx, 100*time.Millisecond)
	}
	if ctx.Err() != nil {
		return
	}
	if err := os.Remove(s.differsFile()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("a mark was not removed", "file", s.differsFile(), "error", err)
	}
	s.log.Info("this node has the leader's replica now", "index", s.replica.state.Index())
}

// replicaSilence is how long the leader may send nothing of its replica. This node applies nothing meanwhile, and may be needed as the
// next leader when that one is gone.
const replicaSilence = 3 * time.Second

func (s *replicaSync) fetchReplica(ctx context.Context, from uint64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, replicaLimit)
	defer cancel()
	conn, err := s.dialReplica(ctx, replicaRequest{From: from})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	return readReplica(conn)
}

// readReplica reads to the end of a connection that never falls silent for long.
func readReplica(conn net.Conn) ([]byte, error) {
	var b bytes.Buffer
	for {
		err := conn.SetDeadline(time.Now().Add(replicaSilence))
		if err == nil {
			_, err = io.CopyN(&b, conn, 64<<10)
		}
		if errors.Is(err, io.EOF) {
			return b.Bytes(), nil // one that was cut off has no checksum at its end
		}
		if err != nil {
			return nil, fmt.Errorf("fetch the leader's replica: %w", err)
		}
	}
}
