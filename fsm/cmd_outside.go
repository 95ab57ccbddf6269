package fsm

import (
	"cmp"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// OutsideProject stands in for the project in the usage of processes outside the queue.
const OutsideProject = "(outside the queue)"

// ReportOutside adds the GPU time that processes outside the queue have used on a node since its
// last report. It counts in usage and fair share.
type ReportOutside struct {
	Node string        `json:"node"`
	Used []OutsideTime `json:"used"`
}

// OutsideTime is the GPU time of one Unix account. Account is empty if the owner is unknown.
type OutsideTime struct {
	Account string `json:"account,omitempty"`
	GPUTime Millis `json:"gpu_time"`
}

// Limits of a ReportOutside. A node reports once a minute, so they only catch corrupt figures.
const (
	maxOutsideAccounts = 1000
	maxOutsideTime     = Millis(1000 * time.Hour / time.Millisecond)
)

// Kind implements Command.
func (*ReportOutside) Kind() string { return "outside" }

func (c *ReportOutside) apply(t *tx) Result {
	valid := t.view().Node(c.Node) != nil && len(c.Used) > 0 && len(c.Used) <= maxOutsideAccounts
	for _, u := range c.Used {
		valid = valid && u.GPUTime > 0 && u.GPUTime <= maxOutsideTime
	}
	if !valid {
		return refuse(Invalid, message.New("outside.invalid_report"))
	}
	for _, u := range c.Used {
		user := t.view().UserOfAccount(u.Account)
		key := UsageKey{Day: DayOf(t.now), User: user, Project: OutsideProject, Node: c.Node}
		t.addUsage(key, Used{GPUTime: u.GPUTime, Outside: u.GPUTime})
		t.addShareOf(Subject{User: user}, u.GPUTime)
	}
	return ok()
}

// UserOfAccount returns the user who owns a Unix account. An account that belongs to no user keeps
// its name, which is marked if it could be mistaken for a user's.
func (v View) UserOfAccount(account string) string {
	if account == "" {
		return "(unknown)"
	}
	for p := range v.People() {
		if cmp.Or(p.Account, p.Name) == account && !p.OnlyID() {
			return p.Name
		}
	}
	if v.Person(account) != nil {
		return account + " (Unix account)"
	}
	return account
}
