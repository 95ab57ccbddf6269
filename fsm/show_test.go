package fsm_test

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// Formatting of a state for scripts and test failures.

func told(r *fsm.Results) string {
	if r == nil {
		return ""
	}
	s := fmt.Sprintf("epoch %d/%d", r.Epoch, r.Epochs)
	for _, m := range r.Metrics {
		s += fmt.Sprintf(" %s %v (%v to %v)", m.Name, m.Last, m.Min, m.Max)
	}
	if r.Tail != "" {
		s += fmt.Sprintf(" tail %q", r.Tail)
	}
	return s
}

// show formats the state, omitting empty parts.
func show(v fsm.View) string {
	var b strings.Builder
	id, name, ep := v.Cluster()
	fmt.Fprintf(&b, "cluster %s %s, epoch %d, +%s\n", id, name, ep, v.Time().Sub(epoch))
	for n := range v.Nodes() {
		fmt.Fprintf(&b, "node %s %s, %d GPUs, %d CPU slots%s\n", n.ID, n.Name, len(n.GPUs), n.CPUSlots, flags("boot", n.BootID, "draining", n.Draining, "server-only", n.NoExec))
		for _, s := range n.Strikes {
			fmt.Fprintf(&b, "  strike: %d of %d, %s%s\n", s.Experiment, s.Batch, s.Program, flags("only against", string(s.Against)))
		}
	}
	for a := range v.AllAccess() {
		fmt.Fprintf(&b, "token %s %s%s\n", a.ID, a.Kind, flags("user", a.User, "role", string(a.Role), "uses", a.Uses, "from", a.From, "by", a.By))
	}
	if s := v.Accounts(); s.Rule != fsm.AccountOfNode {
		fmt.Fprintf(&b, "accounts: %s, IDs %d to %d%s\n", s.Rule, s.IDs.First, s.IDs.Last, flags("may gain", s.MayGain))
	}
	for l := range v.Limits() {
		in := v.LimitsOf(l.Subject)
		fmt.Fprintf(&b, "%s: GPUs %d, waiting %d, disk %d%s\n", l.Whose(), in.GPUs.Most, in.Waiting.Most, in.Disk.Most, flags("urgent", in.Urgent))
	}
	for e := range v.Experiments() {
		fmt.Fprintf(&b, "experiment %d %s%s\n", e.ID, e.Status, experimentFlags(e))
		for a := range v.Attempts(e.ID) {
			fmt.Fprintf(&b, "  attempt %d %s %s on %s%s\n", a.Number, a.Token, a.State, a.Node, flags("GPUs", strings.Join(a.GPUs, " "), "lease", lease(a.Lease), "as", runAs(a.RunAs), "boot", a.BootID, "port", a.Port, "resumed from", resumed(a.Resumed), "adopted", a.Adopted, "preempting", a.Preempting.String(), "stopped by", a.StoppedBy, "exit", exit(a.ExitCode), "class", string(a.Class), "says", a.Message.String(), "without files", a.FilesDeleted))
			for rank, p := range a.Gang {
				fmt.Fprintf(&b, "    rank %d %s on %s%s\n", rank, p.State(), p.Node, flags("GPUs", strings.Join(p.GPUs, " "), "boot", p.BootID, "exit", exit(p.ExitCode), "class", string(p.Class), "says", p.Message.String()))
			}
			if a.Open() && a.Pause != nil {
				fmt.Fprintf(&b, "    asked to pause for %d%s\n", a.Pause.For, flags("ready", strings.Join(a.Pause.Ready, " ")))
			}
			if why, as := e.Stop(a); !why.IsZero() {
				fmt.Fprintf(&b, "    to be stopped as %s: %s\n", as, why)
			}
		}
	}
	for e := range v.Experiments() {
		for _, c := range v.Checkpoints(e.ID) {
			fmt.Fprintf(&b, "checkpoint of %d: %d of attempt %d, %s, %d bytes in %d files on %s%s\n", c.Experiment, c.Seq, c.Attempt, c.Path, c.Size, c.Files, c.Node, flags("kept", c.Kept))
		}
	}
	for r := range v.ResumeRecords("") {
		fmt.Fprintf(&b, "program %s of %s: %s in %d\n", r.Program, r.User, r.Verdict, r.Experiment)
	}
	counts := v.Counts()
	for _, s := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(&b, "%d %s\n", counts[s], s)
	}
	return b.String()
}

// queue lists the pending experiments in queue order.
func queue(v fsm.View) string {
	var b strings.Builder
	for _, e := range v.Queue() {
		fmt.Fprintf(&b, "%s %d\n", e.Priority, e.ID)
	}
	return b.String()
}

