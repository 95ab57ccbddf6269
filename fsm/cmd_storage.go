package fsm

import (
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// StorageProblem is a condition of a machine of which administrators are notified.
type StorageProblem string

// Values of StorageProblem.
const (
	StorageShort        StorageProblem = "short"        // its disk is below the floor
	StorageUnreplicated StorageProblem = "unreplicated" // results stay without a second copy
)

// ReportStorage is a machine's own report that it has a storage problem, or that one is over.
// Administrators are notified once, until it is over.
type ReportStorage struct {
	Node    string         `json:"node"`
	Problem StorageProblem `json:"problem"`
	// Detail describes the problem. It is zero if the problem is over.
	Detail message.Message `json:"detail,omitzero"`
}

// bareShortages recognizes the Detail with which older releases report StorageShort. Newer ones
// name the cause and its remedy.
var bareShortages = message.Causes[bool]{"storage.short": true}

// NamesRemedy reports whether the Detail of a storage problem says what to do about it.
func (h Happening) NamesRemedy() bool {
	return h.Problem == StorageShort && !bareShortages.Of(h.Detail)
}

// Kind implements Command.
func (*ReportStorage) Kind() string { return "storage" }

func (c *ReportStorage) apply(t *tx) Result {
	if !t.isMember(c.Node) {
		return refuse(NotFound, message.New("state.node_not_member"))
	}
	n := *t.view().Node(c.Node)
	switch reported := slices.Contains(n.StorageProblems, c.Problem); {
	case reported != c.Detail.IsZero():
		return ok() // a duplicate
	case reported:
		n.StorageProblems = slices.DeleteFunc(slices.Clone(n.StorageProblems), func(p StorageProblem) bool { return p == c.Problem })
	default:
		n.StorageProblems = append(slices.Clone(n.StorageProblems), c.Problem)
		about := Happening{Event: EventStorage, Node: c.Node, Problem: c.Problem, Detail: t.stored(c.Detail), At: t.now}
		for s := range t.view().Subscriptions() {
			if s.Machines && EventStorage.wanted(s.On) {
				t.notifyEvent(channel{subscription: s.ID, user: s.User}, about)
			}
		}
	}
	t.put(&n)
	return ok()
}
