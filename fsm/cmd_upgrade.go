package fsm

import "github.com/deveronica/cvlab/fsm/message"

// Upgrade records that a user is installing another binary on machines. It changes only the audit
// log, since each machine reports its own version.
type Upgrade struct {
	Version string   `json:"version"` // of the binary
	Nodes   []string `json:"nodes"`   // IDs
}

// maxVersion is the maximum length of a binary's version in bytes.
const maxVersion = 200

// Kind implements Command.
func (*Upgrade) Kind() string { return "upgrade" }

func (c *Upgrade) apply(t *tx) Result {
	if c.Version == "" || len(c.Version) > maxVersion {
		return refuse(Invalid, message.New("state.upgrade_version_length", "most", maxVersion))
	}
	if len(c.Nodes) == 0 {
		return refuse(Invalid, message.New("state.upgrade_no_node"))
	}
	for _, id := range c.Nodes {
		if n := t.view().Node(id); n == nil || n.Removed {
			return refuse(NotFound, message.New("state.upgrade_not_member"))
		}
	}
	return ok()
}

func (t *tx) describeUpgrade(c *Upgrade) message.Message {
	names := make([]string, len(c.Nodes))
	for i, id := range c.Nodes {
		names[i] = t.nameOf(id)
	}
	return message.New("state.audit_upgrade", "nodes", names, "version", c.Version)
}
