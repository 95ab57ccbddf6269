package dispatch

import (
	"context"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/internal/peer/peertest"
	"github.com/deveronica/cvlab/node/worker"
)

func TestMain(m *testing.M) { os.Exit(leaks.Verify(m.Run())) }

// got gives the orders that have come by now, as words.
func got(orders <-chan worker.Order) []string {
	synctest.Wait()
	var words []string
	for {
		select {
		case o := <-orders:
			word := string(o.Attempt.State) + " " + o.Attempt.Token.String()
			if o.Experiment.Cancelling {
				word += " cancel"
			}
			if len(o.Spec.Command) == 0 {
				word += " without a spec"
			}
			words = append(words, word)
		default:
			return words
		}
	}
}

func want(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func TestOrdersComeByTheStream(t *testing.T) {
	peertest.Run(t, func(t *testing.T, m *peertest.Lab) {
		f := fixture.NewReplica(t)
		first := f.Assign(fixture.NodeB)
		serveOrders(m, peertest.NewMember(f, fixture.NodeA, fixture.NodeA))
		orders := follow(m, peertest.NewMember(fixture.NewReplica(t), fixture.NodeB, fixture.NodeA)) // whose own replica knows nothing of it
		want(t, "what was assigned before", got(orders), "assigned "+first.Token.String())
		second := f.Assign(fixture.NodeB, "GPU-b0")
		f.Assign(fixture.NodeA)
		want(t, "what is assigned now", got(orders), "assigned "+second.Token.String())
		f.Start(first)
		<-time.After(time.Minute)
		want(t, "a quiet minute", got(orders))
		if m.Net.Dials() != 1 {
			t.Errorf("a quiet stream was opened %d times", m.Net.Dials())
		}
		f.Must(&fsm.Cancel{Experiments: []uint64{first.Experiment}})
		want(t, "a cancel", got(orders), "started "+first.Token.String()+" cancel")
	})
}

func TestOrdersGoOnUnderAnotherLeader(t *testing.T) {
	peertest.Run(t, func(t *testing.T, m *peertest.Lab) {
		onA, onB := fixture.NewReplica(t), fixture.NewReplica(t)
		serveOrders(m, peertest.NewMember(onA, fixture.NodeA, fixture.NodeA))
		serveOrders(m, peertest.NewMember(onB, fixture.NodeB, fixture.NodeB))
		member := peertest.NewMember(fixture.NewReplica(t), fixture.NodeC, "")
		orders := follow(m, member)
		if m.Net.Dials() != 0 {
			t.Error("dialled although nobody leads")
		}
		for _, f := range []*fixture.Replica{onA, onB} {
			f.Must(&fsm.Admit{Access: "j", Node: fixture.Machine(fixture.NodeC, "c")})
		}
		member.Elect(fixture.NodeA)
		a := onA.Assign(fixture.NodeC)
		want(t, "by the first leader", got(orders), "assigned "+a.Token.String())
		member.Elect(fixture.NodeB)
		onA.Assign(fixture.NodeC)
		b := onB.Assign(fixture.NodeC)
		want(t, "by the second leader", got(orders), "assigned "+b.Token.String())
		member.Elect(fixture.NodeC)
		dialled := m.Net.Dials()
		<-time.After(time.Minute)
		if m.Net.Dials() != dialled {
			t.Error("a leader asked others for its orders")
		}
	})
}

func TestSilentStreamIsOpenedAgain(t *testing.T) {
	for name, header := range map[string]bool{"silent after the header": true, "silent from the first": false} {
		t.Run(name, func(t *testing.T) {
			peertest.Run(t, func(t *testing.T, m *peertest.Lab) {
				m.Mute(fixture.NodeA, header)
				member := peertest.NewMember(fixture.NewReplica(t), fixture.NodeB, fixture.NodeA)
				orders := follow(m, member)
				<-time.After(3*orderKeepAlive - time.Millisecond)
				synctest.Wait()
				if m.Net.Dials() != 1 {
					t.Errorf("dialled %d times", m.Net.Dials())
				}
				<-time.After(200 * time.Millisecond)
				synctest.Wait()
				if m.Net.Dials() != 2 {
					t.Errorf("dialled %d times after the silence", m.Net.Dials())
				}
				f := fixture.NewReplica(t)
				serveOrders(m, peertest.NewMember(f, fixture.NodeC, fixture.NodeC))
				a := f.Assign(fixture.NodeB)
				member.Elect(fixture.NodeC) // does not wait for the silent one
				want(t, "from the new leader", got(orders), "assigned "+a.Token.String())
			})
		})
	}
	t.Run("a leader that is gone is asked ten times a second at most", func(t *testing.T) {
		peertest.Run(t, func(t *testing.T, m *peertest.Lab) {
			follow(m, peertest.NewMember(fixture.NewReplica(t), fixture.NodeB, fixture.NodeA))
			<-time.After(10*time.Second + time.Millisecond)
			if n := m.Net.Dials(); n < 50 || n > 101 {
				t.Errorf("dialled %d times in ten seconds", n)
			}
		})
	})
}

func TestNewOrders(t *testing.T) {
	f := fixture.NewReplica(t)
	sent := map[fsm.Token]fsm.Class{}
	words := func() []string {
		c := make(chan worker.Order, 10)
		for _, o := range newOrders(f.View(), fixture.NodeB, sent) {
			c <- o
		}
		close(c)
		var words []string
		for o := range c {
			word := string(o.Attempt.State)
			if o.Experiment.Cancelling {
				word += " cancel"
			}
			words = append(words, word)
		}
		return words
	}
	want(t, "nothing", words())
	a := f.Assign(fixture.NodeB)
	want(t, "assigned", words(), "assigned")
	want(t, "sent once", words())
	f.Start(a)
	want(t, "a start is the worker's own doing", words())
	f.Must(&fsm.Cancel{Experiments: []uint64{a.Experiment}})
	want(t, "a cancel", words(), "started cancel")
	want(t, "sent once", words())
	f.Must(&fsm.Finish{Token: a.Token, Node: fixture.NodeB, Class: fsm.ClassCancelled})
	want(t, "its end", words())
	if len(sent) != 0 {
		t.Errorf("remembers %v for ever", sent)
	}
	b := f.Assign(fixture.NodeB)
	f.Start(b)
	want(t, "started before the stream was opened", words())
	f.Must(&fsm.Cancel{Experiments: []uint64{b.Experiment}})
	want(t, "and cancelled then", words(), "started cancel")
	f.Assign(fixture.NodeA)
	want(t, "another node's", words())
	gang := f.Must(&fsm.Assign{
		Experiment: f.Must(&fsm.Submit{Spec: fsm.Spec{Project: "p", Command: []string{"x"}, Device: fsm.Device{Kind: fsm.DeviceCPU, Nodes: 2}}}).Experiments[0],
		Node:       fixture.NodeA, Others: []fsm.Slot{{Node: fixture.NodeB}},
	}).Token
	want(t, "a part of a gang", words(), "assigned")
	f.Must(&fsm.Start{Token: gang, Node: fixture.NodeA, BootID: "boot", Port: 29500})
	f.Must(&fsm.Start{Token: gang, Node: fixture.NodeB, BootID: "boot"})
	want(t, "all are ready", words())
	f.Must(&fsm.Finish{Token: gang, Node: fixture.NodeA, Class: fsm.ClassUserError})
	want(t, "another part has failed", words(), "started")
	f.Must(&fsm.Finish{Token: gang, Node: fixture.NodeB, Class: fsm.ClassCancelled})
	want(t, "the end of it", words())
}

// follow reads a node's orders.
func follow(m *peertest.Lab, member *peertest.Member) <-chan worker.Order {
	orders := make(chan worker.Order, 100)
	o := &Orders{Member: member, Peers: m.Client(member.ID()), Logger: fixture.Quiet()}
	m.Running.Go(func() {
		if err := o.Follow(m.Ctx, orders); !errors.Is(err, context.Canceled) {
			m.T.Errorf("ended with: %v", err)
		}
	})
	synctest.Wait()
	return orders
}

func serveOrders(m *peertest.Lab, member *peertest.Member) {
	m.Serve(member.ID(), (&Orders{State: member.State()}).Mount)
}
