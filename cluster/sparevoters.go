package cluster

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// sparePause is how long entries are collected for a spare voter. A commit is that much later if the voter is needed after all.
	sparePause = 5 * time.Millisecond
	// proposerMemory is how long a node counts as a proposer after it has forwarded a change.
	proposerMemory = 100 * time.Millisecond
)

// spareVoters lets a voter that the last commit did not need write its entries in batches, while entries follow each other closely. Each
// write takes a sync, however little it has. A node that proposes changes is never held up, because it waits for its own replica.
type spareVoters struct {
	mu    sync.Mutex
	nodes map[raft.ServerID]*spareVoter
}

type spareVoter struct {
	answered time.Time // when raft last heard that it took entries
	proposed time.Time
	wake     chan struct{} // closed to end its latest pause; nil once it is closed
}

func newSpareVoters() *spareVoters { return &spareVoters{nodes: map[raft.ServerID]*spareVoter{}} }

func (s *spareVoters) of(id raft.ServerID) *spareVoter {
	if s.nodes[id] == nil {
		s.nodes[id] = &spareVoter{}
	}
	return s.nodes[id]
}

// proposes notes that a node has forwarded a change, and ends its pause.
func (s *spareVoters) proposes(id raft.ServerID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.of(id)
	v.proposed = time.Now()
	if v.wake != nil {
		close(v.wake)
		v.wake = nil
	}
}

// took is called when a voter has taken entries; spare says that they were committed without it. It returns when the voter should get the next ones.
func (s *spareVoters) took(id raft.ServerID, spare bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.of(id)
	if spare && time.Since(v.answered) < sparePause && time.Since(v.proposed) >= proposerMemory {
		wake := make(chan struct{})
		v.wake = wake
		s.mu.Unlock()
		select {
		case <-wake:
		case <-time.After(sparePause):
		}
		s.mu.Lock()
	}
	v.answered = time.Now()
}
