// Package node is the daemon of one machine: it opens everything in order, runs it, and closes it in reverse.
//
//	n, err := node.New(ctx, node.Options{DataDir: dir, Logger: logger})
//	…
//	err = n.Run(ctx)   // until ctx ends; jobs go on
//
// New acquires and starts no loop; a failure half-way closes what was opened. Run starts the loops in stages, the mesh at
// the bottom, and returns when the last one has ended. Node is the one type that knows all the others; it decides nothing.
package node

import (
	"cmp"
	"context"
	"crypto/hpke"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/runs/metrics/mlflowdb"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/cgroup"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/doctor"
	"github.com/deveronica/cvlab/node/internal/attach"
	"github.com/deveronica/cvlab/node/internal/codestore"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/node/internal/health"
	"github.com/deveronica/cvlab/node/internal/hostnames"
	"github.com/deveronica/cvlab/node/internal/httpserver"
	"github.com/deveronica/cvlab/node/internal/importer"
	"github.com/deveronica/cvlab/node/internal/inputs"
	"github.com/deveronica/cvlab/node/internal/kit"
	"github.com/deveronica/cvlab/node/internal/localtoken"
	"github.com/deveronica/cvlab/node/internal/notify"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/node/internal/resources"
	"github.com/deveronica/cvlab/node/internal/results"
	"github.com/deveronica/cvlab/node/internal/shortage"
	"github.com/deveronica/cvlab/node/internal/stall"
	"github.com/deveronica/cvlab/node/internal/status"
	"github.com/deveronica/cvlab/node/internal/storage"
	"github.com/deveronica/cvlab/node/internal/vault"
	"github.com/deveronica/cvlab/node/tlscert"
	"github.com/deveronica/cvlab/node/upgrade"
	"github.com/deveronica/cvlab/node/worker"
	"github.com/deveronica/cvlab/ui"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server"
)

// Node is one machine's daemon.
type Node struct {
	o        Options
	closers  closers
	http     net.Listener
	mesh     *mesh.Mesh
	peerList *membership.PeerList
	id       *mesh.Identity
	boot     string
	glibc    string          // version, or ""
	marks    []string        // what tells this machine from others, for them
	sealed   hpke.PrivateKey // opens secrets that were sealed for this machine
	vault    *vault.Vault
	gate     *runaccess.Gate
	token    string
	certs    *tlscert.Store
	hosts    *hostnames.Names

	member  *cluster.Member
	monitor *gpu.Monitor
	kit     *kit.Watcher
	runner  *executor.Runner
	found   []executor.Found
	archive *archive.Archive
	saves   saves.Watch
	peers   *peer.Client
	api     *server.Server
	front   *httpserver.Server
	ready   chan struct{}
	rejoin  chan *Rejoin
	left    chan struct{} // filled when the node has left its cluster

	machines *status.Machines
	charts   *results.Charts
	gpuLoads *health.GPULoads
	memory   *health.GPUMemory
	outside  *health.Outside
	code     *codestore.Store
	programs *upgrade.Programs
	stalls   *stall.Watcher
	notifier *notify.Notifier
	attach   *attach.Proxy
	inputs   *inputs.Service
	doctor   *doctor.Cluster
	storage  *storage.Service
	advice   storage.AdviceCache
	budget   *diskbudget.Budget

	kitInventory *kit.Inventory
	capacity     fsm.Resources // what it offers to runs
	shortages    *shortage.Log

	// unable is why it cannot control processes, and noAccess why users cannot reach its data
	// directory. See cannotRun.
	unable   atomic.Pointer[message.Message]
	noAccess message.Message

	memberMu sync.Mutex // the monitor asks for held GPUs before there is a member
}

