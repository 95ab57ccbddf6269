package sched

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
)

// hints returns the option changes that would let a blocked experiment start now. Each change is
// tried in a separate pass.
func (ex *explainer) hints(in Input, queue []*fsm.Queued, o outcome) (hints []message.Message) {
	if ex.freeCards == 0 && o.need.gpus > 0 {
		return nil
	}
	startsWith := func(change func(*fsm.Spec)) bool {
		q := *o.queued
		b := *o.queued.Submission
		change(&b.Spec)
		b.ID = 0
		q.Submission = &b // detach it from the rest of its sweep
		changed := slices.Clone(queue)
		changed[slices.Index(queue, o.queued)] = &q
		trial := newSurvey(in).newPass()
		trial.watch = map[uint64]bool{q.ID: true}
		trial.walk(changed)
		return trial.outcomes[q.ID].cause == starts
	}
	var limits []time.Duration
	for _, c := range ex.reserver.claims {
		// Leave time to resubmit.
		if limit := c.limitBy / 10 * 9; o.need.entry(c) == barred && limit >= 10*time.Second {
			limits = append(limits, limit)
		}
	}
	slices.Sort(limits)
	for _, limit := range slices.Backward(limits[:min(len(limits), 8)]) {
		if startsWith(func(s *fsm.Spec) { s.TimeLimit = fsm.Duration(limit) }) {
			hints = append(hints, message.New("plan.hint_time_limit", "limit", rounded(limit)))
			break
		}
	}
	if len(ex.reserver.claims) > 0 && startsWith(func(s *fsm.Spec) { s.Preemptible = true }) {
		hints = append(hints, message.New("plan.hint_preemptible"))
	}
	lends := slices.ContainsFunc(ex.reserver.claims, func(c *claim) bool { return c.pausable && o.need.entry(c) == barred })
	if lends && ex.s.view.ResumableIn(o.queued.Experiment, o.queued.Submission) == fsm.ResumableUnknown && startsWith(func(s *fsm.Spec) { s.Resumable = new(true) }) {
		hints = append(hints, message.New("plan.hint_resumable"))
	}
	for gpus := o.need.gpus / 2; gpus > 0; gpus /= 2 {
		if startsWith(func(s *fsm.Spec) { s.Device.Count = gpus }) {
			return append(hints, message.New("plan.hint_fewer_gpus", "gpus", gpus))
		}
	}
	return hints
}

// snapshotHints returns the commands that replace an experiment if too few machines can get or use
// its environment snapshots.
func (ex *explainer) snapshotHints(n *need, e *fsm.Experiment, matches []match) []message.Message {
	if n.inputs == nil || n.kitCopy { // the user has not chosen a kit copy's environment
		return nil
	}
	snapshots := slices.DeleteFunc(slices.Clone(n.inputs.trees), func(in input) bool { return in.spec.Kind != fsm.TreeEnvironment })
	eligible := 0
	isBlocked := false
	for _, v := range matches {
		blocks := func(in input) bool {
			cannotGet := !ex.s.copies.holds(v.machine, in.locatedTree) && !ex.s.copies.obstacles([]input{in}, v.machine).IsZero()
			return cannotGet || !incompatible(in.Tree, v.Node, n.gpus > 0).IsZero()
		}
		if v.eligible() {
			eligible++
		} else if v.lacking == unable && slices.ContainsFunc(snapshots, blocks) {
			isBlocked = true
		}
	}
	if !isBlocked || eligible >= n.nodes {
		return nil
	}
	innermost := snapshots[len(snapshots)-1].spec.Path
	return []message.Message{message.New("plan.hint_snapshot", "experiment", e.ID, "path", cmdline.ShellWord(innermost))}
}

// directoryHints returns the commands that would let a need run on the machines that lack its local
// data directories.
func (ex *explainer) directoryHints(n *need, e *fsm.Experiment, matches []match) (hints []message.Message) {
	if n.inputs == nil || len(n.inputs.directories) == 0 {
		return nil
	}
	taken := map[string]bool{}
	for d := range ex.s.view.Datasets() {
		taken[d.Name] = taken[d.Name] || d.Owner == e.User
	}
	for _, d := range n.inputs.directories {
		lacks := func(v match) bool {
			has, checked := v.inputs.Directories[d.key]
			return checked && !has && v.lacking != noShortage
		}
		if !slices.ContainsFunc(matches, lacks) {
			continue
		}
		var having []string
		for _, v := range matches {
			if v.inputs.Directories[d.key] {
				having = append(having, cmdline.ShellWord(v.Name))
			}
		}
		name := spec.DatasetNameFor(d.path, taken)
		quoted := cmdline.ShellWord(d.path)
		taken[name] = true
		registered := ex.s.view.DatasetAt(e.User, d.path)
		switch {
		case ex.s.view.Spec(e).Places[d.path] == "": // it needs the directory itself
		case registered != nil && registered.Owner == e.User:
			hints = append(hints, message.New("data.hint_retry", "path", d.path, "dataset", registered.Name, "experiment", e.ID))
		case len(having) == 0:
			hints = append(hints, message.New("data.hint_copy", "path", d.path, "name", name, "experiment", e.ID, "choice", cmdline.ShellWord(name+"="+d.path)))
		case len(having) == 1:
			hints = append(hints, message.New("data.hint_add", "path", d.path, "name", name, "quoted", quoted+" --machine "+having[0]))
		default: // their data may differ, so the user's own machine decides
			hints = append(hints, message.New("data.hint_add", "path", d.path, "name", name, "quoted", quoted))
		}
	}
	return hints
}
