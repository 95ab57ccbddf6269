package membership

import (
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/deveronica/cvlab/fsm/message"
)

// DuplicateAlarms tracks the keys that a running node knows to be used by two machines.
type DuplicateAlarms struct {
	mu     sync.Mutex
	alarms map[string]duplicateAlarm // by node ID
	// Conflicts delivers memberlist's hints, which must still be verified.
	Conflicts chan Conflict
}

type duplicateAlarm struct {
	what message.Message
	at   time.Time
}

type Conflict struct {
	Node string
	Mesh [2]string
}

func newDuplicateAlarms() *DuplicateAlarms {
	return &DuplicateAlarms{alarms: map[string]duplicateAlarm{}, Conflicts: make(chan Conflict, 16)}
}

// hint never blocks, because it is called under memberlist's locks. A dropped hint recurs with the
// next state exchange.
func (t *DuplicateAlarms) hint(a, b *memberlist.Node) {
	c := Conflict{Node: a.Name}
	for i, n := range []*memberlist.Node{a, b} {
		var m Description
		if json.Unmarshal(n.Meta, &m) != nil {
			return
		}
		c.Mesh[i] = m.Mesh
	}
	t.Suspect(c)
}

func (t *DuplicateAlarms) Suspect(c Conflict) {
	select {
	case t.Conflicts <- c:
	default:
	}
}

// Raise records an alarm and reports whether it should be announced.
func (t *DuplicateAlarms) Raise(id string, what message.Message, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	old, known := t.alarms[id]
	news := !known || now.Sub(old.at) > alarmAgain
	if news {
		t.alarms[id] = duplicateAlarm{what, now}
	}
	return news
}

// Present returns the active alarms.
func (t *DuplicateAlarms) Present(now time.Time) []message.Message {
	t.mu.Lock()
	defer t.mu.Unlock()
	var all []message.Message
	for _, id := range slices.Sorted(maps.Keys(t.alarms)) {
		if a := t.alarms[id]; now.Sub(a.at) <= alarmMemory {
			all = append(all, a.what)
		}
	}
	return all
}

const (
	// alarmMemory is how long an alarm stays active without being raised again.
	alarmMemory = 30 * time.Second
	// alarmAgain is how often an alarm is repeated to users and to the two machines.
	alarmAgain = 10 * time.Second
)