// New opens everything a node needs. It may block while the machine is being admitted to a cluster.
func New(ctx context.Context, o Options) (*Node, error) {
	hostname, err := os.Hostname()
	if err != nil {
		return nil, fmt.Errorf("get the host name: %w; set a name with --name", err)
	}
	o.Name = cmp.Or(o.Name, datadir.ReadName(o.DataDir))
	if o, err = o.withDefaults(hostname, runtime.NumCPU()); err != nil {
		return nil, optionError{err}
	}
	n := &Node{o: o, ready: make(chan struct{}), rejoin: make(chan *Rejoin, 1), left: make(chan struct{}, 1), peerList: membership.NewPeerList(), shortages: &shortage.Log{}}
	n.hosts = hostnames.New(hostname, append([]string{o.Advertise, o.Name}, o.AllowedHosts...)...)
	for _, step := range []func(context.Context) error{
		n.openData, n.openPorts, n.openMachine, n.openExecutor, n.openCluster, n.selectRuns, n.openArchive, n.openHandlers, n.shareData,
	} {
		if err := step(ctx); err != nil {
			return nil, errors.Join(err, n.closers.closeAll())
		}
	}
	if err := datadir.KeepName(n.o.DataDir, n.o.Name, hostname); err != nil {
		n.o.Logger.WarnContext(ctx, "pass --name again at the next start", "error", err)
	}
	return n, nil
}

func (n *Node) openData(context.Context) error {
	dir, err := filepath.Abs(n.o.DataDir)
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	n.o.DataDir = dir
	if err := atomicfile.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("create the data directory: %w; choose another one with --data", err)
	}
	if err := datadir.CheckFilesystem(dir, n.o.AnyFilesystem, n.o.Logger); err != nil {
		return err
	}
	lockFile, err := datadir.Lock(dir)
	if err != nil {
		return err
	}
	n.closers.add("lock", lockFile.Close)
	n.budget = n.o.DiskMeter.Budget(dir, n.o.Disk.FloorOn)
	if err := datadir.FinishLeaving(dir); err != nil {
		return err
	}
	if err = n.openIdentity(); err != nil {
		return err
	}
	if n.token, err = localtoken.Load(dir, n.o.Logger); err != nil {
		return err
	}
	if n.boot = n.o.BootID; n.boot == "" {
		n.boot, err = proc.KernelBootID()
	}
	return err
}

func (n *Node) openPorts(context.Context) error {
	own, err := n.id.CertificateFor(n.names()...)
	if err != nil {
		return fmt.Errorf("create the certificate of the HTTP port: %w", err)
	}
	n.certs = &tlscert.Store{Own: own, CertFile: n.o.TLSCert, KeyFile: n.o.TLSKey, Logger: n.o.Logger.With("component", "http")}
	if n.http, err = net.Listen("tcp", n.o.HTTP); err != nil {
		return fmt.Errorf("listen for HTTP: %w; another node or Triton (ports 8000 to 8002) may be running here; choose another port with --http", err)
	}
	n.closers.add("HTTP port", func() error {
		if err := n.http.Close(); !errors.Is(err, net.ErrClosed) {
			return err
		}
		return nil
	})
	n.mesh, err = mesh.Listen(mesh.Options{Addr: n.o.Mesh, Identity: n.id, Logger: n.o.Logger, Membership: n.peerList})
	if err != nil {
		return fmt.Errorf("listen for other nodes: %w; another node or Triton (ports 8000 to 8002) may be running here; choose another port with --mesh", err)
	}
	n.closers.add("mesh", n.mesh.Close)
	return nil
}

func (n *Node) openMachine(ctx context.Context) error {
	var err error
	n.monitor, err = gpu.Open(ctx, gpu.Options{
		Simulated: n.o.SimulatedGPUs, SimulatedFile: n.o.SimulatedFile, NodeID: n.id.ID(), Held: n.heldGPUs, Pretended: n.simulatedProcesses,
		Exclude: n.o.ExcludeGPUs, DataDir: n.o.DataDir, DiskMeter: n.o.DiskMeter, Logger: n.o.Logger,
	})
	if err != nil {
		return fmt.Errorf("detect GPUs: %w", err)
	}
	n.closers.add("GPU monitor", n.monitor.Close)
	n.outside = &health.Outside{Open: n.openHere, Owners: n.owners}
	n.glibc = inputs.Glibc(ctx)
	if !n.o.Kit.UV {
		_, lookErr := exec.LookPath("uv")
		n.o.Kit.UV = lookErr == nil
	}
	n.kit = kit.NewWatcher(n.o.Kit, n.o.Logger.With("component", "kit"))
	look := ctx
	if datadir.Admitted(n.o.DataDir) { // the cluster knows its GPUs
		var cancel context.CancelFunc
		look, cancel = context.WithTimeout(ctx, firstLook)
		defer cancel()
	}
	n.monitor.Measure(look)
	return nil
}

