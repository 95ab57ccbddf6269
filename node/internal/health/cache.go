package health

import (
	"bytes"
	"sync"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

// Cache caches each node's latest health report, converted for the planner. A busy leader plans a
// hundred times per report.
type Cache struct {
	mu     sync.Mutex
	byNode map[string]cachedHealth
}

type cachedHealth struct {
	node    *fsm.Node
	payload []byte
	health  sched.Health
}

// Get returns the decoded report. Callers share its slices and maps and must not modify them.
func (c *Cache) Get(n *fsm.Node, payload []byte) (sched.Health, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if last := c.byNode[n.ID]; last.node == n && bytes.Equal(last.payload, payload) {
		return last.health, nil
	}
	report, err := Decode(payload)
	if err != nil {
		return sched.Health{}, err
	}
	if c.byNode == nil {
		c.byNode = map[string]cachedHealth{}
	}
	health := report.SchedHealth(n)
	c.byNode[n.ID] = cachedHealth{n, payload, health}
	return health, nil
}
