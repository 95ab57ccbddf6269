package cluster

import (
	"fmt"
	"testing"
	"time"
)

// Raft itself would let an idle follower know only after a minute here.
func TestFollowersHearOfCommitsAtOnce(t *testing.T) {
	all := tunedLab(t, 3, func(o *Tuning) { o.Commit = time.Minute })
	waitVoters(t, all[0], 3)
	_, others := leaderOf(t, all)
	for i := range 5 {
		id := submit(t, others[i%2], fmt.Sprint("k", i))
		for _, m := range all {
			eventually(t, m.name+" has the experiment", func() bool { return m.member.State().View().Experiment(id) != nil })
		}
	}
}

// With one of three gone, every change waits for the other follower. Connections to it that have
// died since they were used last, as when it was started again, are found out with the first
// message.
func TestDeadConnectionsHoldUpNoChange(t *testing.T) {
	all := tunedLab(t, 3, func(o *Tuning) { o.Commit = time.Minute })
	waitVoters(t, all[0], 3)
	leader, others := leaderOf(t, all)
	submit(t, leader, "before")
	others[1].kill()
	others[0].probe().BreakConnections()
	submit(t, leader, "after") // else it gives up after 10 s
}
