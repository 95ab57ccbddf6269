package status

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/ui/present"
)

// planCache caches a value that requires a planner run, for the web UI clients and nodes that
// request it every second.
type planCache[T any] struct {
	mu    sync.Mutex
	value T
	index uint64
	at    time.Time
	took  time.Duration
}

const (
	// planLife is how long a value is valid while the state is unchanged. It is limited because
	// time passes and machine health changes.
	planLife = time.Second
	// planRest is the minimum lifetime of a value regardless of changes, as a multiple of the time
	// it took to compute. It bounds the load on a busy leader.
	planRest = 5
)

func (c *planCache[T]) get(index uint64, plan func() T) T {
	c.mu.Lock()
	defer c.mu.Unlock()
	if age := time.Since(c.at); age >= planRest*c.took && (index != c.index || age >= planLife) {
		began := time.Now()
		c.value = plan()
		c.index = index
		c.at = time.Now()
		c.took = time.Since(began)
	}
	return c.value
}

// keptGPUs returns the reserved GPUs, by UUID.
func (m *Machines) keptGPUs(v fsm.View) map[string]sched.Kept {
	if !present.AnyPending(v) && len(present.OpenReservations(v, m.Member.Now())) == 0 {
		return nil
	}
	return m.kept.get(m.Member.State().Index(), func() map[string]sched.Kept { return sched.KeptGPUs(m.input()) })
}

// Outlook implements server.Machines.
func (m *Machines) Outlook(ctx context.Context) present.Outlook {
	leader, known := m.Member.Leader()
	if !known { // nothing starts without a leader
		local := m.localOutlook()
		return present.Outlook{Ends: local.Ends, GPUs: local.GPUs}
	}
	if leader == m.Member.ID() {
		return m.localOutlook()
	}
	return m.leaderOutlook.get(m.Member.State().Index(), func() (o present.Outlook) {
		// Other requests share the result, so this one's cancellation must not affect it.
		if m.Peers.AskLeader(context.WithoutCancel(ctx), m.Member, "/outlook", nil, &o) {
			return o
		}
		return m.localOutlook()
	})
}

func (m *Machines) localOutlook() present.Outlook {
	return m.ownOutlook.get(m.Member.State().Index(), func() present.Outlook { return present.Predict(m.input()) })
}

func (m *Machines) outlook(w http.ResponseWriter, _ *http.Request) { peer.Respond(w, m.localOutlook()) }
