package server

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/signin"
)

func TestMain(m *testing.M) { os.Exit(leaks.Verify(m.Run())) }

// lab is a single-process cluster: a real state machine with a counter as its log, and map-based
// fakes for machines and output.
type lab struct {
	leaveErr error
	t        testing.TB
	state    *fsm.State
	srv      *Server
	log      bytes.Buffer

	mu       sync.Mutex
	index    uint64
	proposed int
	// before and after are called around each proposal. An error from before means that nothing was
	// applied.
	before, after func(n int) error
	barriers      int
	// arrives commits entries that the replica receives only at the next Barrier.
	arrives   atomic.Pointer[func()]
	ahead     time.Duration // offset of the cluster's clock
	leader    string
	fresh     cluster.Freshness
	freshened chan struct{}
	trouble   string
	output    map[fsm.Token][]byte
	outputOfB string // of rank 1, on gpu2
	outputErr error
	devices   []api.Device
	stalled   uint64 // the experiment that makes no progress, if any
	series    map[fsm.Token][]api.MetricSeries
	files     map[fsm.Token]fstest.MapFS // run directories
	uploads   map[string][]byte          // by SHA-256, including partial uploads
	snapshots map[string]api.CodeSnapshot
	asked     int // number of output reads
	killed    []string
}

const (
	nodeA = "aaaaaaaaaaaaaaaaaaaaaaaaaa"
	nodeB = "bbbbbbbbbbbbbbbbbbbbbbbbbb"
	gpuA  = "GPU-aaaa-0"
)

// Tokens of the lab's users. ana and bob are members.
const (
	tokenViewer = "cvu_viewer-viewer-viewer-viewer"
	tokenAna    = "cvu_ana-ana-ana-ana-ana-ana-ana"
	tokenBob    = "cvu_bob-bob-bob-bob-bob-bob-bob"
	tokenAdmin  = "cvu_admin-admin-admin-admin-adm"
)

func newLab(t testing.TB) *lab {
	t.Helper()
	l := &lab{t: t, state: fsm.New(), leader: nodeA, fresh: cluster.Fresh, freshened: make(chan struct{}), output: map[fsm.Token][]byte{}, uploads: map[string][]byte{}, snapshots: map[string]api.CodeSnapshot{}}
	l.apply(&fsm.Found{Version: fsm.Newest, Cluster: "c1", Name: "vision", Node: fsm.Node{ID: nodeA, Name: "gpu1", CPUSlots: 4, GPUs: []fsm.GPU{{UUID: gpuA, Name: "RTX 4090", Memory: 24 << 30}}}})
	for user, x := range map[string]struct {
		token string
		role  fsm.Role
	}{"vera": {tokenViewer, fsm.Viewer}, "ana": {tokenAna, fsm.Member}, "bob": {tokenBob, fsm.Member}, "root": {tokenAdmin, fsm.Admin}} {
		l.apply(&fsm.Grant{Access: fsm.Access{ID: "id-" + user, Kind: fsm.AccessUser, User: user, Role: x.role, Secret: signin.SecretOf(x.token)}})
	}
	l.restart(func(*Options) {})
	return l
}

// restart replaces the server with one whose options are those of the lab, modified by change.
func (l *lab) restart(change func(*Options)) {
	l.t.Helper()
	o := l.options()
	change(&o)
	srv, err := New(o)
	if err != nil {
		l.t.Fatal(err)
	}
	l.srv = srv
}

func (l *lab) options() Options {
	return Options{
		Code:    codeOf{l},
		Cluster: l, Machines: machinesOf{l}, Runs: runsOf{l}, Charts: chartsOf{l}, Joins: joinsOf{l}, Imports: importsOf{l}, Storage: &storageOf{}, Version: "test", NodeName: "gpu1", NodeID: nodeA,
		Logger:    slog.New(slog.NewJSONHandler(lockedWriter{l}, &slog.HandlerOptions{Level: slog.LevelDebug})),
		KnownHost: func(host string) bool { return host == "example.com" || host == "gpu1.lab" },
		Pages:     http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "page") }),
	}
}

type lockedWriter struct{ l *lab }

