package consensus

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// followers is what a leader knows of the others from raft's own messages to them. Gossip cannot replace it: a machine whose firewall lets
// nothing in still sends, and its replies are let through, so it seems alive and will never take an entry.
type followers struct {
	// silence is how long one may leave messages unanswered, standstill how long it may answer and confirm no entry.
	silence, standstill time.Duration

	mu  sync.Mutex
	all map[string]*follower
}

// follower is one server in the term of the newest message to it.
type follower struct {
	term     uint64
	since    time.Time // when it was first spoken to, or answered again after a silence
	answered time.Time // when it last answered, also to a heartbeat; zero if never
	agreed   time.Time // when it last confirmed that its log is the leader's
	match    uint64    // the newest entry that it is known to have
	took     bool      // it has an entry of this term
	failed   bool      // the last message had no answer
}

// newFollowers gives a lost connection the time of one message, and raft's longest pause after failures, which is 10 s, that of another.
func newFollowers(t Timing) *followers {
	return &followers{silence: t.RPC + time.Second, standstill: max(12*time.Second+t.RPC, 3*t.Commit), all: map[string]*follower{}}
}

// Contact is how a follower stands at a moment.
type Contact struct {
	Reached bool // it answers
	Follows bool // it answers and takes entries, so it may vote and work
	Took    bool // it has an entry of this leader
	Failed  bool // the last message to it had no answer
	Late    bool // it had the time to answer
	Match   uint64
}

// sending notes that raft speaks to a server, and gives what must be called with the end of that.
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
		if one.failed = err != nil; one.failed {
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

// confirm notes that the log up to the end of a message is the leader's.
func (f *follower) confirm(m *raft.AppendEntriesRequest, now time.Time) {
	has, term := m.PrevLogEntry, m.PrevLogTerm
	if n := len(m.Entries); n > 0 {
		has, term = m.Entries[n-1].Index, m.Entries[n-1].Term
	}
	f.agreed, f.match, f.took = now, max(f.match, has), f.took || term == f.term
}

// look says how a server stands in the leader's term. had says that it has entries of earlier leaders: then it is believed to follow until
// it had the time to answer this one, so that an election takes no machine out of work.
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

// caughtUp is how many entries a node may be behind and still become a voter.
const caughtUp = 500

// Counts says whether a server counts as alive, and whether it is ready for a vote: gossip believes it alive or it was heard lately, and it
// takes this leader's entries. last is the newest of those.
func (c Contact) Counts(believed, heard bool, last uint64) (alive, ready bool) {
	return (believed || heard) && c.Follows, believed && heard && c.Follows && c.Took && c.Match+caughtUp >= last
}

// Follower returns the state of replication to a server in the current term. had specifies that
// the server has entries of earlier leaders, and so counts as following until it had time to respond.
func (c *Node) Follower(id string, had bool, now time.Time) Contact {
	return c.trans.followers.look(id, c.CurrentTerm(), had, now)
}
