package fsm

import (
	"cmp"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// An attempt on a lost machine ends at the last contact with it, so that the time until the cluster
// gives up is not charged.

// lastContact returns when an attempt ends whose machine has been silent for a time. It returns
// zero, which stands for now, if that is unknown.
func (t *tx) lastContact(a *Attempt, silent Duration) time.Time {
	if t.meta.version() < Version18 || silent <= 0 || a.StartedAt.IsZero() {
		return time.Time{}
	}
	return t.now.Add(-min(time.Duration(silent), max(0, t.now.Sub(a.StartedAt))))
}

// noteOutage records how long the first machine that an attempt loses has been offline. A part
// with an exit code was killed by its lease, some time after the last contact.
func (t *tx) noteOutage(a *Attempt, how ending) {
	known := how.class == ClassNodeLost && !how.at.IsZero() && how.exit == nil
	if known && a.Offline == 0 && t.meta.version() >= Version18 {
		a.Offline = Duration(t.now.Sub(how.at))
	}
}

// describeOutage describes an Expire for the audit log.
func (t *tx) describeOutage(c *Expire) message.Message {
	if t.meta.version() < Version18 {
		return message.Message{}
	}
	a := t.view().Attempt(c.Token)
	return message.New("outage.audit", "attempt", a.Number, "experiment", a.Experiment,
		"node", t.nameOf(cmp.Or(c.Node, a.Node)), "silent", time.Duration(c.Silent).Round(time.Second))
}
