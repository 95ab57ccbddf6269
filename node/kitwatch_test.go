package node

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker"
)

// A machine says that its kit works only once it has started; after somebody has installed what was missing it says so without a restart.
func TestAKitProvesThatItStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		noTorch := message.Plain("No module named 'torch'")
		var broken atomic.Bool
		var tries atomic.Int32
		broken.Store(true)
		k := newKitWatch(worker.Kit{Command: []string{"train"}}, quiet())
		k.code = func(context.Context) string { return "" }
		k.try = func(context.Context) message.Message {
			tries.Add(1)
			<-time.After(3 * time.Second) // imports take a while
			if broken.Load() {
				return noTorch
			}
			return message.Message{}
		}
		say := func(old *fsm.Node) fsm.Node {
			var n fsm.Node
			k.describe(&n, old)
			return n
		}
		want := func(when string, kit bool, problem message.Message) {
			t.Helper()
			if n := say(nil); n.Kit != kit || n.KitProblem != problem {
				t.Errorf("%s: kit %v, %q", when, n.Kit, n.KitProblem)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		wait := start(func() { _ = k.Run(ctx) })
		<-time.After(time.Second)
		want("while it is tried for the first time", false, message.New("kit.trying"))
		if !say(&fsm.Node{Kit: true}).Kit {
			t.Error("a restart takes the kit away until it is tried again")
		}
		<-k.news
		want("without torch", false, noTorch)
		broken.Store(false) // somebody installs it
		<-k.news
		want("with torch", true, message.Message{})
		before := tries.Load()
		<-time.After(10 * time.Minute)
		if tries.Load() != before {
			t.Error("a kit that works is tried again and again")
		}
		broken.Store(true)
		k.again() // an experiment could not import it
		<-k.news
		want("when it has stopped working", false, noTorch)
		cancel()
		wait()
	})
}
