package consensus

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// heartbeatBatch makes the heartbeats to all followers leave together. Raft sends each at its own
// random time, and an idle leader would do little else than wake up for them.
type heartbeatBatch struct {
	every time.Duration

	mu   sync.Mutex
	last time.Time
	next chan struct{} // closed with the next one; nil while nobody waits for it
}

// wait returns with the next beat, at once if the last one is long over.
func (b *heartbeatBatch) wait() { <-b.coming() }

// coming gives a channel that is closed with the next beat.
func (b *heartbeatBatch) coming() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next == nil {
		next := make(chan struct{})
		b.next = next
		time.AfterFunc(b.every-time.Since(b.last), func() {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.last, b.next = time.Now(), nil
			close(next)
		})
	}
	return b.next
}

// isHeartbeat says whether a message only says that there is a leader, by the rule that raft itself has for it.
func isHeartbeat(m *raft.AppendEntriesRequest) bool {
	return m.PrevLogEntry == 0 && m.PrevLogTerm == 0 && len(m.Entries) == 0 && m.LeaderCommitIndex == 0
}
