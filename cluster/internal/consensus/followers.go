package consensus

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// followers tracks what a leader knows about the other servers from raft's messages to them. Gossip
// cannot replace it: a machine whose firewall blocks incoming connections can still send and
// receive replies, so it seems alive but never accepts an entry.
type followers struct {
	// silence is how long a follower may fail to respond. standstill is how long it may respond
	// without confirming an entry.
	silence, standstill time.Duration

	mu  sync.Mutex
	all map[string]*follower
}

// follower is the state of one server in the term of the latest message sent to it.
type follower struct {
	term     uint64
	since    time.Time // first message, or first response after a silence
	answered time.Time // last response, heartbeats included; zero if none
	agreed   time.Time // last confirmation that its log matches
	match    uint64    // newest entry that it is known to have
	took     bool      // it has an entry of this term
	failed   bool      // the last message got no response
}

// newFollowers sets the timeouts. silence allows one RPC timeout for a lost connection, and
// standstill allows another on top of raft's longest backoff after failures, which is 10 s.
func newFollowers(t Timing) *followers {
	return &followers{silence: t.RPC + time.Second, standstill: max(12*time.Second+t.RPC, 3*t.Commit), all: map[string]*follower{}}
}

// Contact is a follower's status at one point in time.
type Contact struct {
	Reached bool // it responds
	Follows bool // it also accepts entries, so may vote and work
	Took    bool // it has an entry from this leader
	Failed  bool // the last message got no response
	Late    bool // it has had enough time to respond
	Match   uint64
}

// sending records that raft is sending a message to a server, and returns the function to call when
// the RPC completes.
func (f *followers) sending(id raft.ServerID, m *raft.AppendEntriesRequest, now time.Time) (ended func(*raft.AppendEntriesResponse, error, time.Time)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	one := f.all[string(id)]
	if one == nil || one.term != m.Term {
		one = &follower{term: m.Term, since: now}
		f.all[string(id)] = one
	}
	return func(answer *raft.AppendEntriesResponse, err error, now time.Time) {
		f.mu.Lock()
		defer f.mu.Unlock()
		one.failed = err != nil
		if one.failed {
			return
		}
		if now.Sub(one.answered) > f.silence && !one.answered.IsZero() {
			one.since = now
		}
		one.answered = now
		if answer.Success && !isHeartbeat(m) {
			one.confirm(m, now)
		}
	}
}

// confirm records that the follower's log matches the leader's up to the end of m.
func (f *follower) confirm(m *raft.AppendEntriesRequest, now time.Time) {
	has := m.PrevLogEntry
	term := m.PrevLogTerm
	if n := len(m.Entries); n > 0 {
		has = m.Entries[n-1].Index
		term = m.Entries[n-1].Term
	}
	f.agreed = now
	f.match = max(f.match, has)
	f.took = f.took || term == f.term
}

// look returns a server's status in the leader's term. had indicates that the server has entries
// from earlier leaders. It is then assumed to follow until it has had time to respond to this
// leader, so that an election takes no machine out of service.
func (f *followers) look(id string, term uint64, had bool, now time.Time) Contact {
	f.mu.Lock()
	defer f.mu.Unlock()
	one := f.all[id]
	if one == nil || one.term != term {
		return Contact{Reached: had, Follows: had}
	}
	c := Contact{Took: one.took, Failed: one.failed, Late: now.Sub(one.since) > f.silence, Match: one.match}
	if one.answered.IsZero() {
		c.Reached = had && !c.Late
	} else {
		c.Reached = now.Sub(one.answered) <= f.silence
	}
	moved := one.since
	if one.agreed.After(moved) {
		moved = one.agreed
	}
	c.Follows = c.Reached && (had || c.Took) && now.Sub(moved) <= f.standstill
	return c
}

// caughtUp is the number of entries by which a node may lag and still become a voter.
const caughtUp = 500

// Counts reports whether a server counts as alive, and whether it is ready to become a voter. It is
// alive if gossip considers it alive or it was heard from recently, and it accepts this leader's
// entries. last is the newest of those entries.
func (c Contact) Counts(believed, heard bool, last uint64) (alive, ready bool) {
	return (believed || heard) && c.Follows, believed && heard && c.Follows && c.Took && c.Match+caughtUp >= last
}

// Follower returns the state of replication to a server in the current term. had specifies that the
// server has entries of earlier leaders, and so counts as following until it had time to respond.
func (c *Node) Follower(id string, had bool, now time.Time) Contact {
	return c.trans.followers.look(id, c.CurrentTerm(), had, now)
}
