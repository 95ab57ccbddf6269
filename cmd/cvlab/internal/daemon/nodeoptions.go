//go:build linux

package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/systemd"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/units"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/tlscert"
	"github.com/deveronica/cvlab/node/worker"
)

func nodeOptions(env *cli.Env, f *config.NodeFlags, peer string) (node.Options, error) {
	s, err := config.Load()
	if err != nil {
		return node.Options{}, err
	}
	inFile, err := cli.ParsePairs("environment", s.Node.Environments)
	if err != nil {
		return node.Options{}, err
	}
	environments, err := environmentFlags(f.Environments, inFile)
	if err != nil {
		return node.Options{}, err
	}
	f.Complete(&s.Node)
	labels, err := cli.ParsePairs("label", f.Labels)
	if err != nil {
		return node.Options{}, err
	}
	dir, _ := env.DataDir(s)
	level := slog.LevelInfo
	if f.Verbose {
		level = slog.LevelDebug
	}
	o := node.Options{
		DataDir: dir, DataMount: os.Getenv(systemd.DataMountVariable), Name: f.Name, HTTP: f.HTTP, Mesh: f.Mesh, Gossip: f.Gossip, Advertise: f.Advertise,
		ClusterName: f.ClusterName, Accounts: fsm.AccountRule(f.Accounts), Join: peer, Labels: labels, Environments: environments,
		CPUSlots: max(f.CPUSlots, 0), SimulatedGPUs: f.SimGPUs, SimulatedFile: f.SimFile, ExcludeGPUs: f.ExcludeGPUs,
		NoExec: f.ServerOnly, NoUI: f.ClientOnly, PlainHTTP: f.PlainHTTP, TLSCert: f.TLSCert, TLSKey: f.TLSKey, AllowedHosts: f.AllowedHosts, Version: cli.Version(),
		Logger: slog.New(slog.NewTextHandler(env.Stderr, &slog.HandlerOptions{Level: level})),
	}
	// A service starts even with a bad certificate, because it must recover from a power loss
	// unattended. The node reports the problem.
	if given := o.TLSCert + o.TLSKey; given != "" && os.Getenv("NOTIFY_SOCKET") == "" {
		if _, err := tlscert.Read(o.TLSCert, o.TLSKey); err != nil {
			return o, exitcode.Usagef("%w", err)
		}
	}
	if o.ArchiveSize, err = sizeFlag("archive-size", f.ArchiveSize); err != nil {
		return o, err
	}
	if o.MirrorRate, err = sizeFlag("mirror-rate", f.MirrorRate); err != nil {
		return o, err
	}
	if o.CacheSize, err = sizeFlag("cache-size", f.CacheSize); err != nil {
		return o, err
	}
	if o.TransferRate, err = sizeFlag("transfer-rate", f.TransferRate); err != nil {
		return o, err
	}
	if o.RunMemory, err = sizeFlag("run-memory", f.RunMemory); err != nil {
		return o, err
	}
	if o.RunMemory > 0 && o.RunMemory < 64<<20 { // most likely the unit is missing
		return o, exitcode.Usagef("Invalid --run-memory %s: expected at least 64MiB, with a unit, such as 200GiB", f.RunMemory)
	}
	o.MirrorCopies = f.MirrorCopies
	if o.MirrorCopies < 0 || o.MirrorCopies > 16 {
		return o, exitcode.Usagef("Invalid --mirror-copies %d: expected 1 to 16, or 0 for the default", o.MirrorCopies)
	}
	if f.StallAfter != "" {
		if err := (*spec.Duration)(&o.StallAfter).Set(f.StallAfter); err != nil || o.StallAfter < time.Second {
			return o, exitcode.Usagef("Invalid --stall-after %q: expected a duration of at least 1s, such as 30m", f.StallAfter)
		}
	}
	o.Machine = os.Getenv(testMachine)
	if o.Disk, err = testDisk(os.Getenv("CVLAB_TEST_DISK")); err != nil {
		return o, err
	}
	// Disk faults are tested on FUSE.
	o.AnyFilesystem = f.AnyFilesystem || os.Getenv("CVLAB_TEST_ANY_FILESYSTEM") == "1"
	if o.Lease, err = testLease(os.Getenv("CVLAB_TEST_LEASE")); err != nil {
		return o, err
	}
	if o.At, err = testFailpoint(os.Getenv("CVLAB_TEST_FAILPOINT"), killSelf); err != nil {
		return o, err
	}
	o.BootID = os.Getenv("CVLAB_TEST_BOOT_ID")
	ahead, err := testDuration("CVLAB_TEST_CLOCK")
	if err != nil {
		return o, err
	}
	if ahead != 0 {
		o.Clock = func() time.Time { return time.Now().Add(ahead) }
	}
	if o.Forget, err = testDuration("CVLAB_TEST_FORGET"); err != nil {
		return o, err
	}
	o.Kit.Dir = f.KitDir
	if o.Kit.Dir != "" {
		if o.Kit.Dir, err = filepath.Abs(o.Kit.Dir); err != nil {
			return o, fmt.Errorf("--kit-dir: %w", err)
		}
		if _, err := os.Stat(filepath.Join(o.Kit.Dir, "main.py")); err != nil && f.KitCommand == "" {
			return o, exitcode.Usagef("Invalid --kit-dir %s: main.py not found. Clone cvlab-kit into this directory first", o.Kit.Dir)
		}
	}
	if o.Kit.Command, err = cmdline.SplitWords(f.KitCommand); err != nil {
		return o, exitcode.Usagef("--kit-command: %w", err)
	}
	if len(o.Kit.Command) > 0 && o.Kit.Command[0] == "cvlab" {
		// Use this binary even if it is not on a run's PATH.
		if o.Kit.Command[0], err = os.Executable(); err != nil {
			return o, fmt.Errorf("--kit-command: %w", err)
		}
	}
	return o, nil
}

