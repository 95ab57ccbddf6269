package node

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/lib/passes"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/node/internal/hostnames"
	"github.com/deveronica/cvlab/node/worker"
	"github.com/deveronica/cvlab/ui/api"
)

// Options say how one machine's node runs. Zero values mean the defaults named here.
type Options struct {
	// DataDir holds everything the node keeps; see the contract of files on a node.
	DataDir string
	// DataMount is for a node that was here before: where the file system with its data directory is mounted. The node waits for that, and
	// founds nothing in an empty directory.
	DataMount string
	// Name is what people call this machine; default: the name of the last start, or the host name.
	Name string
	// HTTP, Mesh and Gossip are the addresses of the three ports as host:port; an empty host means all interfaces and
	// port 0 any free one. Defaults: ":8000", ":8001", ":8002".
	HTTP, Mesh, Gossip string
	// Advertise is the host that the others reach this machine under; default: found out.
	Advertise string
	// ClusterName names the cluster that a fresh data directory founds; default: the node's name.
	ClusterName string
	// Accounts says as whom experiments run in a cluster that a fresh data directory founds; default: as the person who has submitted them.
	Accounts fsm.AccountRule
	// Join is the mesh address of a member; empty founds a cluster if the data directory is in none.
	Join string
	// JoinToken is the token for Join; not needed once the node was admitted.
	JoinToken string
	// Replace joins although the data directory holds a cluster already, which is then forgotten. If the join fails, the
	// old cluster is left as it was.
	Replace bool

	Labels map[string]string
	Kit    worker.Kit
	// Environments are Python environments that people may name, each with its directory; worker.DefaultEnvironment is for commands that name
	// none.
	Environments map[string]string
	// CPUSlots is how many experiments without a GPU run here at once; default: a quarter of the cores, at least 1.
	CPUSlots int
	// RunMemory is the memory for all runs together, in bytes; default: the machine's, minus a
	// reserve for the system.
	RunMemory int64
	// ExcludeGPUs are the indexes and UUIDs of GPUs that get no work.
	ExcludeGPUs []string
	// SimulatedGPUs makes that many pretended GPUs instead of looking for real ones; SimulatedFile describes them.
	SimulatedGPUs int
	SimulatedFile string

	// NoExec makes a machine that votes and serves but runs nothing; NoUI one that serves no pages.
	NoExec, NoUI bool
	// PlainHTTP lets other machines use the HTTP port without TLS.
	PlainHTTP bool

	// TLSCert and TLSKey are the files of a certificate for the HTTP port and of its key, which are read again when they change; empty for the
	// node's own certificate.
	TLSCert, TLSKey string
	// AllowedHosts are further names under which users reach the HTTP port, such as a proxy's.
	AllowedHosts []string

	// Disk is how much of the data directory's file system is kept for the node; zero values mean the usual.
	Disk raftlog.DiskLimits
	// AnyFilesystem allows a data directory on a file system that is refused otherwise, such as NFS.
	AnyFilesystem bool

	// MirrorCopies is how many other machines keep what this one makes; 0 means 1, or 2 in a cluster of four or more.
	MirrorCopies int
	// MirrorRate is how many bytes a second go to them at most; 0 means no limit.
	MirrorRate int64
	// ArchiveSize is how many bytes the copies of others' files may take here; 0 means no limit.
	ArchiveSize int64
	// CacheSize limits the copies of datasets and environments, in bytes; 0 means no limit.
	CacheSize int64
	// TransferRate limits the bytes per second at which they are sent; 0 means no limit.
	TransferRate int64

	// StallAfter is the shortest time without progress after which a run counts as stalled; 0 means
	// 10 minutes.
	StallAfter time.Duration

	// Lease are the times of leases; zero values mean the usual ones.
	Lease LeaseTimes
	// Clock is this machine's clock; default: the real one. Tests let one be wrong.
	Clock func() time.Time
	// Forget is how long a dead member is gossiped to before it is forgotten; default: as in membership.GossipTuning.
	Forget time.Duration
	// At is told of the steps of changes and of attempts, see cluster.Options and worker.Options; for tests only.
	At func(step string)
	// BootID names this boot of the machine; default: the kernel's. Tests restart machines by another one.
	BootID string

	// NotifyAllow says to which addresses notifications may go; default: as package notify says. Tests have servers of their own on loopback.
	NotifyAllow func(netip.Addr) bool

	// NoCgroups makes the node poll as if cgroups were unavailable, and ShmDir replaces /dev/shm.
	// Both are for tests.
	NoCgroups bool
	ShmDir    string

	// DiskMeter replaces the measurement of free disk space in tests. Supervisors are separate
	// processes, and always measure the real disk.
	DiskMeter diskbudget.Meter
	// Passes lets tests hold and await background loops.
	Passes *passes.Control

	// Machine stands in for the marks of this machine in tests.
	Machine string

	// Supervisor is the command that starts a supervisor; default: this program's own "supervise".
	Supervisor []string
	Version    string
	Logger     *slog.Logger
}

