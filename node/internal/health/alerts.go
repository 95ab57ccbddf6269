package health

import (
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker"
	"github.com/deveronica/cvlab/ui/api"
)

// AttemptStatus is the worker as this machine's word on itself needs it.
type AttemptStatus interface {
	Frozen() []worker.Frozen
	Orphans() []worker.Orphan
}

// NewNodeAlerts puts what the worker knows of its attempts into a health report.
func NewNodeAlerts(k AttemptStatus, warnings []string) NodeAlerts {
	b := NodeAlerts{Warnings: warnings}
	for _, f := range k.Frozen() {
		b.Frozen = append(b.Frozen, frozenReport{Token: f.Token, Since: f.Since.Unix(), Lease: int64(f.Lease.Seconds())})
	}
	for _, s := range k.Orphans() {
		b.Strays = append(b.Strays, orphanReport{Token: s.Token, Experiment: s.Experiment, Reason: s.Reason})
	}
	return b
}

// Quarantined says which attempt directories made no sense and lie in dir now.
func Quarantined(found []executor.Found, dir string) []message.Message {
	var names []string
	for _, f := range found {
		if f.State == executor.Quarantined && !f.Alive {
			names = append(names, f.Token)
		}
	}
	const most = 3
	switch n := len(names); {
	case n == 0:
		return nil
	case n == 1:
		return []message.Message{message.New("cluster.attempt_quarantined", "attempts", names[0], "dir", dir)}
	case n > most:
		return []message.Message{message.New("cluster.more_attempts_quarantined", "count", n, "attempts", strings.Join(names[:most], ", "), "dir", dir)}
	default:
		return []message.Message{message.New("cluster.attempts_quarantined", "count", n, "attempts", strings.Join(names, ", "), "dir", dir)}
	}
}

// show adds what a machine said of its attempts to a device, and what follows from its silence: a lease ends without a word.
func (b NodeAlerts) show(d *api.Device, v fsm.View, heard time.Duration, everHeard bool) {
	d.Account = b.Account
	warnings := slices.Clone(b.Alerts)
	for _, a := range b.Astray {
		d.Astray = append(d.Astray, a.shown())
		warnings = append(warnings, a.shown().Message())
	}
	for _, w := range b.Warnings {
		warnings = append(warnings, message.Plain(w))
	}
	d.Warnings = d.Codes.SayAll("warnings", warnings)
	if !b.Unable.IsZero() {
		d.Faults = d.Codes.SayAll("faults", []message.Message{b.Unable})
	}
	for _, s := range b.Strays {
		stray := api.Stray{Token: s.Token, Experiment: s.Experiment}
		stray.Reason = stray.Codes.Say("reason", message.Decode(s.Reason))
		d.Strays = append(d.Strays, stray)
	}
	told := map[fsm.Token]bool{}
	for _, f := range b.Frozen {
		a := v.Attempt(f.Token)
		if a == nil || !a.Open() {
			continue // it has ended since
		}
		told[f.Token] = true
		d.Frozen = append(d.Frozen, api.Frozen{Token: f.Token, Experiment: a.Experiment, Since: time.Unix(f.Since, 0).UTC(), Lease: float64(f.Lease)})
	}
	if !everHeard {
		return
	}
	for a := range v.Open(d.ID) {
		lease := time.Duration(a.Lease)
		if a.State != fsm.AttemptStarted || lease <= 0 || heard < lease || told[a.Token] {
			continue
		}
		if e := v.Experiment(a.Experiment); e != nil && v.Spec(e).OnContactLoss == "kill" {
			continue
		}
		d.Frozen = append(d.Frozen, api.Frozen{
			Token: a.Token, Experiment: a.Experiment, Since: time.Now().Add(lease - heard).UTC().Truncate(time.Second), Lease: lease.Seconds(), Presumed: true,
		})
	}
}
