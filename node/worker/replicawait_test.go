//go:build full

package worker

import (
	"testing"
	"testing/synctest"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
)

// A non-voter learns of an assignment from its order first, and its replica follows up to a second
// later.
func TestAJobThatEndsBeforeTheReplicaKnowsItKeepsItsCheckpoint(t *testing.T) {
	tell(t, func(t *testing.T, l *lab) {
		l.start()
		l.member.lag()
		o := l.member.assign(command())
		l.orders <- o
		synctest.Wait()
		l.runOf(o).save("last.pt", "one")
		l.machine.exit(o.Attempt.Token.String(), exited(0))
		l.after(replica.LagTimeout / 2)
		l.member.follow()
		l.soon()
		l.wantPublished(1, "1 of 1: checkpoints/last.pt, 1 files, 3 bytes")
		l.wantEnd(o.Attempt.Token, fsm.ClassCompleted, "")
	})
}
