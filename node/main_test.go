package node

import (
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/deveronica/cvlab/executor/lib/powerloss"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
)

// TestMain lets the test binary be the supervisor, too, since a node starts its own program as one. Otherwise each would run all tests again.
func TestMain(m *testing.M) {
	if powerloss.Serve() {
		return
	}
	if len(os.Args) > 2 && os.Args[1] == "supervise" {
		os.Exit(supervisor.Command(os.Args[2:], os.Stderr))
	}
	goleak.VerifyTestMain(m)
}

// IDs as long as real ones.
const (
	nodeA = "AAAAAAAAAAAAAAAAAAAAAAAAAA"
	nodeB = "BBBBBBBBBBBBBBBBBBBBBBBBBB"
	nodeC = "CCCCCCCCCCCCCCCCCCCCCCCCCC"
)

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

// replica is one copy of the state with the log that made it.
type replica struct {
	*fsm.State
	t     *testing.T
	index uint64
}

// newReplica has the nodes A and B, each with two GPUs and two CPU slots.
func newReplica(t *testing.T) *replica {
	t.Helper()
	f := &replica{State: fsm.New(), t: t}
	f.must(&fsm.Found{Version: fsm.Newest, Cluster: "c", Name: "lab", Node: machine(nodeA, "a")})
	f.must(&fsm.Grant{Access: fsm.Access{ID: "j", Kind: fsm.AccessJoin, Secret: make([]byte, 32), Uses: 5}})
	f.must(&fsm.Admit{Access: "j", Node: machine(nodeB, "b")})
	return f
}

func machine(id, name string) fsm.Node {
	return fsm.Node{ID: id, Name: name, CPUSlots: 2, GPUs: []fsm.GPU{
		{UUID: "GPU-" + name + "0", Index: 0, Name: "RTX 4090", Memory: 24 << 30},
		{UUID: "GPU-" + name + "1", Index: 1, Name: "RTX 4090", Memory: 24 << 30},
	}}
}

func (f *replica) apply(e fsm.Entry) fsm.Result {
	f.t.Helper()
	data, err := fsm.Encode(e)
	if err != nil {
		f.t.Fatal(err)
	}
	f.index++
	r, err := f.Apply(f.index, data)
	if err != nil {
		f.t.Fatal(err)
	}
	return r
}

func (f *replica) must(c fsm.Command) fsm.Result {
	f.t.Helper()
	r := f.apply(fsm.Entry{By: "ana", At: time.Now().UTC(), Command: c})
	if r.Refused() {
		f.t.Fatalf("%s refused: %s", c.Kind(), r.Message)
	}
	return r
}

// assign submits one experiment and assigns it.
func (f *replica) assign(node string, gpus ...string) *fsm.Attempt {
	f.t.Helper()
	s := fsm.Spec{Project: "p", Command: []string{"train"}, Device: fsm.Device{Kind: fsm.DeviceCPU}, Retries: 3}
	id := f.must(&fsm.Submit{Spec: s}).Experiments[0]
	token := f.must(&fsm.Assign{Experiment: id, Node: node, GPUs: gpus}).Token
	return f.View().Attempt(token)
}

func (f *replica) start(a *fsm.Attempt) {
	f.t.Helper()
	f.must(&fsm.Start{Token: a.Token, Node: a.Node, BootID: "boot"})
}

// start runs something beside the test; wait returns when it has ended.
func start(do func()) (wait func()) {
	var running sync.WaitGroup
	running.Go(do)
	return running.Wait
}

// until waits for a condition in real time.
func until(t *testing.T, what string, ok func() bool) {
	t.Helper()
	deadline := time.After(10 * time.Second)
	for !ok() {
		select {
		case <-deadline:
			t.Fatalf("waited in vain for %s", what)
		case <-time.After(2 * time.Millisecond):
		}
	}
}