// firstLook is how long the start of a member waits for GPUs that are slow to answer: what runs here waits for word from the cluster.
const firstLook = 3 * time.Second

func (n *Node) openExecutor(ctx context.Context) error {
	n.capacity = resources.Capacity(uint64(n.o.RunMemory))
	if n.capacity.Memory < uint64(n.o.RunMemory) {
		n.o.Logger.Warn("--run-memory exceeds this machine's memory; offering all of it to runs", "bytes", n.capacity.Memory)
	}
	parent := cgroup.Parent{Name: cgroup.ParentName(n.o.DataDir), Memory: int64(n.capacity.Memory)}
	if n.o.NoCgroups {
		parent = cgroup.Parent{}
	}
	if err := cgroup.Vacate(); err != nil {
		n.o.Logger.Warn("prepare the node's cgroup for experiments", "error", err)
	}
	var err error
	n.runner, err = executor.Open(executor.Options{
		AttemptsDir: filepath.Join(n.o.DataDir, "attempts"), Supervisor: n.o.Supervisor, BootID: n.boot, Logger: n.o.Logger,
		Parent: parent,
	})
	if err != nil {
		return err
	}
	if n.found, err = n.runner.Recover(ctx); err != nil {
		return err
	}
	n.tryProcesses(ctx, n.runner.Supervisor())
	n.tryAccess()
	return n.refuseRemoved(n.id)
}

func (n *Node) openCluster(ctx context.Context) error {
	o := cluster.Options{
		Dir: n.o.DataDir, Identity: n.id, Mesh: n.mesh, Peers: n.peerList, GossipAddr: n.o.Gossip, Advertise: n.o.Advertise,
		Self: n.self, Disk: n.o.Disk, DiskOf: health.DiskOf, DiskAdviceOf: health.DiskAdviceOf, UnavailableOf: health.UnavailableOf, Health: n.word, Logger: n.o.Logger, At: n.o.At, Clock: n.o.Clock,
		Tuning: cluster.Tuning{Gossip: membership.GossipTuning{ForgetDead: n.o.Forget}}, Finishing: worker.Interrupted(n.found, n.boot),
		DiskMeter: n.o.DiskMeter, Passes: n.o.Passes,
	}
	if n.o.Join == "" {
		o.Found = &cluster.Founding{Name: n.o.ClusterName, Accounts: n.o.Accounts, Account: localtoken.Account()}
	} else {
		o.Join = &cluster.Joining{Peer: httpserver.FindMesh(ctx, n.o.Join)}
		if n.o.JoinToken != "" {
			token, err := mesh.ParseJoinToken(n.o.JoinToken)
			if err != nil {
				return fmt.Errorf("join token: %w", err)
			}
			o.Join.Token = token
		}
	}
	open := cluster.Open
	if n.o.Replace && datadir.Admitted(n.o.DataDir) {
		open = n.replaceCluster
	}
	member, err := open(ctx, o)
	if err != nil {
		return err
	}
	n.memberMu.Lock()
	n.member = member
	n.memberMu.Unlock()
	n.closers.add("cluster", member.Close)
	return nil
}

// selectRuns ensures that the runs on disk are those of the node's cluster.
func (n *Node) selectRuns(context.Context) error {
	// A replaced cluster had no experiments, and unsettled attempts may still use their
	// directories.
	takeOver := n.o.Replace || len(n.found) > 0
	if err := datadir.SelectRuns(n.o.DataDir, n.member.ClusterID(), takeOver); err != nil {
		return fmt.Errorf("separate this cluster's runs from those of other clusters: %w; fix that, or choose another directory with --data", err)
	}
	return nil
}

