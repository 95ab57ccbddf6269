package consensus

import (
	"context"
	"sync"

	"github.com/hashicorp/raft"
)

// commit notifications tell followers at once what is committed. Raft lets them know with the next entry, or else only after Tuning.Commit:
// to be quick that way, it would have to send each of them twenty messages a second for as long as nothing happens.
//
// What is told is what raft itself would say next: the follower has agreed to the log up to an entry, so all of it that is
// committed may be named. One that is lost is made up for by raft's own message.
type commitNotices struct {
	mu        sync.Mutex
	committed uint64 // the leader's commit index when it was looked at last
	followers map[raft.ServerID]*follows
	// due holds one when a follower was found to know less than it could.
	due chan struct{}
}

// follows is what the leader knows of one follower, from raft's own messages in the present term.
type follows struct {
	address  raft.ServerAddress
	term     uint64
	header   raft.RPCHeader
	has      uint64 // the newest entry of which both logs are known to be the same
	hasTerm  uint64
	knows    uint64 // the commit index that it was told
	underway int    // messages of raft's that may still tell it more
}

func newCommitNotices() *commitNotices {
	return &commitNotices{followers: map[raft.ServerID]*follows{}, due: make(chan struct{}, 1)}
}

// sending notes that raft sends a message, and gives what must be called with whether the follower agreed.
func (t *commitNotices) sending(id raft.ServerID, to raft.ServerAddress, m *raft.AppendEntriesRequest) (answered func(agreed bool)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.followers[id]
	if f == nil || f.term != m.Term {
		f = &follows{term: m.Term}
		t.followers[id] = f
	}
	f.address, f.header = to, m.RPCHeader
	f.underway++
	return func(agreed bool) {
		t.mu.Lock()
		defer t.mu.Unlock()
		f.underway--
		if !agreed {
			return
		}
		f.has, f.hasTerm = m.PrevLogEntry, m.PrevLogTerm
		if n := len(m.Entries); n > 0 {
			f.has, f.hasTerm = m.Entries[n-1].Index, m.Entries[n-1].Term
		}
		f.knows = max(f.knows, min(m.LeaderCommitIndex, f.has))
		if min(t.committed, f.has) > f.knows {
			select {
			case t.due <- struct{}{}:
			default:
			}
		}
	}
}

// commitNotice is a message that tells one follower the commit index.
type commitNotice struct {
	to      raft.ServerID
	address raft.ServerAddress
	request *raft.AppendEntriesRequest
}

// next gives what is to be told, once: to those whom raft has nothing to say just now. last is the leader's newest entry; who
// lacks it is about to be sent it, with the commit index.
func (t *commitNotices) next(term, committed, last uint64) []commitNotice {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.committed = committed
	var list []commitNotice
	for id, f := range t.followers {
		know := min(committed, f.has)
		if f.term != term || f.underway > 0 || f.has < last || know <= f.knows {
			continue
		}
		f.knows = know
		list = append(list, commitNotice{id, f.address, &raft.AppendEntriesRequest{
			RPCHeader: f.header, Term: f.term, PrevLogEntry: f.has, PrevLogTerm: f.hasTerm, LeaderCommitIndex: know,
		}})
	}
	return list
}

// NotifyCommits sends commit notifications for as long as this node leads.
func (l *Leadership) NotifyCommits(ctx context.Context) error {
	t := l.node.trans
	for {
		changed := l.node.replica.State.Changed()
		if l.IsLeader() {
			// In this order: an index that was committed under the next leader must never go out with the term of this one, since a
			// follower that has not heard of that leader may have another entry there.
			committed, last := l.node.CommitIndex(), l.node.LastIndex()
			for _, m := range t.notices.next(l.node.CurrentTerm(), committed, last) {
				l.node.waits.start(func() {
					if err := t.NetworkTransport.AppendEntries(m.to, m.address, m.request, &raft.AppendEntriesResponse{}); err != nil {
						l.node.logger.Debug("could not send a commit notification", "to", m.to, "error", err)
					}
				})
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-t.notices.due:
		}
	}
}