// access lists tokens with their lineage, and users with their identities.
func access(v fsm.View) string {
	var b strings.Builder
	for a := range v.AllAccess() {
		expires := ""
		if !a.ExpiresAt.IsZero() {
			expires = "+" + a.ExpiresAt.Sub(epoch).String()
		}
		fmt.Fprintf(&b, "%s %s %s %s%s\n", a.Kind, a.ID, a.User, a.Role, flags("from", a.From, "expires", expires, "orphaned", v.Orphaned(a)))
	}
	for p := range v.People() {
		fmt.Fprintf(&b, "person %s%s\n", p.Name, flags("subject", p.Subject, "signs in as", p.SignsInAs, "self-named", p.SelfNamed, "blocked", p.Blocked, "removed", p.Removed))
	}
	return b.String()
}

// activity lists everything that continues without a token.
func activity(v fsm.View, now time.Time) string {
	var b strings.Builder
	for e := range v.Experiments() {
		fmt.Fprintf(&b, "experiment %d of %s %s%s\n", e.ID, e.User, e.Status, flags("cancelling", e.Cancelling, "says", e.Message.String()))
	}
	for s := range v.Subscriptions() {
		fmt.Fprintf(&b, "subscription %s of %s\n", s.ID, s.User)
	}
	for n := range v.Notifications() {
		fmt.Fprintf(&b, "notification for %s to %s\n", n.User, n.Subscription+n.URL)
	}
	for r := range v.Reservations() {
		fmt.Fprintf(&b, "reservation %d%s\n", r.ID, flags("for", r.For, "ended", !r.To.After(now)))
	}
	return b.String()
}

func audit(v fsm.View) string {
	var b strings.Builder
	for a := range v.Audit(0) {
		fmt.Fprintf(&b, "%d +%s %s %s%s: %s\n", a.Index, a.At.Sub(epoch), a.By, a.Kind, flags("refused", a.Refused), a.Sentence)
	}
	return b.String()
}

func experimentFlags(e *fsm.Experiment) string {
	pairs := []any{"name", e.Name, "user", e.User, "tags", strings.Join(e.Tags, " "), "notes", e.Notes}
	if e.Priority != fsm.Normal {
		pairs = append(pairs, "priority", e.Priority.String())
	}
	pairs = append(pairs, "attempts", e.Attempts, "cancelling", e.Cancelling, "failures", e.Failures, "losses", e.Losses, "downed", strings.Join(e.Downed, " "), "avoids", e.AvoidNode, "excused", e.Excused, "paused", e.Paused != nil, "pauses", e.Pauses,
		"exit", exit(e.ExitCode), "class", string(e.Class), "says", e.Message.String(), "results", told(e.Results), "bytes", int(e.DiskBytes), "files deleted", deleted(e))
	for _, t := range []struct {
		name string
		at   time.Time
	}{{"not before", e.NotBefore}, {"started", e.StartedAt}, {"ended", e.EndedAt}} {
		if !t.at.IsZero() {
			pairs = append(pairs, t.name, "+"+t.at.Sub(epoch).String())
		}
	}
	return flags(append(pairs, "changed by", int(e.ModifyIndex))...)
}

func deleted(e *fsm.Experiment) string {
	if e.FilesDeleted == nil {
		return ""
	}
	return fmt.Sprintf("+%s by %q, %d bytes", e.FilesDeleted.At.Sub(epoch), e.FilesDeleted.By, e.FilesDeleted.Bytes)
}

func resumed(r *fsm.Resumed) string {
	if r == nil {
		return ""
	}
	return fmt.Sprintf("%d of %s", r.Seq, r.Token)
}

func lease(d fsm.Duration) string {
	if d == 0 {
		return ""
	}
	return time.Duration(d).String()
}

func exit(code *int) string {
	if code == nil {
		return ""
	}
	return strconv.Itoa(*code)
}

// flags formats name-value pairs, omitting zero values.
func flags(pairs ...any) string {
	var b strings.Builder
	for i := 0; i < len(pairs); i += 2 {
		switch v := pairs[i+1].(type) {
		case string:
			if v != "" {
				fmt.Fprintf(&b, ", %s %s", pairs[i], v)
			}
		case int:
			if v != 0 {
				fmt.Fprintf(&b, ", %s %d", pairs[i], v)
			}
		case bool:
			if v {
				fmt.Fprintf(&b, ", %s", pairs[i])
			}
		}
	}
	return b.String()
}

func runAs(r *fsm.RunAs) string {
	if r == nil {
		return ""
	}
	return strings.TrimSpace(fmt.Sprintf("%s %d", r.Account, r.ID)) + flags("only ID", r.OnlyID)
}
