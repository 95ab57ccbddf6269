package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// voteCount follows the answers to this server's vote requests. Raft itself only counts the granted votes, and after a lost election it waits for a timer.
type voteCount struct {
	// lost holds the latest election that can no longer be won.
	lost chan lostElection

	mu      sync.Mutex
	now     lostElection
	against int // voters that have refused, or could not be asked
}

// lostElection names a voter that has refused its vote in a term, usually because its log is longer.
type lostElection struct {
	term    uint64
	refuser raft.Server
}

func newVoteCount() *voteCount { return &voteCount{lost: make(chan lostElection, 1)} }

// denied counts a vote that this server does not get in a term. refuser is nil if the voter could not be asked.
func (c *voteCount) denied(term uint64, voters int, refuser *raft.Server) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if term < c.now.term {
		return
	}
	if term > c.now.term {
		c.now, c.against = lostElection{term: term}, 0
	}
	if c.against++; refuser != nil {
		c.now.refuser = *refuser
	}
	if voters-c.against <= voters/2 && c.now.refuser.ID != "" {
		select {
		case <-c.lost:
		default:
		}
		c.lost <- c.now
	}
}

// RequestPreVote implements raft.WithPreVote.
func (t *transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, m *raft.RequestPreVoteRequest, answer *raft.RequestPreVoteResponse) error {
	return onLiveConnection(func() error { return t.NetworkTransport.RequestPreVote(id, to, m, answer) })
}

// RequestVote implements raft.Transport. Only an election without a pre-vote is followed: the others begin when a majority has agreed.
func (t *transport) RequestVote(id raft.ServerID, to raft.ServerAddress, m *raft.RequestVoteRequest, answer *raft.RequestVoteResponse) error {
	err := onLiveConnection(func() error { return t.NetworkTransport.RequestVote(id, to, m, answer) })
	if server := t.server.Load(); server != nil && m.LeadershipTransfer && (err != nil || !answer.Granted) {
		var refuser *raft.Server
		if err == nil {
			refuser = &raft.Server{ID: id, Address: to}
		}
		t.votes.denied(m.Term, len(voters(server.GetConfiguration().Configuration().Servers)), refuser)
	}
	return err
}

// passOnLostElections asks a voter that has refused this server its vote to stand at once. Under load the logs differ by a few entries when
// a leader dies, so the first successor often loses. Each such step leads to a longer log, and only one voter stands at a time.
func (d *failureDetector) passOnLostElections(ctx context.Context) error {
	var last time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case e := <-d.raft.trans.votes.lost:
			// Two that have split the votes would else ask each other for ever.
			if time.Since(last) < d.tuning.Heartbeat || d.raft.State() != raft.Candidate || d.raft.CurrentTerm() != e.term {
				continue
			}
			last = time.Now()
			err := d.raft.trans.askToStand(d.id, e.refuser)
			d.log.Info("the election is lost; a voter that refused was asked to stand", "voter", e.refuser.ID, "error", err)
		}
	}
}
