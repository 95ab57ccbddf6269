package sched

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
)

// OutsideUse describes the processes outside the queue that have computed on a GPU recently. The
// GPU's machine measures it, so it does not depend on who leads.
type OutsideUse struct {
	// Accounts are the Unix accounts of their owners, sorted. An unknown one is "".
	Accounts []string
	// Memory is the most that they used together, in bytes.
	Memory uint64
	// Left is how long the GPU is still kept for them if all have exited, and otherwise 0.
	Left time.Duration
	// Guessed is set if who computes was inferred from the load of the whole GPU.
	Guessed bool
}

// like reports whether two reports lead to the same plan. Either may be nil.
func (o *OutsideUse) like(other *OutsideUse) bool {
	if o == nil || other == nil {
		return o == other
	}
	return slices.Equal(o.Accounts, other.Accounts) && o.Memory == other.Memory
}

// findOutsiders returns the value of survey.outsiders.
func (s *survey) findOutsiders() map[string]string {
	users := map[string]string{}
	for _, m := range s.machines {
		for i := range m.reported {
			if o := m.reported[i].Outside; o != nil && len(o.Accounts) == 1 && o.Accounts[0] != "" {
				users[s.view.UserOfAccount(o.Accounts[0])] = o.Accounts[0]
			}
		}
	}
	return users
}

// displaced reports whether processes outside the queue keep the need off a GPU, even once the
// queue's own runs there have ended.
func (n *need) displaced(c *card) bool {
	if c.tier != tierForeign {
		return false
	}
	own := c.outside != nil && n.account != "" && slices.Equal(c.outside.Accounts, []string{n.account})
	kept := c.outside != nil && !own
	taken := c.foreignMemory
	if kept {
		taken = max(taken, c.outside.Memory) // a process that has exited is likely to return
	}
	left := c.total - min(taken, c.total)
	if len(c.runs) == 0 {
		left = min(left, c.free)
	}
	switch {
	case c.foreign && (c.exclusive || n.harmed):
		return true
	case c.on.avoidOutside && n.memory > 0:
		return (kept || c.foreign) && left < n.memory
	case kept:
		return true
	}
	return c.foreign && (c.shared || left < max(n.room(c), c.total/2))
}

// outsiders returns the known accounts that use a GPU outside the queue.
func (c *card) outsiders() []string {
	accounts := []string{c.foreignUser}
	if c.outside != nil {
		accounts = slices.Clone(c.outside.Accounts)
	}
	return slices.DeleteFunc(accounts, func(a string) bool { return a == "" })
}

// vacated reports whether a GPU is only kept for processes that have exited.
func (c *card) vacated() bool { return !c.foreign && c.outside != nil }

// guessed reports whether it is a guess that someone computes on a GPU outside the queue.
func (c *card) guessed() bool { return c.outside != nil && c.outside.Guessed }

// outsideSentence describes a GPU from which a need is displaced.
func (c *card) outsideSentence() message.Message {
	var use message.Message
	switch users := someUsers(c.outsiders()); {
	case c.astray != 0:
		return message.New("plan.gpu_used_astray", "experiment", c.astray, "free", bytesize.GiB(c.free))
	case c.vacated():
		use = message.New("plan.gpu_kept_outside", "user", users, "left", coarse(c.outside.Left))
	case len(c.runs) > 0:
		use = message.New("plan.gpu_held_and_outside", "experiment", c.runs[0].experiment, "user", users)
	default:
		use = message.New("plan.gpu_used_outside", "user", users, "free", bytesize.GiB(c.free))
	}
	if c.guessed() {
		return message.New("plan.gpu_outside_guessed", "use", use)
	}
	return use
}

// awaitedOutsiders returns a message argument that names the users whose work outside the queue is
// all that keeps a need from having enough machines, or nil.
func (n *need) awaitedOutsiders(matches []match) any {
	var accounts []string
	fit, freed := 0, 0
	for _, v := range matches {
		switch t := n.tally(v); {
		case v.fits():
			fit++
		case t.foreign > 0 && t.foreign+n.couldServe(v.asked) >= n.gpus:
			freed++
			accounts = append(accounts, t.users...)
		}
	}
	if fit >= n.nodes || fit+freed < n.nodes {
		return nil
	}
	return someUsers(accounts)
}

// someUsers returns a message argument that names a few of the given accounts.
func someUsers(accounts []string) any {
	switch named := slices.Compact(slices.Sorted(slices.Values(accounts))); len(named) {
	case 0:
		return message.New("plan.somebody")
	case 1:
		return named[0]
	default:
		return few(named)
	}
}