// LeaseTimes overrides the lease length (default 5 min) and the time that a machine may take to
// stop an attempt after its lease has expired (default 20 s). Only tests shorten them.
type LeaseTimes struct{ Length, Margin time.Duration }

// ErrOption marks an option that cannot be meant; the error names it.
var ErrOption = errors.New("invalid option")

// optionError keeps the sentence as it is.
type optionError struct{ error }

// Is makes it an ErrOption.
func (optionError) Is(target error) bool { return target == ErrOption }

// Unwrap gives the error inside.
func (e optionError) Unwrap() error { return e.error }

// withDefaults fills what was left out and says what is wrong, naming the option.
func (o Options) withDefaults(hostname string, cores int) (Options, error) {
	if o.DataDir == "" {
		return o, errors.New("no data directory specified; use --data DIR or CVLAB_DATA_DIR")
	}
	if o.Name == "" {
		o.Name = hostname
	}
	for _, a := range []struct {
		option string
		addr   *string
		normal string
	}{{"http", &o.HTTP, ":8000"}, {"mesh", &o.Mesh, ":8001"}, {"gossip", &o.Gossip, ":8002"}} {
		if *a.addr == "" {
			*a.addr = a.normal
		}
		if _, _, err := net.SplitHostPort(*a.addr); err != nil {
			return o, fmt.Errorf("--%s: %w; use HOST:PORT, such as %s", a.option, err, a.normal)
		}
	}
	if o.Join != "" {
		var err error
		if o.Join, err = api.PeerAddress(o.Join); err != nil {
			return o, err
		}
	}
	if o.NoExec && o.NoUI {
		return o, errors.New("--server-only and --client-only are mutually exclusive")
	}
	if o.ClusterName == "" {
		o.ClusterName = o.Name
	}
	switch o.Accounts {
	case "":
		o.Accounts = fsm.AccountOfPerson
	case fsm.AccountOfPerson, fsm.AccountOfNode:
	default:
		return o, errors.New("--accounts must be person or node")
	}
	if o.CPUSlots == 0 {
		o.CPUSlots = max(1, cores/4)
	}
	if o.CPUSlots < 0 || o.SimulatedGPUs < 0 || o.SimulatedGPUs > 64 {
		return o, errors.New("--cpu-slots must be 0 or more, and --sim-gpus between 0 and 64")
	}
	var err error
	if o.ExcludeGPUs, err = gpu.ParseExclusions(o.ExcludeGPUs); err != nil {
		return o, fmt.Errorf("--exclude-gpu: %w", err)
	}
	if o.AllowedHosts, err = hostnames.Parse(o.AllowedHosts); err != nil {
		return o, fmt.Errorf("--allow-host: %w", err)
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o, nil
}
