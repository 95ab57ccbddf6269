package node

import (
	"context"
	"net"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/runfiles"
	"github.com/deveronica/cvlab/node/worker"
)

func (n *Node) openArchive(context.Context) error {
	var err error
	var best runfiles.BestRuns
	n.archive, err = archive.New(archive.Options{
		Dir: filepath.Join(n.o.DataDir, "archive"), RunsDir: filepath.Join(n.o.DataDir, "runs"), Self: n.member.ID(),
		Records: func(token string) string { return filepath.Dir(n.runner.LogPath(token)) },
		Cluster: archiveCluster{n.member}, Who: mesh.PeerID, Logger: n.o.Logger.With("component", "archive"),
		Job: n.jobState, Resumable: func(run runs.Ref) bool { return runs.Needed(n.member.State().View(), run.Token) },
		Retired:    func(run runs.Ref) bool { return runs.Retired(n.member.State().View(), run.Token) },
		Deleted:    func(run runs.Ref) fsm.DeletedFiles { return deletedFiles(n.member.State().View(), run) },
		Important:  func(id uint64) bool { return best.Important(n.member.State().View(), id) },
		Classifier: saves.Classifier{}, Observe: n.saves.Observe, HoldsMetrics: formats.Holds,
		CopyWithin: func(run runs.Ref) time.Duration { return copyWithin(n.member.State().View(), run) },
		Copies:     n.o.MirrorCopies, Rate: n.o.MirrorRate, Size: n.o.ArchiveSize, Budget: n.budget, Lend: n.member.LendReserve, Code: n.neededCode,
		Passes: n.o.Passes,
	})
	if err != nil {
		return err
	}
	n.closers.add("archive", n.archive.Close)
	return nil
}

// deletedFiles implements archive.Options.Deleted.
func deletedFiles(v fsm.View, run runs.Ref) fsm.DeletedFiles {
	if a := v.Attempt(run.Token); a != nil {
		return a.Deleted
	}
	return nil
}

// copyWithin implements archive.Options.CopyWithin. No save waits if the attempt may soon have to
// continue elsewhere.
func copyWithin(v fsm.View, run runs.Ref) time.Duration {
	a, e := v.Attempt(run.Token), v.Experiment(run.Experiment)
	if a == nil || e == nil || a.Pause != nil || !a.Preempting.IsZero() {
		return 0
	}
	for _, part := range a.Parts() {
		if node := v.Node(part.Node); node != nil && node.Draining {
			return 0
		}
	}
	return v.Spec(e).CopyBound()
}

// jobState implements archive.Options.Job.
func (n *Node) jobState(token string) archive.Job {
	running := slices.Contains(n.runner.Running(), token) // first: the exit is recorded before this changes
	exit, err := supervisor.ReadExit(filepath.Dir(n.runner.LogPath(token)))
	switch {
	case err != nil && running:
		return archive.Job{State: archive.JobRunning}
	case err != nil || exit.Code < 0:
		return archive.Job{State: archive.JobLost}
	}
	return archive.Job{State: endOf(exit), Started: exit.StartedAt, Ended: exit.EndedAt}
}

func endOf(exit supervisor.Exit) archive.JobState {
	switch {
	case worker.StoppedForPause(exit): // whatever its SIGTERM handler exited with
		return archive.JobKilled
	case exit.Code == 0:
		return archive.JobSucceeded
	case exit.Signal != 0 || exit.Code == 128+int(syscall.SIGKILL): // the latter through a shell
		return archive.JobKilled
	}
	return archive.JobFailed
}

// keepCode is how long after its end the code of an experiment without files is protected.
const keepCode = 30 * 24 * time.Hour

// neededCode implements archive.Options.Code.
func (n *Node) neededCode() (needed map[archive.Digest]bool, complete bool) {
	freshness, _ := n.member.Freshness()
	return neededCode(n.member.State().View(), n.member.Now()), freshness == cluster.Fresh
}

// neededCode returns the shipped code of the experiments that are unfinished, recent, or still have
// their files. A run directory keeps only the code files that its job has changed.
func neededCode(v fsm.View, now time.Time) map[archive.Digest]bool {
	needed := map[archive.Digest]bool{}
	for e := range v.Experiments() {
		if e.Status.Ended() && !e.HasFiles() && now.Sub(e.EndedAt) > keepCode {
			continue
		}
		if s := v.Spec(e); s.Code != "" && v.CodeDeletedAt(s.Code) == 0 {
			if d, err := archive.ParseDigest(s.Code); err == nil {
				needed[d] = true
			}
		}
	}
	return needed
}

// archiveCluster is the cluster member as the archive needs it.
type archiveCluster struct{ member *cluster.Member }

// Peers implements archive.Cluster.
func (c archiveCluster) Peers() []archive.Peer {
	var peers []archive.Peer
	for _, m := range c.member.Members() {
		if m.Registered && m.ID != c.member.ID() {
			peers = append(peers, archive.Peer{ID: m.ID, Away: m.Alive == cluster.Dead || m.Alive == cluster.Unknown, Unheard: m.Alive == cluster.Unknown})
		}
	}
	return peers
}

// Dial implements archive.Cluster.
func (c archiveCluster) Dial(ctx context.Context, node string) (net.Conn, error) {
	return c.member.DialPeer(ctx, node, archive.Protocol)
}

// Running implements archive.Cluster.
func (c archiveCluster) Running() []runs.Ref {
	var list []runs.Ref
	for a := range c.member.State().View().Open(c.member.ID()) {
		list = append(list, c.own(a))
	}
	return list
}

// Made implements archive.Cluster.
func (c archiveCluster) Made(after uint64) (list []runs.Ref, now uint64) {
	v := c.member.State().View()
	changed := v.Experiments()
	if after > 0 {
		changed = v.Modified(after)
	}
	for e := range changed {
		if e.Attempts == 0 {
			continue
		}
		for a := range v.Attempts(e.ID) {
			if rank := a.Rank(c.member.ID()); rank >= 0 && !a.FilesDeleted && !a.Parts()[rank].Open() {
				list = append(list, c.own(a))
			}
		}
	}
	return list, v.Index()
}

func (c archiveCluster) own(a *fsm.Attempt) runs.Ref {
	run := runs.Of(a)
	run.Node = c.member.ID()
	return run
}

// Deleted implements archive.Cluster.
func (c archiveCluster) Deleted(run runs.Ref) bool {
	a := c.member.State().View().Attempt(run.Token)
	return a != nil && a.FilesDeleted
}

// Changed implements archive.Cluster.
func (c archiveCluster) Changed() <-chan struct{} { return c.member.State().Changed() }

// Over implements archive.Cluster. An attempt that is not in the state was forgotten, and is over, unless it is newer than this replica.
func (c archiveCluster) Over(run runs.Ref) bool {
	v := c.member.State().View()
	a := v.Attempt(run.Token)
	if a == nil {
		_, _, epoch := v.Cluster()
		return !fsm.Token{RecoveryEpoch: epoch, Index: v.Index()}.Less(run.Token)
	}
	rank := a.Rank(run.Node)
	return rank < 0 || !a.Parts()[rank].Open()
}
