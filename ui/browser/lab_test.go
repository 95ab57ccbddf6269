//go:build full

package browser

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
	"github.com/deveronica/cvlab/ui"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/internal/servertest"
	"github.com/deveronica/cvlab/ui/server"
	"github.com/deveronica/cvlab/ui/server/signin"
)

const gib = 1 << 30

// pages is shared by all labs, so that each file is compressed only once.
var pages = ui.Handler()

// lab is a cluster of one process behind the real API and the real pages: a real state and the real planner; machines, output
// and metrics are made up. Fields may be changed under its lock.
type lab struct {
	*servertest.Cluster
	t     testing.TB
	state *fsm.State
	srv   *server.Server
	http  *httptest.Server
	url   string

	browser *chromium // nil for headless

	devices  map[string]api.Device
	progress map[uint64]api.Progress
	output   map[fsm.Token][]byte
	files    map[fsm.Token]map[string]written
	series   map[fsm.Token][]api.MetricSeries
	runs     map[fsm.Token]*metrics.Run // read as a node does; they win over series
	line     line
	kit      atomic.Pointer[kitinfo.Inventory] // nil while nobody knows it

	protection atomic.Pointer[runs.Protection] // of every run; nil while nothing is saved

	scan      api.Scan                    // the latest
	transfers map[string][]sched.Transfer // by receiving node
}

// machine makes a member with so many GPUs of a model.
func machine(name, model string, gpus int, memory uint64) fsm.Node {
	n := fsm.Node{ID: fmt.Sprintf("%s-%022d", name, 0)[:26], Name: name, HTTP: name + ".lab:8000", Kit: true, CPUSlots: 4, Version: "1.0.0", KitCode: "4f2c81d", JoinedAt: time.Now()}
	for i := range gpus {
		n.GPUs = append(n.GPUs, fsm.GPU{UUID: fmt.Sprintf("GPU-%s-%d", name, i), Index: i, Name: model, Memory: memory})
	}
	return n
}

// newLab starts a lab of these machines, the first of which serves the pages and leads. Without any it is one with two GPUs.
func newLab(t testing.TB, machines ...fsm.Node) *lab {
	t.Helper()
	return labSince(t, time.Time{}, machines...)
}

// labSince is a lab whose first entries were made at a time of before; time in the state goes only forward. A test has one lab,
// and runs beside those of others.
func labSince(t testing.TB, since time.Time, machines ...fsm.Node) *lab {
	t.Helper()
	needs.Slow(t) // before the lab is filled
	if t, ok := t.(*testing.T); ok {
		t.Parallel()
	}
	if len(machines) == 0 {
		machines = []fsm.Node{machine("gpu-1", "NVIDIA GeForce RTX 4090", 2, 24*gib)}
	}
	state := fsm.New()
	l := &lab{
		Cluster: servertest.NewCluster("vision lab", machines[0].ID, state), t: t, state: state, devices: map[string]api.Device{},
		progress: map[uint64]api.Progress{}, output: map[fsm.Token][]byte{}, files: map[fsm.Token]map[string]written{}, series: map[fsm.Token][]api.MetricSeries{}, runs: map[fsm.Token]*metrics.Run{},
	}
	l.EntryTime = since
	if since.IsZero() {
		l.EntryTime = time.Now().Add(-48 * time.Hour) // time in the state never runs backwards, and tests tell of yesterday
	}
	l.apply("machinery", &fsm.Found{Version: fsm.Newest, Cluster: "c1", Name: "vision lab", Node: machines[0]})
	l.apply("machinery", &fsm.Grant{Access: fsm.Access{ID: "join", Kind: fsm.AccessJoin, Secret: []byte("0123456789abcdef"), Uses: 100}})
	for i, n := range machines {
		if i > 0 {
			l.apply("machinery", &fsm.Admit{Node: n, Access: "join"})
		}
		l.devices[n.ID] = felt(n)
	}
	l.EntryTime = since
	var err error
	l.srv, err = server.New(server.Options{
		Cluster: l, Machines: machinesOf{l}, Runs: runsOf{l}, Code: codeOf{}, Charts: chartsOf{l}, Joins: l, Check: simulatedCheck, Imports: importsOf{}, Storage: &storageOf{}, Version: "1.0.0", NodeName: machines[0].Name, NodeID: machines[0].ID,
		Kit:     func(context.Context) *kitinfo.Inventory { return l.kit.Load() },
		Secrets: servertest.Sealer(machines[0].ID), Trees: treesOf{l}, Environments: treesOf{l},
		Bootstrap: &server.Bootstrap{Certificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return &tls.Certificate{Leaf: &x509.Certificate{}}, nil
		}},
		Logger: slog.New(slog.DiscardHandler), Pages: pages,
	})
	if err != nil {
		t.Fatal(err)
	}
	l.serve("")
	t.Cleanup(func() { l.stop() })
	return l
}

