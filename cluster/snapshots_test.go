package cluster

import (
	"errors"
	"fmt"
	"testing"
)

func TestAFollowerThatCaughtUpByASnapshotStartsAgain(t *testing.T) {
	t.Parallel()
	leader, followers := votingLab(t, steady)
	away := followers[0]
	if err := away.stop(); err != nil {
		t.Fatal(err)
	}
	short := leader.probe().ReloadableConfig()
	short.TrailingLogs = 1
	for i := range 10 {
		submit(t, leader, fmt.Sprint("while it is away ", i))
	}
	if err := errors.Join(leader.probe().ReloadConfig(short), leader.probe().Snapshot().Error()); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"after the snapshot", "after another start"} {
		away.start(again)
		n := submit(t, leader, key)
		eventually(t, "it has caught up", func() bool { return away.member.State().View().Experiment(n) != nil })
		if err := away.stop(); err != nil {
			t.Fatal(err)
		}
	}
}