// testDuration parses a hidden setting that is a duration. It returns 0 if the variable is unset.
func testDuration(variable string) (time.Duration, error) {
	text := cmp.Or(os.Getenv(variable), "0s")
	d, err := time.ParseDuration(text)
	if err != nil {
		return 0, exitcode.Usagef("%s: %w", variable, err)
	}
	return d, nil
}

// testLease parses the hidden setting with which tests shorten leases: the lease length and the
// margin for stopping a process, such as "6s,1s". It must be the same on all machines of a cluster.
func testLease(text string) (node.LeaseTimes, error) {
	if text == "" {
		return node.LeaseTimes{}, nil
	}
	length, margin, _ := strings.Cut(text, ",")
	f, err := time.ParseDuration(length)
	k, kerr := time.ParseDuration(margin)
	err = errors.Join(err, kerr)
	if err != nil || f <= 0 || k <= 0 {
		return node.LeaseTimes{}, exitcode.Usagef("Invalid CVLAB_TEST_LEASE=%q: expected LENGTH,MARGIN, such as 6s,1s (%w)", text, err)
	}
	return node.LeaseTimes{Length: f, Margin: k}, nil
}

// testDisk parses the hidden setting with which tests fit a node on a small file system: the size
// of its reserve and its low-disk threshold, such as "8MiB,16MiB".
func testDisk(text string) (raftlog.DiskLimits, error) {
	if text == "" {
		return raftlog.DiskLimits{}, nil
	}
	reserve, floor, _ := strings.Cut(text, ",")
	r, rerr := bytesOf(reserve)
	f, ferr := bytesOf(floor)
	if err := errors.Join(rerr, ferr); err != nil {
		return raftlog.DiskLimits{}, exitcode.Usagef("Invalid CVLAB_TEST_DISK=%q: expected RESERVE,FLOOR, such as 8MiB,16MiB (%w)", text, err)
	}
	return raftlog.DiskLimits{Reserve: r, Floor: f}, nil
}

// sizeFlag parses an optional size.
func sizeFlag(name, text string) (int64, error) {
	if text == "" {
		return 0, nil
	}
	n, err := bytesOf(text)
	if err != nil {
		return 0, exitcode.Usagef("Invalid --%s %s: expected a size such as 500GiB", name, text)
	}
	return n, nil
}

// bytesOf parses a size in config syntax, or a number of bytes.
func bytesOf(text string) (int64, error) {
	if n, err := strconv.ParseInt(strings.TrimSuffix(text, "B"), 10, 64); err == nil && n > 0 {
		return n, nil
	}
	return units.ParseSize(text)
}

// environmentFlags returns the Python environments that a machine offers. Flags override settings.
func environmentFlags(flags []string, settings map[string]string) (map[string]string, error) {
	all := maps.Clone(settings)
	if all == nil {
		all = map[string]string{}
	}
	for _, text := range flags {
		name, dir, named := strings.Cut(text, "=")
		if !named {
			name = worker.DefaultEnvironment
			dir = text
		}
		if name == "" || dir == "" || name == fsm.EnvironmentNone || strings.Contains(name, "/") {
			return nil, exitcode.Usagef("Invalid --environment %q: expected DIRECTORY or NAME=DIRECTORY", text)
		}
		whole, err := filepath.Abs(dir)
		if err != nil {
			return nil, fmt.Errorf("--environment: %w", err)
		}
		if _, err := os.Stat(whole); err != nil {
			return nil, exitcode.Usagef("--environment %s: %w", text, err)
		}
		all[name] = whole
	}
	return all, nil
}

// testFailpoint parses the hidden setting with which tests crash a node at a step. For example,
// "committed:3" triggers the third time that step is reached. If a file follows, as in
// "ended:1:/tmp/armed", steps count only while it exists. See the Steps of packages cluster and
// worker. An empty setting returns nil.
func testFailpoint(text string, die func()) (func(step string), error) {
	if text == "" {
		return nil, nil
	}
	step, count, _ := strings.Cut(text, ":")
	count, file, armed := strings.Cut(count, ":")
	n, err := strconv.Atoi(count)
	if err != nil || n < 1 || step == "" {
		return nil, exitcode.Usagef("Invalid CVLAB_TEST_FAILPOINT=%q: expected STEP:COUNT or STEP:COUNT:FILE, such as committed:3", text)
	}
	var reached atomic.Int64
	return func(s string) {
		if s != step {
			return
		}
		if _, err := os.Stat(file); armed && err != nil {
			return
		}
		if reached.Add(1) == int64(n) {
			die()
		}
	}, nil
}

// killSelf sends SIGKILL to this process and blocks until it takes effect.
func killSelf() {
	_ = syscall.Kill(os.Getpid(), syscall.SIGKILL) // a process can always signal itself
	select {}
}
