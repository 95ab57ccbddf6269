package fsm

import (
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Values of RecordAccess.Via.
const (
	ViaSSH   = "ssh"
	ViaExec  = "exec"
	ViaShell = "shell"
)

// RecordAccess records in the audit log that a user has entered a run, and has no other effect.
// The API checks the user's permission. Commands are not recorded, since they may contain secrets.
type RecordAccess struct {
	Experiment uint64 `json:"experiment"`
	Rank       int    `json:"rank,omitempty"`
	Via        string `json:"via"`
}

// Kind implements Command.
func (*RecordAccess) Kind() string { return "access" }

func (c *RecordAccess) apply(t *tx) Result {
	isKnownWay := c.Via == ViaSSH || c.Via == ViaExec || c.Via == ViaShell
	switch {
	case t.view().Experiment(c.Experiment) == nil:
		return refuse(NotFound, message.New("state.experiment_not_found", "experiment", c.Experiment))
	case c.Rank < 0 || c.Rank >= MaxGang || !isKnownWay:
		return refuse(Invalid, message.New("state.run_access_invalid"))
	}
	return ok()
}

// sameAccessFor is how long one audit line covers repeats of the same access. Editors and scripts
// connect often, and would otherwise push everything else out of the log.
const sameAccessFor = 10 * time.Minute

// describeAccess returns the audit line for an access, or the zero message if a recent line covers
// it.
func (t *tx) describeAccess(e Entry, c *RecordAccess) message.Message {
	sentence := message.New("state.audit_access", "experiment", c.Experiment, "owner", t.view().Experiment(c.Experiment).User, "rank", c.Rank, "via", c.Via)
	for _, a := range t.tables.audit.down(auditKey{t.index, MaxGroup}) {
		if t.now.Sub(a.At) >= sameAccessFor {
			break
		}
		if a.By == e.By && a.Assistant == e.Assistant && a.Sentence == sentence {
			return message.Message{}
		}
	}
	return sentence
}
