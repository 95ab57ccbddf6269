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
	"context"
	"crypto/hpke"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/node/internal/leader"
	"github.com/deveronica/cvlab/node/internal/notify"
	"github.com/deveronica/cvlab/node/worker"
	"github.com/deveronica/cvlab/ui"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server"
	"github.com/deveronica/cvlab/ui/server/signin"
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
	marks    []string        // what tells this machine from others, for them
	sealed   hpke.PrivateKey // opens secrets that were sealed for this machine
	vault    *vault
	gate     *runaccess.Gate
	token    string
	certs    *certificates

	member  *cluster.Member
	monitor *gpu.Monitor
	kit     *kitWatch
	runner  *executor.Runner
	found   []executor.Found
	archive *archive.Archive
	peers   *peers
	api     *server.Server
	front   *httpServer
	ready   chan struct{}
	rejoin  chan *Rejoin
	left    chan struct{} // filled when the node has left its cluster

	machines *machines
	charts   *charts
	gpuLoads *gpuLoads
	memory   *gpuMemory
	code     *code
	programs *programs
	notifier *notify.Notifier
	attach   *attachments

	unable message.Message // why it runs no experiments; zero if it does

	memberMu sync.Mutex // the monitor asks for held GPUs before there is a member
}

// New opens everything a node needs. It may block while the machine is being admitted to a cluster.
func New(ctx context.Context, o Options) (*Node, error) {
	hostname, err := os.Hostname()
	if err != nil {
		return nil, fmt.Errorf("find the host name: %w; give one with --name", err)
	}
	if o, err = o.withDefaults(hostname, runtime.NumCPU()); err != nil {
		return nil, optionError{err}
	}
	n := &Node{o: o, ready: make(chan struct{}), rejoin: make(chan *Rejoin, 1), left: make(chan struct{}, 1), peerList: membership.NewPeerList()}
	for _, step := range []func(context.Context) error{
		n.openData, n.openPorts, n.openMachine, n.openExecutor, n.openCluster, n.openArchive, n.openHandlers, n.shareData,
	} {
		if err := step(ctx); err != nil {
			return nil, errors.Join(err, n.closers.closeAll())
		}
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
		return fmt.Errorf("make the data directory: %w; choose another one with --data", err)
	}
	if err := n.checkFilesystem(dir); err != nil {
		return err
	}
	lockFile, err := lock(dir)
	if err != nil {
		return err
	}
	n.closers.add("lock", lockFile.Close)
	if err := finishLeaving(dir); err != nil {
		return err
	}
	if err = n.openIdentity(); err != nil {
		return err
	}
	if n.token, err = loadToken(dir, n.o.Logger); err != nil {
		return err
	}
	if n.boot = n.o.BootID; n.boot == "" {
		n.boot, err = supervisor.BootID()
	}
	return err
}

func (n *Node) openPorts(context.Context) error {
	own, err := n.id.CertificateFor(n.names()...)
	if err != nil {
		return fmt.Errorf("make the certificate of the HTTP port: %w", err)
	}
	n.certs = &certificates{own: own, certFile: n.o.TLSCert, keyFile: n.o.TLSKey, logger: n.o.Logger.With("component", "http")}
	if n.http, err = net.Listen("tcp", n.o.HTTP); err != nil {
		return fmt.Errorf("listen for HTTP: %w; is another node running here, or Triton, which takes 8000 to 8002? choose another port with --http", err)
	}
	n.closers.add("HTTP port", func() error {
		if err := n.http.Close(); !errors.Is(err, net.ErrClosed) {
			return err
		}
		return nil
	})
	n.mesh, err = mesh.Listen(mesh.Options{Addr: n.o.Mesh, Identity: n.id, Logger: n.o.Logger, Membership: n.peerList})
	if err != nil {
		return fmt.Errorf("listen for other nodes: %w; is another node running here, or Triton, which takes 8000 to 8002? choose another port with --mesh", err)
	}
	n.closers.add("mesh", n.mesh.Close)
	return nil
}

