package fsm

import "github.com/deveronica/cvlab/fsm/message"

// Found is the first entry of every log: it names the cluster and admits the founder.
type Found struct {
	Cluster string `json:"cluster"` // ID
	Name    string `json:"name"`
	Node    Node   `json:"node"`
	// Version is the state version that the cluster begins with.
	Version int `json:"version,omitempty"`
	// Accounts is the rule by which experiments get their accounts; empty: the node's.
	Accounts AccountRule `json:"accounts,omitempty"`
}

// Kind implements Command.
func (*Found) Kind() string { return "found" }

func (c *Found) apply(t *tx) Result {
	switch {
	case t.meta.Cluster != "":
		return refuse(Conflict, message.New("state.cluster_founded"))
	case c.Cluster == "" || c.Node.ID == "":
		return refuse(Invalid, message.New("state.found_incomplete"))
	}
	t.meta.Cluster, t.meta.Name, t.meta.Epoch = c.Cluster, c.Name, 1
	if c.Version > Oldest {
		t.meta.Version = c.Version
	}
	if t.meta.version() >= Version5 && c.Accounts == AccountOfPerson {
		t.meta.Rule = c.Accounts
	}
	if c.Version >= Version6 {
		t.meta.FoundedAs = c.Version
	}
	t.meta.Scheduling.TimeSlicing = c.Version >= Version17
	if c.Version >= Version18 {
		t.meta.Scheduling.AvoidOutside, t.meta.Scheduling.OutsideDecided = true, true
	}
	t.mark()
	n := c.Node
	n.Removed, n.JoinedAt, n.Strikes = false, t.now, nil
	t.put(&n)
	r := ok()
	r.Node = n.Name
	return r
}