// serve opens the node's door, at the address it had before if it is given.
func (l *lab) serve(addr string) {
	l.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	s := httptest.NewUnstartedServer(l.door())
	if addr != "" {
		listener, err := net.Listen("tcp", addr)
		for until := time.Now().Add(patience); err != nil; listener, err = net.Listen("tcp", addr) {
			if time.Now().After(until) { // a browser that tries again may hold the port for a moment
				l.t.Fatal(err)
			}
			time.Sleep(20 * time.Millisecond)
		}
		s.Listener.Close()
		s.Listener = listener
	}
	s.Config.BaseContext = func(net.Listener) context.Context { return ctx }
	s.Config.RegisterOnShutdown(cancel)
	s.Start()
	l.http, l.url = s, s.URL
	l.t.Cleanup(cancel)
}

// stop ends the node: its door closes, and every stream breaks.
func (l *lab) stop() {
	l.http.CloseClientConnections()
	l.http.Close()
}

// felt is how a machine feels on which nothing runs.
func felt(n fsm.Node) api.Device {
	heard := 0.4
	d := api.Device{
		ID: n.ID, State: "active", LastHeard: &heard, CPU: api.CPU{Cores: 32, Utilization: 6, Load: 1.8},
		Memory: api.Space{Used: 21 * gib, Total: 256 * gib}, Disk: api.Space{Used: 1400 * gib, Total: 3600 * gib}, DiskState: "ok",
	}
	for _, g := range n.GPUs {
		d.GPUs = append(d.GPUs, api.GPU{UUID: g.UUID, Index: g.Index, Name: g.Name, State: "idle", MemoryUsed: 400 << 20, MemoryTotal: g.Memory, Temperature: 36, Power: 21})
	}
	return d
}

// change changes what the lab makes up.
func (l *lab) change(f func()) {
	l.Lock()
	defer l.Unlock()
	f()
}

// apply commits a command in somebody's name; a refusal ends the test.
func (l *lab) apply(by string, c fsm.Command) fsm.Result {
	l.t.Helper()
	return l.Apply(l.t, by, c)
}

// submit adds the experiments of a config and gives their numbers.
func (l *lab) submit(user, config string, o spec.Request) []uint64 {
	l.t.Helper()
	o.Config = config
	made, err := spec.Make(o, nil)
	if err != nil {
		l.t.Fatal(err)
	}
	return l.apply(user, &fsm.Submit{Spec: made.Spec}).Experiments
}

// plan lets the real planner start what can start, and gives the new attempts.
func (l *lab) plan() []fsm.Token {
	l.t.Helper()
	var tokens []fsm.Token
	for _, a := range sched.Make(machinesOf{l}.input()).Assignments {
		r := l.apply("planner", &fsm.Assign{Experiment: a.Experiment, Node: a.Node, GPUs: a.GPUs})
		l.apply("machinery", &fsm.Start{Token: r.Token, Node: a.Node, BootID: "boot"})
		tokens = append(tokens, r.Token)
		l.work(a.Node, a.GPUs)
	}
	return tokens
}

// work makes cards busy.
func (l *lab) work(node string, gpus []string) {
	l.change(func() {
		d := l.devices[node]
		d.GPUs = slices.Clone(d.GPUs)
		for i, g := range d.GPUs {
			if slices.Contains(gpus, g.UUID) {
				d.GPUs[i].State, d.GPUs[i].Utilization, d.GPUs[i].MemoryUsed = "busy", 87+float64(i*4), g.MemoryTotal/10*7
				d.GPUs[i].Temperature, d.GPUs[i].Power = 68+float64(i*3), 330+float64(i*24)
			}
		}
		l.devices[node] = d
	})
}

// finish ends the newest attempt of an experiment.
func (l *lab) finish(id uint64, class fsm.Class, code int, says string) {
	l.t.Helper()
	v := l.state.View()
	a := v.Attempt(v.Experiment(id).Token)
	l.apply("machinery", &fsm.Finish{Token: a.Token, Node: a.Node, Class: class, ExitCode: &code, Message: message.Plain(says)})
	l.change(func() {
		d := l.devices[a.Node]
		fresh := felt(*v.Node(a.Node))
		d.GPUs = slices.Clone(d.GPUs)
		for i, g := range d.GPUs {
			if slices.Contains(a.GPUs, g.UUID) {
				d.GPUs[i] = fresh.GPUs[i]
			}
		}
		l.devices[a.Node] = d
	})
}

// Freshness never changes while somebody waits: the lab does not catch up.
func (l *lab) Freshness() (cluster.Freshness, <-chan struct{}) {
	l.Lock()
	defer l.Unlock()
	if l.Leader == "" || l.Trouble != "" {
		return cluster.Stale, nil
	}
	return cluster.Fresh, nil
}

type importsOf struct{}

func (importsOf) Import(context.Context, api.ImportRequest, string, func(api.Imported)) error {
	return fs.ErrNotExist
}

// session signs somebody in and gives the cookie.
func (l *lab) session(user string, role fsm.Role) *http.Cookie {
	l.t.Helper()
	text, access := signin.NewUserToken(user, role, time.Time{})
	l.apply("machinery", &fsm.Grant{Access: access})
	return signIn(l.t, l.url, text)
}
