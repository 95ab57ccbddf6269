package health

import (
	"bytes"
	"sync"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

// Cache has each node's last health report in the planner's words. A busy leader plans a hundred times for each report.
type Cache struct {
	mu     sync.Mutex
	byNode map[string]cachedHealth
}

type cachedHealth struct {
	node    *fsm.Node
	payload []byte
	health  sched.Health
}

// Get gives what a report says. Callers share its lists and maps, and must not change them.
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
