//go:build full

package worker

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// noTrees is a machine that has lost all of its trees.
type noTrees struct{ hook.Trees }

func (noTrees) Use(context.Context, string) (*trees.Lease, error) {
	return nil, errors.New("the source has changed")
}

// A machine can lose an environment between the plan and the start. A run that started then would
// get whatever is at its path, even if a release has stored its snapshot as optional.
func TestARunNeverStartsWithoutItsEnvironment(t *testing.T) {
	const tree = "env"
	for name, lostFirst := range map[string]bool{"lost before the assignment": true, "lost after the assignment": false} {
		t.Run(name, func(t *testing.T) {
			tell(t, func(t *testing.T, l *lab) {
				l.adjust = func(o *Options) { o.Jobs.Trees = noTrees{} }
				l.start()
				l.member.must(&fsm.RegisterTree{Tree: fsm.TreeInfo{ID: tree, Kind: fsm.TreeEnvironment, Owner: "ana"}, Node: here, Original: "/venv"})
				spec := command()
				spec.Inputs = []fsm.Input{{Tree: tree, Kind: fsm.TreeEnvironment, Path: "/venv", Optional: true}}
				id := l.member.must(&fsm.Submit{Spec: spec}).Experiments[0]
				lose := func() {
					drop := &fsm.DropTree{Tree: tree, Node: here, Reason: fsm.DropLost}
					if r := l.member.apply(fsm.Entry{By: here, At: time.Now().UTC(), Command: drop}); r.Refused() {
						t.Fatal(r.Message)
					}
				}
				if lostFirst {
					lose()
				}
				token := l.member.must(&fsm.Assign{Experiment: id, Node: here}).Token
				lose()
				l.orders <- l.member.order(token)
				synctest.Wait()
				l.wantLaunches(token, 0)
				l.wantEnd(token, fsm.ClassNodeLost, "the source has changed")
				if e := l.member.order(token).Experiment; e.Status != fsm.Pending {
					t.Errorf("the run is %s, want it back in the queue", e.Status)
				}
			})
		})
	}
}