func (n *Node) openHandlers(context.Context) error {
	logger := n.o.Logger
	dial := func(ctx context.Context, id string) (net.Conn, error) { return n.member.DialPeer(ctx, id, "peer") }
	n.peers = peer.NewClient(dial, logger.With("component", "peers"))
	n.machines = &status.Machines{Member: n.member, Peers: n.peers, Logger: logger.With("component", "machines")}
	n.vault = &vault.Vault{Key: n.sealed, Self: n.member.ID(), State: n.member.State(), Commit: n.member.Commit, Announce: n.member.Announce, Logger: logger.With("component", "secrets")}
	n.code = &codestore.Store{Dir: filepath.Join(n.o.DataDir, "uploads"), Trees: n.archive, View: n.member.State().View, Budget: n.budget, Logger: logger.With("component", "code")}
	n.gate = runaccess.New(n.archive, n.code, n.member.State().View, n.vault.Masked)
	n.notifier = notify.New(notify.Options{
		Cluster: n.member, Health: n.machines.Health, Self: n.member.ID(), Open: n.vault.Open, Allow: n.o.NotifyAllow, URL: n.publicURL, Logger: logger.With("component", "notifications"),
	})
	n.attach = &attach.Proxy{Self: n.member.ID(), Runner: n.runner, Peers: n.peers, GPUs: n.monitor.Reading, Logger: logger.With("component", "interactive")}
	n.memory = &health.GPUMemory{State: n.member.State(), Monitor: n.monitor, Owners: n.owners, Kill: n.runner.Revoke, Logger: logger.With("component", "GPU memory")}
	telemetry := results.NewTelemetry(n.monitor.Reading, filepath.Join(n.o.DataDir, "telemetry"), logger.With("component", "telemetry"))
	n.stalls = stall.New(stall.Options{
		Self: n.member.ID(), View: n.member.State().View, Commit: n.member.Commit, Runner: n.runner, Peers: n.peers,
		RunsDir: filepath.Join(n.o.DataDir, worker.RunsDir), Floor: n.o.StallAfter, Utilization: telemetry.Utilization, Logger: logger.With("component", "stalls"),
	})
	n.charts = &results.Charts{
		Overdue: n.stalls.Overdue,
		Running: n.runner.Running,
		Self:    n.member.ID(), Member: n.member, Peers: n.peers, RunsDir: filepath.Join(n.o.DataDir, "runs"), CacheDir: filepath.Join(n.o.DataDir, "metrics"),
		Files: n.gate.Shared(), Logger: logger.With("component", "metrics"), Away: roster{n.member}.away, Commit: n.member.Commit, Reading: n.memory.SeenBy,
		Telemetry: telemetry, Masks: n.gate.Masks, Local: n.archive, SQLite: mlflowdb.Read,
	}
	n.gpuLoads = &health.GPULoads{Self: n.member.ID(), State: n.member.State(), Reading: n.monitor.Reading, Peak: n.memory.Peak, Commit: n.member.Commit, Logger: logger.With("component", "GPU load")}
	n.programs = upgrade.New(n.o.DataDir, n.o.Version, n.member, n.peers, logger.With("component", "upgrade"))
	own := localtoken.Access(n.id.ID(), n.token)
	n.kitInventory = &kit.Inventory{Kit: n.o.Kit, Self: n.member.ID(), View: n.member.State().View, Peers: n.peers, Logger: logger.With("component", "kit")}
	n.doctor = &doctor.Cluster{
		Self: n.member.ID(), View: n.member.State().View, Peers: n.peers, NoExec: n.o.NoExec, Unable: n.cannotRun, Certificates: n.certs,
		Logger: logger.With("component", "doctor"),
	}
	err := n.openInputs()
	if err != nil {
		return err
	}
	datadir.ReserveInodes(n.o.DataDir, n.o.DiskMeter)
	n.storage = storage.New(storage.Options{
		SharedDirs: func() []string { return worker.SharedDirs(n.o.DataDir) },
		Member:     n.member, Peers: n.peers, Archive: n.archive, Trees: n.inputs.API, Cache: n.inputs.Space, Budget: n.budget, Health: n.machines.Health, Logger: logger.With("component", "storage"),
	})
	n.doctor.LargerDisk = n.storage.LargerDisk
	n.doctor.Storage = func(ctx context.Context) []api.MachineStorage {
		return n.storage.Report(ctx, n.member.State().View(), "").Machines
	}
	imports := &importer.Importer{
		Member: n.member, RunsDir: filepath.Join(n.o.DataDir, worker.RunsDir), Archive: n.archive, Code: n.code, LogPath: n.runner.LogPath,
		Budget: n.budget.For(filepath.Join(n.o.DataDir, worker.RunsDir)), Charts: n.charts, Logger: logger.With("component", "import"),
	}
	n.api, err = server.New(server.Options{
		Storage: n.storage, Imports: imports, Secrets: n.vault, Runs: n.archive, Code: n.code, Programs: n.programs, Kit: n.kitInventory.Get, Trees: n.inputs.API, Stacks: n.stalls,
		Cluster: &status.Cluster{Member: n.member, NodeName: n.o.Name, URL: n.publicURL}, Machines: n.machines, Charts: n.charts, Joins: &joins{node: n}, Notifier: n.notifier, Attachments: n.attach,
		Bootstrap: &server.Bootstrap{Binary: proc.Executable, Certificate: n.certs.Get},
		Version:   n.o.Version, NodeName: n.o.Name, NodeID: n.member.ID(), Logger: logger,
		Local: &own, KnownHost: n.knownHost, Check: n.doctor.Check, NoUI: n.o.NoUI, Pages: ui.Handler(), Environments: n.inputs.API,
	})
	if err != nil {
		return fmt.Errorf("open the API: %w", err)
	}
	n.front = httpserver.New(httpserver.Options{
		Listener: n.http, Cert: n.certs.Get, Handler: httpserver.AdvertiseMesh(n.mesh.Addr(), n.refuseBelowFloor(n.api.Handler())), PlainHTTP: n.o.PlainHTTP, Logger: logger.With("component", "http"),
	})
	return n.announce()
}

