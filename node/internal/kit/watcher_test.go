package kit

import (
	"context"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/worker"
)

func TestMain(m *testing.M) { os.Exit(leaks.Verify(m.Run())) }

// A machine reports a working kit only after the kit has started. Once a missing dependency is
// installed, it does so without a restart.
func TestAKitProvesThatItStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		noTorch := message.Plain("No module named 'torch'")
		var broken atomic.Bool
		var tries atomic.Int32
		broken.Store(true)
		k := NewWatcher(worker.Kit{Command: []string{"train"}}, fixture.Quiet())
		k.Code = func(context.Context) string { return "" }
		k.Try = func(context.Context) message.Message {
			tries.Add(1)
			<-time.After(3 * time.Second) // imports take a while
			if broken.Load() {
				return noTorch
			}
			return message.Message{}
		}
		say := func(old *fsm.Node) fsm.Node {
			var n fsm.Node
			k.Describe(&n, old)
			return n
		}
		want := func(when string, kit bool, problem message.Message) {
			t.Helper()
			if n := say(nil); n.Kit != kit || n.KitProblem != problem {
				t.Errorf("%s: kit %v, %q", when, n.Kit, n.KitProblem)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		wait := fixture.Go(func() { _ = k.Run(ctx) })
		<-time.After(time.Second)
		want("while it is tried for the first time", false, message.New("kit.trying"))
		if !say(&fsm.Node{Kit: true}).Kit {
			t.Error("a restart takes the kit away until it is tried again")
		}
		<-k.Changed
		want("without torch", false, noTorch)
		broken.Store(false) // the user installs it
		<-k.Changed
		want("with torch", true, message.Message{})
		before := tries.Load()
		<-time.After(10 * time.Minute)
		if tries.Load() != before {
			t.Error("a kit that works is tried again and again")
		}
		broken.Store(true)
		k.Retry() // an experiment could not import it
		<-k.Changed
		want("when it has stopped working", false, noTorch)
		cancel()
		wait()
	})
}