func (w lockedWriter) Write(p []byte) (int, error) {
	w.l.mu.Lock()
	defer w.l.mu.Unlock()
	return w.l.log.Write(p)
}

func (l *lab) logged() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.log.String()
}

// apply commits a command as an internal component would.
func (l *lab) apply(c fsm.Command) fsm.Result {
	l.t.Helper()
	r, err := l.commit(fsm.Entry{By: "machinery", At: time.Now(), Command: c})
	if err != nil {
		l.t.Fatal(err)
	}
	if r.Refused() {
		l.t.Fatalf("%s: %s", c.Kind(), r.Message)
	}
	return r
}

func (l *lab) commit(e fsm.Entry) (fsm.Result, error) {
	data, err := fsm.Encode(e)
	if err != nil {
		return fsm.Result{}, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.index++
	return l.state.Apply(l.index, data)
}

func (l *lab) State() *fsm.State { return l.state }

func (l *lab) Propose(_ context.Context, e fsm.Entry) (fsm.Result, error) {
	l.mu.Lock()
	l.proposed++
	n, before, after := l.proposed, l.before, l.after
	l.mu.Unlock()
	if before != nil {
		if err := before(n); err != nil {
			return fsm.Result{}, err
		}
	}
	r, err := l.commit(e)
	if err == nil && after != nil {
		err = after(n)
	}
	return r, err
}

func (l *lab) Barrier(context.Context) error {
	if arrives := l.arrives.Swap(nil); arrives != nil {
		(*arrives)()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.barriers++
	if l.leader == "" {
		return cluster.ErrNoLeader
	}
	return nil
}

func (l *lab) RaiseVersion(context.Context, string, string) (int, error) { return fsm.Newest, nil }

func (l *lab) Reach(context.Context) []api.ReachTo {
	return []api.ReachTo{{Name: "gpu2", UDP: "no packet came back"}}
}

func (l *lab) Freshness() (cluster.Freshness, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.fresh, l.freshened
}

func (l *lab) WaitsFor() message.Message {
	return message.New("start.either", "node", "gpu2", "other", "gpu3")
}

// setFresh sets the freshness that the replica reports.
func (l *lab) setFresh(f cluster.Freshness) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fresh = f
	close(l.freshened)
	l.freshened = make(chan struct{})
}

func (l *lab) Now() time.Time { return time.Now().Add(l.ahead) }

func (l *lab) Ends(life time.Duration) time.Time { return time.Now().Add(life).UTC() }

func (l *lab) Age() time.Duration { return 40 * time.Millisecond }

func (l *lab) Status(context.Context) api.ClusterStatus {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := api.ClusterStatus{ID: "c1", Name: "vision", Term: 3, Voters: 1, Trouble: l.trouble, Nodes: []api.ClusterNode{{ID: nodeA, Name: "gpu1", Role: "leader", State: "alive"}}}
	if l.leader != "" {
		s.Leader = &api.NodeRef{ID: l.leader, Name: "gpu1"}
	}
	return s
}

func (l *lab) setLeader(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leader = id
}

// submit stores an experiment for a user, bypassing the API.
func (l *lab) submit(user string, s fsm.Spec) uint64 {
	l.t.Helper()
	if s.Device.Kind == "" {
		s.Device = fsm.Device{Kind: fsm.DeviceCPU}
	}
	r, err := l.commit(fsm.Entry{By: user, At: time.Now(), Command: &fsm.Submit{Spec: s}})
	if err != nil || r.Refused() {
		l.t.Fatal(err, r.Message)
	}
	return r.Experiments[0]
}

// start runs an experiment on gpu1 and returns its attempt.
func (l *lab) start(id uint64) fsm.Token {
	l.t.Helper()
	token := l.apply(&fsm.Assign{Experiment: id, Node: nodeA}).Token
	l.apply(&fsm.Start{Token: token, Node: nodeA, BootID: "boot1"})
	return token
}

func (l *lab) finish(t fsm.Token, class fsm.Class, code int) {
	l.t.Helper()
	l.apply(&fsm.Finish{Token: t, Node: nodeA, Class: class, ExitCode: &code})
}

func keys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