func (n *Node) openMachine(ctx context.Context) error {
	var err error
	n.monitor, err = gpu.Open(ctx, gpu.Options{
		Simulated: n.o.SimulatedGPUs, SimulatedFile: n.o.SimulatedFile, NodeID: n.id.ID(), Held: n.heldGPUs, Pretended: n.pretended,
		DataDir: n.o.DataDir, Logger: n.o.Logger,
	})
	if err != nil {
		return fmt.Errorf("look for GPUs: %w", err)
	}
	n.closers.add("GPU monitor", n.monitor.Close)
	if !n.o.Kit.UV {
		_, lookErr := exec.LookPath("uv")
		n.o.Kit.UV = lookErr == nil
	}
	n.kit = newKitWatch(n.o.Kit, n.o.Logger.With("component", "kit"))
	look := ctx
	if Admitted(n.o.DataDir) { // the cluster knows its GPUs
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
	var err error
	n.runner, err = executor.Open(executor.Options{
		AttemptsDir: filepath.Join(n.o.DataDir, "attempts"), Supervisor: n.o.Supervisor, BootID: n.boot, Logger: n.o.Logger,
	})
	if err != nil {
		return err
	}
	if n.found, err = n.runner.Recover(ctx); err != nil {
		return err
	}
	n.tryProcesses(ctx, n.runner.Supervisor())
	return n.refuseRemoved(n.id)
}

func (n *Node) openCluster(ctx context.Context) error {
	o := cluster.Options{
		Dir: n.o.DataDir, Identity: n.id, Mesh: n.mesh, Peers: n.peerList, GossipAddr: n.o.Gossip, Advertise: n.o.Advertise,
		Self: n.self, Disk: n.o.Disk, DiskOf: diskOf, UnavailableOf: missingOf, Health: n.word, Logger: n.o.Logger, At: n.o.At, Clock: n.o.Clock,
		Tuning: cluster.Tuning{Gossip: membership.GossipTuning{ForgetDead: n.o.Forget}},
	}
	if n.o.Join == "" {
		o.Found = &cluster.Founding{Name: n.o.ClusterName, Accounts: n.o.Accounts}
	} else {
		o.Join = &cluster.Joining{Peer: findMesh(ctx, n.o.Join)}
		if n.o.JoinToken != "" {
			token, err := mesh.ParseJoinToken(n.o.JoinToken)
			if err != nil {
				return fmt.Errorf("join token: %w", err)
			}
			o.Join.Token = token
		}
	}
	open := cluster.Open
	if n.o.Replace && Admitted(n.o.DataDir) {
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

func (n *Node) openHandlers(context.Context) error {
	logger := n.o.Logger
	dial := func(ctx context.Context, id string) (net.Conn, error) { return n.member.DialPeer(ctx, id, "peer") }
	n.peers = newPeers(dial, logger.With("component", "peers"))
	n.machines = &machines{member: n.member, peers: n.peers, logger: logger.With("component", "machines")}
	n.vault = &vault{key: n.sealed, self: n.member.ID(), state: n.member.State(), commit: n.member.Commit, announce: n.member.Announce, logger: logger.With("component", "secrets")}
	n.gate = runaccess.New(n.archive, n.member.State().View, n.vault.Values)
	n.notifier = notify.New(notify.Options{
		Cluster: n.member, Health: n.machines.Health, Self: n.member.ID(), Open: n.vault.open, Allow: n.o.NotifyAllow, Logger: logger.With("component", "notifications"),
	})
	n.attach = &attachments{self: n.member.ID(), runner: n.runner, peers: n.peers, gpus: n.monitor.Reading, logger: logger.With("component", "interactive")}
	n.memory = &gpuMemory{state: n.member.State(), monitor: n.monitor, owners: n.owners, kill: n.runner.Revoke, logger: logger.With("component", "GPU memory")}
	n.charts = &charts{
		self: n.member.ID(), member: n.member, peers: n.peers, runs: filepath.Join(n.o.DataDir, "runs"), cache: filepath.Join(n.o.DataDir, "metrics"),
		files: n.gate.Shared(), logger: logger.With("component", "metrics"), away: n.away, commit: n.member.Commit, memory: n.memory,
		telemetry: newTelemetry(n.monitor, filepath.Join(n.o.DataDir, "telemetry"), logger.With("component", "telemetry")),
	}
	n.gpuLoads = &gpuLoads{self: n.member.ID(), state: n.member.State(), reading: n.monitor.Reading, peak: n.memory.peak, commit: n.member.Commit, logger: logger.With("component", "GPU load")}
	n.code = &code{dir: filepath.Join(n.o.DataDir, "uploads"), trees: n.archive, logger: logger.With("component", "code")}
	n.programs = newPrograms(n.o, n.member, n.peers)
	own := ownAccess(n.id.ID(), n.token)
	inventory := &kitInventory{kit: n.o.Kit, self: n.member.ID(), view: n.member.State().View, peers: n.peers, logger: logger.With("component", "kit")}
	var err error
	n.api, err = server.New(server.Options{
		Secrets: n.vault, Runs: n.archive, Code: n.code, Programs: n.programs, Kit: inventory.get,
		Cluster: &clusterView{Member: n.member, name: n.o.Name}, Machines: n.machines, Charts: n.charts, Joins: &joins{node: n}, Notifier: n.notifier, Attachments: n.attach,
		Imports: &importer{member: n.member, runs: filepath.Join(n.o.DataDir, "runs"), logger: n.o.Logger.With("component", "import")},
		Version: n.o.Version, NodeName: n.o.Name, NodeID: n.member.ID(), Logger: logger,
		Local: &own, AllowedHosts: n.allowedHosts, NoUI: n.o.NoUI, Pages: ui.Handler(),
	})
	if err != nil {
		return fmt.Errorf("open the API: %w", err)
	}
	n.front = newHTTPServer(httpServerOptions{
		listener: n.http, cert: n.certs.get, handler: n.tellMesh(n.api.Handler()), plainHTTP: n.o.PlainHTTP, logger: logger.With("component", "http"),
	})
	return n.announce()
}

// announce writes DATA/node.json, where the programs of this machine look for their node.
func (n *Node) announce() error {
	data, err := marshalRunning(Running{
		PID: os.Getpid(), Node: n.member.ID(), Name: n.o.Name, HTTP: n.URL(), Mesh: n.member.Address(n.mesh.Addr()),
	})
	if err != nil {
		return err
	}
	path := filepath.Join(n.o.DataDir, "node.json")
	n.closers.add("node.json", func() error {
		if r, err := ReadRunning(n.o.DataDir); err != nil || r.PID != os.Getpid() {
			return nil // not ours any more
		}
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	})
	return atomicfile.Write(path, data, 0o644)
}

// Run runs the node until ctx ends or a part of it fails. Experiments that run here go on.
func (n *Node) Run(ctx context.Context) error {
	orders := make(chan worker.Order, 64)
	l := leader.New(leader.Options{
		Cluster: n.member, Health: &leaderHealth{machines: n.machines, member: n.member}, Logger: n.o.Logger.With("component", "leader"),
		Self: n.member.ID(), Voters: n.voters, Lease: leader.LeaseTimes(n.o.Lease),
	})
	renew := &renewals{member: n.member, peers: n.peers, leader: l, others: n.members}
	w := worker.New(worker.Options{
		Checkpoints: n.archive,
		Renewals: renew, Fences: n.runner, At: n.o.At,
		Cluster: n.member, Processes: n.runner, Records: n.runner, Found: n.found, Orders: orders, BootID: n.boot,
		Results: n.charts.Final, GPULoad: n.gpuLoads.of, KitFailed: n.kit.again, Logger: n.o.Logger.With("component", "worker"),
		Jobs: worker.JobConfig{
			Secrets: n.vault.Values, Earlier: jobFiles{n.gate},
			Login: func(ctx context.Context) map[string]string {
				return worker.Login(ctx, n.o.Logger.With("component", "worker"))
			}, Environments: n.o.Environments,
			ServerURL: n.URL(), AccessToken: func(attempt fsm.Token) (string, error) { return signin.NewAttemptToken(n.id, attempt) },
			RunsDir: filepath.Join(n.o.DataDir, "runs"), NodeName: n.o.Name, NodeUser: account(), Kit: n.o.Kit, Code: n.code, CodeDir: filepath.Join(n.o.DataDir, "code"),
		},
	})
	n.kit.code, n.kit.try = w.KitCode, w.TryKit
	n.machines.keeper = w // before anybody can ask: the servers start below
	aside := asides(n.found, n.runner.QuarantineDir())
	if !n.unable.IsZero() {
		aside = append(aside, n.unable)
	}
	peer := &peerServer{state: n.member.State(), machines: n.machines, charts: n.charts, programs: n.programs, kit: n.o.Kit, renewals: renew, attach: n.attach, who: mesh.PeerID, logger: n.o.Logger.With("component", "peers")}
	announce := &announcer{announce: n.member.Announce, changed: n.monitor.Changed, kit: n.kit.news, logger: n.o.Logger}
	keys := &credentials{member: n.member, own: ownAccess(n.id.ID(), n.token)}
	systemd := &notifier{ready: n.ready, alive: n.alive, ends: func() bool { return ctx.Err() != nil }, logger: n.o.Logger}
	wake := &awake{busy: func() bool { return len(n.runner.Running()) > 0 }, hold: holdAwake, every: 10 * time.Second, logger: n.o.Logger}
	reports := &healthReporter{member: n.member, monitor: n.monitor, disk: n.member, held: n.holds, shared: n.memory.use, far: n.charts.Here, begins: w.Begins, alerts: func() nodeAlerts { return n.alerts(w, aside) }, logger: n.o.Logger}
	was := &former{dataDir: n.o.DataDir, member: n.member, renamed: n.member.Reannounce, logger: n.o.Logger.With("component", "node")}
	disk := &runDisk{member: n.member, archive: n.archive, charts: n.charts, running: n.runner.Running, logger: n.o.Logger.With("component", "files")}
	err := runStages(ctx,
		[]loop{{"mesh", n.runMesh}},
		[]loop{{"cluster", n.member.Run}},
		[]loop{
			{"GPU monitor", n.monitor.Run},
			{"executor", n.runner.Run},
			{"old records", n.runner.Tidy},
			{"peer server", func(ctx context.Context) error { return peer.Run(ctx, n.member.PeerListener()) }},
			{"archive", func(ctx context.Context) error { return n.archive.Run(ctx, n.mesh.Accept(archive.Protocol)) }},
		},
		[]loop{
			{"HTTP server", n.front.Run},
			{"leader", l.Run},
			{"worker", w.Run},
			{"orders", func(ctx context.Context) error { return n.peers.followOrders(ctx, n.member, orders) }},
			{"inventory", announce.Run},
			{"kit", n.watchKit},
			{"credentials", keys.Run},
			{"health reports", reports.Run},
			{"metrics", n.charts.Run},
			{"telemetry", n.charts.telemetry.Run},
			{"GPU load", n.gpuLoads.Run},
			{"GPU memory", n.memory.Run},
			{"trials", (&trialWatcher{charts: n.charts, logger: n.o.Logger.With("component", "search")}).Run},
			{"results", (&reporter{charts: n.charts, logger: n.o.Logger.With("component", "metrics")}).Run},
			{"disk space of runs", disk.Run},
			{"keep times", (&keepTimes{member: n.member, logger: n.o.Logger.With("component", "files")}).Run},
			{"systemd", systemd.Run},
			{"notifications", n.notifier.Run},
			{"interactive work", n.attach.Run},
			{"sleep", wake.Run},
			{"secrets", n.vault.Run},
			{"join", n.awaitRejoin},
			{"former identity", was.Run},
			{"readiness", func(ctx context.Context) error { close(n.ready); <-ctx.Done(); return nil }},
		})
	n.peers.close()
	if errors.Is(err, raftlog.ErrDisk) {
		if left := n.closers.closeHung(); left != nil {
			n.o.Logger.Warn("the node ends with what waits for the disk", "left", left)
		}
		return err
	}
	switch {
	case errors.Is(err, cluster.ErrRemoved):
		err = n.removed(err)
	case errors.Is(err, cluster.ErrOutdated):
		n.freezeUnleased()
	}
	return errors.Join(err, n.closers.closeAll())
}

// runMesh runs the mesh. The cluster member closes it when it cuts the node off from the others, and then ends with the reason.
func (n *Node) runMesh(ctx context.Context) error {
	err := n.mesh.Run(ctx)
	if err == nil {
		<-ctx.Done()
	}
	return err
}

// Member is this node's membership, through which tests read and change the state.
func (n *Node) Member() *cluster.Member { return n.member }

// Close frees what New has opened, for a node that is not run.
func (n *Node) Close() error { return n.closers.closeAll() }

// alive asks the node over its own port, as a user would.
func (n *Node) alive(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, n.URL()+"/healthz", nil)
	if err != nil {
		return fmt.Errorf("ask myself: %w", err)
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 10 * time.Second}
	resp, err := client.Do(req)
	if err != nil {
		return fmt.Errorf("ask myself: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("ask myself: %s", resp.Status)
	}
	return nil
}

func (n *Node) self() fsm.Node {
	r := n.monitor.Reading()
	self := fsm.Node{
		Name: n.o.Name, HTTP: n.http.Addr().String(), NoExec: n.o.NoExec || !n.unable.IsZero(), NoUI: n.o.NoUI, GPUs: inventory(r),
		CPUSlots: n.o.CPUSlots, Labels: n.o.Labels, BootID: n.boot, Version: n.o.Version, Marks: n.marks, SealKey: n.sealed.PublicKey().Bytes(),
		Certificates: n.certs.trust(),
	}
	n.memberMu.Lock()
	member := n.member
	n.memberMu.Unlock()
	var old *fsm.Node
	if member != nil { // it is asked for while there is none yet
		old = member.State().View().Node(member.ID())
	}
	if old != nil && awaited(r) {
		self.GPUs = old.GPUs // they are not gone because their driver is slow, or hangs
	}
	n.kit.describe(&self, old)
	return self
}