// announce writes DATA/node.json, where the programs of this machine look for their node.
func (n *Node) announce() error {
	n.closers.add("node.json", func() error { return datadir.RemoveRunning(n.o.DataDir) })
	running := datadir.Running{PID: os.Getpid(), Node: n.member.ID(), Name: n.o.Name, HTTP: n.URL(), Mesh: n.member.Address(n.mesh.Addr())}
	if r := n.monitor.Reading(); r.Source == "simulated" {
		running.SimulatedGPUs = len(r.GPUs)
	}
	return datadir.WriteRunning(n.o.DataDir, running)
}

// Member is this node's membership, through which tests read and change the state.
func (n *Node) Member() *cluster.Member { return n.member }

// Close frees what New has opened, for a node that is not run.
func (n *Node) Close() error { return n.closers.closeAll() }

func (n *Node) self() fsm.Node {
	r := n.monitor.Reading()
	self := fsm.Node{
		Name: n.o.Name, HTTP: n.http.Addr().String(), NoExec: n.o.NoExec || !n.cannotRun().IsZero(), NoUI: n.o.NoUI, GPUs: inventory(r),
		CPUSlots: n.o.CPUSlots, Labels: n.o.Labels, BootID: n.boot, Version: n.o.Version, Marks: n.marks, SealKey: n.sealed.PublicKey().Bytes(),
		Certificates: n.certs.Trust(), Capacity: n.capacity,
	}
	n.memberMu.Lock()
	member := n.member
	n.memberMu.Unlock()
	var old *fsm.Node
	if member != nil { // it is asked for while there is none yet
		v := member.State().View()
		old = v.Node(member.ID())
		if v.Version() >= fsm.Version20 {
			self.Account = localtoken.Account()
		}
	}
	if old != nil && awaited(r) {
		self.GPUs = old.GPUs // they are not gone because their driver is slow, or hangs
	}
	self.Platform = n.platform(r, old)
	n.kit.Describe(&self, old)
	return self
}

// shareData opens the way to the data sets. Without them the node works all the same.
func (n *Node) shareData(ctx context.Context) error {
	if n.o.NoExec {
		return nil
	}
	if err := datadir.Share(n.o.DataDir); err != nil {
		n.o.Logger.WarnContext(ctx, "other accounts on this machine cannot read the datasets that runs download", "error", err)
	}
	return nil
}
