package server

import (
	"bytes"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"testing/fstest"

	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/internal/servertest"
	"github.com/deveronica/cvlab/ui/server/signin"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // each test builds a server, and the heap is small
	os.Exit(leaks.Verify(m.Run()))
}

// lab is a server with a fake cluster, and map-based fakes for machines and output.
type lab struct {
	*servertest.Cluster
	t     testing.TB
	state *fsm.State
	srv   *Server
	log   bytes.Buffer

	mu        sync.Mutex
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

	sealer = servertest.Sealer(nodeA)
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
	l := &lab{t: t, output: map[fsm.Token][]byte{}, uploads: map[string][]byte{}, snapshots: map[string]api.CodeSnapshot{}}
	l.setState(fsm.New())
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

// setState replaces the cluster with one that commits to state.
func (l *lab) setState(state *fsm.State) {
	l.Cluster = servertest.NewCluster("vision", nodeA, state)
	l.state = state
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
		Cluster: l, Machines: machinesOf{l}, Runs: runsOf{l}, Charts: chartsOf{l}, Joins: l, Imports: importsOf{l}, Storage: &storageOf{}, Version: "test", NodeName: "gpu1", NodeID: nodeA,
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
	return l.Apply(l.t, "machinery", c)
}

// submit stores an experiment for a user, bypassing the API.
func (l *lab) submit(user string, s fsm.Spec) uint64 {
	l.t.Helper()
	if s.Device.Kind == "" {
		s.Device = fsm.Device{Kind: fsm.DeviceCPU}
	}
	return l.Apply(l.t, user, &fsm.Submit{Spec: s}).Experiments[0]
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
