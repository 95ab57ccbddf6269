package node

import (
	"cmp"
	"path/filepath"
	"runtime"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/node/internal/inputs"
	"github.com/deveronica/cvlab/node/internal/localtoken"
	"github.com/deveronica/cvlab/node/worker"
)

// openInputs opens the cache of datasets and environments. It needs the archive, n.code and n.peers.
func (n *Node) openInputs() (err error) {
	logger := n.o.Logger.With("component", "travel")
	n.inputs, err = inputs.Open(inputs.Options{
		DataDir: n.o.DataDir, Member: n.member, Peers: n.peers, Who: mesh.PeerID, Logger: logger,
		Accounts: worker.NewAccountFinder(filepath.Join(n.o.DataDir, worker.RunsDir), logger), NodeUser: localtoken.Account(),
		Runs: n.archive, Snapshot: n.code.Snapshot, RunsDir: filepath.Join(n.o.DataDir, worker.RunsDir),
		NoExec: n.o.NoExec, Glibc: n.glibc,
		Size: n.o.CacheSize, Rate: n.o.TransferRate, Budget: n.budget, DiskMeter: n.o.DiskMeter,
	})
	return err
}

// platform returns what the machine provides to environments. old is its entry in the registry, or
// nil.
func (n *Node) platform(r gpu.Reading, old *fsm.Node) fsm.Platform {
	p := fsm.Platform{Arch: cmp.Or(r.Platform.Arch, runtime.GOARCH), Glibc: cmp.Or(r.Platform.Glibc, n.glibc), CUDA: r.Platform.CUDA}
	if old != nil && awaited(r) {
		p.CUDA = old.Platform.CUDA
	}
	return p
}
