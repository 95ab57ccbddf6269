package cluster

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/fsm"
)

// Raft treats all servers alike, but no commit and no election waits for a stand-by, a server without a vote. In a large cluster the leader
// therefore speaks to stand-bys less often, and they wait longer for it.
const (
	// largeCluster is from how many servers on the leader does so. Stand-bys become patient with fewer, so that they are in time.
	largeCluster = 2*maxVoters + 1
	patientFrom  = largeCluster - 2
	// A stand-by gets one heartbeat in standbyBeats, and waits as many times longer for it.
	standbyBeats = 8
	// idleBeats is after how many of its heartbeats a stand-by is asked again whether it has the whole log.
	idleBeats = 4
	// entriesPause, for each server of the cluster, lies between two messages with entries to a stand-by. So the leader sends about the same
	// number of them a second however many there are, and each stand-by syncs its disk once for many entries.
	entriesPause = 10 * time.Millisecond
)

// standbys is the leader's and a stand-by's side of that.
type standbys struct{ core }

func (s standbys) isLarge() bool { return len(s.raft.servers()) >= largeCluster }

// standsBy says whether this node is a stand-by of a large cluster.
func (s standbys) standsBy() bool { return s.isLarge() && !s.raft.isVoter() }

// restingConnections is how many connections for forwarding this node keeps at rest. One saves a handshake, but the leader need not carry one
// for each stand-by, whose submissions wait for entriesPause anyway.
func (s standbys) restingConnections() int {
	if s.standsBy() {
		return 0
	}
	return 1
}

// pauseFor says how long the leader lets entries gather for a server: 0 unless it is a stand-by of a large cluster. Programs before
// fsm.VersionOfGroups do not wait longer.
func (s standbys) pauseFor(id raft.ServerID) time.Duration {
	servers := s.raft.servers()
	if len(servers) < largeCluster || s.replica.state.View().Version() < fsm.VersionOfGroups ||
		!slices.ContainsFunc(servers, func(o raft.Server) bool { return o.ID == id && o.Suffrage != raft.Voter }) {
		return 0
	}
	return min(time.Duration(len(servers))*entriesPause, s.tuning.Heartbeat)
}

// adjustPatience keeps this server's timeouts fit for its role, until ctx ends.
func (s standbys) adjustPatience(ctx context.Context) error {
	s.raft.trans.standbys.policy.Store(&s)
	for {
		members := s.replica.state.MembersChanged()
		want := s.tuning.Heartbeat
		var again <-chan time.Time
		if max(len(s.raft.servers()), s.members()) >= patientFrom {
			again = time.After(standbyBeats * s.tuning.Heartbeat / 2) // nothing tells a server that it got or lost its vote
			if !s.raft.isVoter() {
				want *= standbyBeats
			}
		}
		if c := s.raft.ReloadableConfig(); c.HeartbeatTimeout != want {
			c.HeartbeatTimeout, c.ElectionTimeout = want, want
			if err := s.raft.ReloadConfig(c); err != nil {
				s.log.Warn("change how long the leader is waited for", "error", err)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-members:
		case <-again:
		}
	}
}

func (s standbys) members() (n int) {
	for range s.replica.state.View().Nodes() {
		n++
	}
	return n
}

// standbyPacer is the transport's part: it holds messages to stand-bys back.
type standbyPacer struct {
	policy  atomic.Pointer[standbys] // nil until the member runs
	beat    *heartbeatBatch
	stopped chan struct{}
	stop    func()

	mu   sync.Mutex
	last uint64        // index of the newest entry
	grew chan struct{} // closed when there is a newer one
}

func newStandbyPacer(times Tuning) *standbyPacer {
	s := &standbyPacer{beat: &heartbeatBatch{every: standbyBeats * times.Heartbeat / 3}, stopped: make(chan struct{}), grew: make(chan struct{})}
	s.stop = sync.OnceFunc(func() { close(s.stopped) })
	return s
}

func (s *standbyPacer) pauseFor(id raft.ServerID) time.Duration {
	if policy := s.policy.Load(); policy != nil {
		return policy.pauseFor(id)
	}
	return 0
}

func (s *standbyPacer) isLarge() bool {
	policy := s.policy.Load()
	return policy != nil && policy.isLarge()
}

func (s *standbyPacer) grown(last uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.grew)
	s.last, s.grew = last, make(chan struct{})
}

// waitForEntry holds back a message that says nothing new, for idleBeats at most. It says whether an entry after this one has come.
func (s *standbyPacer) waitForEntry(after uint64) bool {
	s.mu.Lock()
	last, grew := s.last, s.grew
	s.mu.Unlock()
	for i := 0; i < idleBeats && last <= after; i++ {
		select {
		case <-grew:
			return true
		case <-s.stopped:
			return false
		case <-s.beat.coming():
		}
	}
	return last > after
}

func (s *standbyPacer) waitForBeat() {
	select {
	case <-s.beat.coming():
	case <-s.stopped:
	}
}

func (s *standbyPacer) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-s.stopped:
	}
}
