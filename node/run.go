package node

import (
	"context"
	"errors"
	"net/http"
	"path/filepath"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/archive/treesync"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/doctor"
	"github.com/deveronica/cvlab/node/internal/dispatch"
	"github.com/deveronica/cvlab/node/internal/health"
	"github.com/deveronica/cvlab/node/internal/httpserver"
	"github.com/deveronica/cvlab/node/internal/leader"
	"github.com/deveronica/cvlab/node/internal/localtoken"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/node/internal/resources"
	"github.com/deveronica/cvlab/node/internal/results"
	"github.com/deveronica/cvlab/node/internal/runfiles"
	"github.com/deveronica/cvlab/node/internal/staging"
	"github.com/deveronica/cvlab/node/internal/systemd"
	"github.com/deveronica/cvlab/node/worker"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// Run runs the node until ctx ends or a part of it fails. Experiments that run here go on.
func (n *Node) Run(ctx context.Context) error {
	orders := make(chan worker.Order, 64)
	l := leader.New(leader.Options{
		Cluster: n.member, Health: &leaderHealth{machines: n.machines, member: n.member}, Logger: n.o.Logger.With("component", "leader"),
		Self: n.member.ID(), Voters: roster{n.member}.voters, Lease: leader.LeaseTimes(n.o.Lease), Confirmed: n.inputs.API.Confirmed,
	})
	renew := &dispatch.Renewals{Member: n.member, Peers: n.peers, Leader: l, Others: roster{n.member}.members}
	diskGuard := n.newDiskGuard()
	guard := resources.NewGuard(resources.Options{
		Self: n.member.ID(), Capacity: n.capacity, View: n.member.State().View, Runner: n.runner, Shortages: n.shortages, ShmDir: n.o.ShmDir,
		Unified: n.memory.Unified, Logger: n.o.Logger.With("component", "resources"),
	})
	staged := &staging.Area{
		Archive: n.archive, Self: n.member.ID(), State: n.member.State(), Commit: n.member.Commit,
		RunsDir: filepath.Join(n.o.DataDir, worker.RunsDir), Budget: n.budget.For(filepath.Join(n.o.DataDir, worker.RunsDir)), Logger: n.o.Logger.With("component", "staging"),
	}
	w := worker.New(worker.Options{
		Checkpoints: staged, Unfinished: staged.Measure, Saved: n.saves.Saved, Progress: n.charts.Here,
		Renewals: renew, Fences: n.runner, At: n.o.At, DiskMeter: n.o.DiskMeter,
		Cluster: n.member, Processes: n.runner, Records: n.runner, Found: n.found, Orders: orders, BootID: n.boot,
		Results: n.charts.Final, ErrorTail: n.charts.ErrorTail, LogTail: n.charts.LogTail, GPULoad: n.gpuLoads.Of, KitFailed: n.kit.Retry, Logger: n.o.Logger.With("component", "worker"),
		GPUFault: n.gpuFault, Crowding: n.crowding, Shortages: n.shortages, Meter: guard, Masks: n.gate.Masks, Unlisted: n.inputs.API.Unlisted,
		Jobs: worker.JobConfig{
			Renumbered: func() bool { return n.monitor.Reading().Renumbered },
			Secrets:    n.vault.Values, Earlier: runfiles.Inputs{Gate: n.gate}, Restorer: staged, Trees: n.inputs.Originals, Servers: n.inputs.Outages,
			Login: func(ctx context.Context) map[string]string {
				return worker.Login(ctx, n.o.Logger.With("component", "worker"))
			}, Environments: n.o.Environments,
			CheckMounts: n.runner.CheckMounts, Share: guard.Share, Budget: staged.Budget, OpenFile: n.gate.Shared().Open,
			ServerURL: n.URL(), AccessToken: func(attempt fsm.Token) (string, error) { return signin.NewAttemptToken(n.id, attempt) },
			RunsDir: filepath.Join(n.o.DataDir, "runs"), NodeName: n.o.Name, NodeUser: localtoken.Account(), Kit: n.o.Kit, Code: n.code, CodeDir: filepath.Join(n.o.DataDir, "code"),
		},
	})
	n.inputs.API.Locate = w.Locate
	n.inputs.Views.Prepare = w.PrepareView
	n.kit.Code = w.KitCode
	n.kit.Try = w.TryKit
	n.doctor.TestJob = func(ctx context.Context) (string, error) { return w.TestJob(ctx, n.runner.RunOnce) }
	n.doctor.Host = &doctor.Host{GPUs: n.monitor.Reading, Held: n.holds, NoAccess: n.noAccess}
	n.doctor.Host.TestGPU = func(ctx context.Context, uuid string, argv []string) (string, []byte, error) {
		return w.TestGPU(ctx, n.runner.RunOnce, uuid, argv)
	}
	n.machines.Worker = w // before anybody can ask: the servers start below
	aside := health.Quarantined(n.found, n.runner.QuarantineDir())
	stream := &dispatch.Orders{State: n.member.State(), Member: n.member, Peers: n.peers, Logger: n.o.Logger.With("component", "peers")}
	mux := http.NewServeMux()
	for _, c := range []interface{ Mount(*http.ServeMux) }{stream, renew, n.machines, n.charts, n.kitInventory, n.programs, n.attach, n.inputs.API, n.stalls, n.doctor, n.storage} {
		c.Mount(mux)
	}
	peers := &peer.Server{Handler: mux, Identify: mesh.PeerID, Logger: n.o.Logger.With("component", "peers")}
	announce := &announcer{announce: n.member.Announce, changed: n.monitor.Changed, kit: n.kit.Changed, logger: n.o.Logger}
	keys := &localtoken.Granter{Member: n.member, Own: localtoken.Access(n.id.ID(), n.token)}
	watchdog := &systemd.Notifier{Ready: n.ready, Alive: func(ctx context.Context) error { return httpserver.Probe(ctx, n.URL()) }, Exiting: func() bool { return ctx.Err() != nil }, Logger: n.o.Logger}
	wake := &systemd.Awake{Busy: func() bool { return len(n.runner.Running()) > 0 }, Hold: systemd.HoldAwake, Every: 10 * time.Second, Logger: n.o.Logger}
	reports := &health.Reporter{Member: n.member, Monitor: n.monitor, Disk: n.member, Outside: n.outside, Progress: n.charts.Here, Starting: w.Begins, Usage: guard.Usage, Inputs: n.inputs.Reporter, Alerts: func() health.NodeAlerts { return n.alerts(w, aside) }, Logger: n.o.Logger}
	outside := &health.OutsideUsage{Self: n.member.ID(), Outside: n.outside, Commit: n.member.Commit, Logger: n.o.Logger.With("component", "GPU load")}
	was := &former{dataDir: n.o.DataDir, member: n.member, renamed: n.member.Reannounce, logger: n.o.Logger.With("component", "node")}
	disk := &runfiles.Cleaner{Member: n.member, Archive: n.archive, Purge: n.code.Purge, Forget: n.charts.Forget, Running: n.runner.Running, Logger: n.o.Logger.With("component", "files")}
	err := runStages(ctx,
		[]loop{{"mesh", n.runMesh}},
		[]loop{{"cluster", n.member.Run}},
		n.fromFloor([]loop{
			{"GPU monitor", n.monitor.Run},
			{"nvidia-uvm", n.monitor.KeepUVM},
			{"executor", n.runner.Run},
			{"old records", n.runner.Tidy},
			{"peer server", func(ctx context.Context) error { return peers.Run(ctx, n.member.PeerListener()) }},
			{"archive", func(ctx context.Context) error { return n.archive.Run(ctx, n.mesh.Accept(archive.Protocol)) }},
			{"datasets and environments", func(ctx context.Context) error { return n.inputs.Run(ctx, n.mesh.Accept(treesync.Protocol)) }},
		}),
		append(n.fromFloor([]loop{
			{"leader", l.Run},
			{"worker", w.Run},
			{"orders", func(ctx context.Context) error { return stream.Follow(ctx, orders) }},
			{"inventory", announce.Run},
			{"kit", n.watchKit},
			{"data directory access", n.watchAccess},
			{"credentials", keys.Run},
			{"health reports", reports.Run},
			{"metrics", n.charts.Run},
			{"reading rules", n.charts.FollowRules},
			{"stalls", n.stalls.Run},
			{"telemetry", n.charts.Telemetry.Run},
			{"GPU load", n.gpuLoads.Run},
			{"outside usage", outside.Run},
			{"GPU memory", n.memory.Run},
			{"resources", guard.Run},
			{"trials", (&results.TrialWatcher{Charts: n.charts, Logger: n.o.Logger.With("component", "search")}).Run},
			{"results", (&results.Reporter{Charts: n.charts, Logger: n.o.Logger.With("component", "metrics")}).Run},
			{"disk space of runs", disk.Run},
			{"staging", staged.Run},
			{"storage", n.storage.Run},
			{"disk guard", diskGuard.Run},
			{"keep times", (&runfiles.Expirer{Member: n.member, Files: n.archive, Logger: n.o.Logger.With("component", "files")}).Run},
			{"files of earlier runs", func(ctx context.Context) error { return n.member.Lead(ctx, n.api.ChooseFiles) }},
			{"notifications", n.notifier.Run},
			{"interactive work", n.attach.Run},
			{"sleep", wake.Run},
			{"secrets", n.vault.Run},
			{"join", n.awaitRejoin},
			{"former identity", was.Run},
		}),
			// These do not wait for the floor. It needs a majority of the machines, and "systemctl start"
			// must return on the first.
			loop{"HTTP server", n.front.Run},
			loop{"systemd", watchdog.Run},
			loop{"readiness", func(ctx context.Context) error { close(n.ready); <-ctx.Done(); return nil }},
		))
	n.peers.Close()
	if errors.Is(err, raftlog.ErrDisk) {
		if left := n.closers.closeHung(); left != nil {
			n.o.Logger.Warn("exiting while operations are still blocked on the disk", "left", left)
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

// runMesh runs the mesh. The cluster member closes it when it cuts the node off from the others,
// and then ends with the reason.
func (n *Node) runMesh(ctx context.Context) error {
	err := n.mesh.Run(ctx)
	if err == nil {
		<-ctx.Done()
	}
	return err
}
