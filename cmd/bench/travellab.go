package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

const (
	travelDataset = "files"
	condaPack     = "conda-pack"
	// travelTimeout bounds one copy or start.
	travelTimeout = time.Hour
)

// travelLab is the setting of one row of the travel benchmark. The first host has the data, and
// each other host runs an sshd.
type travelLab struct {
	travelPart
	network *lab.Network
	hosts   []*lab.Host
	ssh     *rsyncServers
	dir     string
	data    string // the dataset
	jobs    int    // submitted to the current cluster, so the ID of its last experiment
}

// withHosts calls f with a new network, and then removes it with all files of the row.
func (p travelPart) withHosts(ctx context.Context, hosts int, f func(*travelLab, context.Context) error) (err error) {
	dir := filepath.Join(p.b.Dir, "travel")
	t := &travelLab{travelPart: p, dir: dir, data: filepath.Join(dir, "data"), ssh: &rsyncServers{dir: dir}}
	defer func() { err = errors.Join(err, t.ssh.end(), t.network.Remove(), os.RemoveAll(dir)) }()
	if err := errors.Join(os.MkdirAll(t.data, 0o755), os.Mkdir(filepath.Join(dir, "project"), 0o755)); err != nil {
		return fmt.Errorf("create the directories: %w", err)
	}
	t.network, err = lab.NewNetwork(ctx, 0, hosts)
	if err != nil {
		return err
	}
	t.hosts = t.network.Hosts()
	if err := t.ssh.prepareSSH(ctx); err != nil {
		return err
	}
	for _, h := range t.hosts[1:] {
		addr := net.JoinHostPort(h.Addr(), "22")
		argv := h.Wrap(t.ssh.sshd(addr)...)
		if err := t.ssh.start(addr, argv[0], argv[1:]...); err != nil {
			return err
		}
	}
	return f(t, ctx)
}

// smallSize returns the size of a small file: 2 to 6 KiB.
func smallSize(i int) int { return 2048 + i*2654435761%4096 }

// writeFiles writes every step-th of n incompressible files. Each version has different content.
func (t *travelLab) writeFiles(ctx context.Context, n, step, version int, size func(int) int) error {
	random := rand.NewChaCha8([32]byte{byte(version), 't'})
	// rsync compares modification times in whole seconds.
	mtime := time.Now().Add(time.Duration(version-1000) * time.Minute)
	made := ""
	for first := 0; first < n && ctx.Err() == nil; first += step {
		i := min(n-1, first+int(random.Uint64()%uint64(step)))
		dir := filepath.Join(t.data, fmt.Sprintf("n%08d", i/1000))
		if dir != made {
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return fmt.Errorf("create the dataset: %w", err)
			}
			made = dir
		}
		content := make([]byte, size(i))
		_, _ = random.Read(content) // never fails
		name := filepath.Join(dir, fmt.Sprintf("image_%08d.jpg", i))
		if err := errors.Join(os.WriteFile(name, content, 0o644), os.Chtimes(name, mtime, mtime)); err != nil {
			return fmt.Errorf("create the dataset: %w", err)
		}
	}
	return ctx.Err()
}

// readTree reads every file below dir, which brings it into the page cache.
func readTree(dir string) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = io.Copy(io.Discard, f)
		return err
	})
}

// withNodes calls f with a new cluster in which only the first node sees the dataset and the
// environment. It removes the nodes' copies afterwards.
func (t *travelLab) withNodes(ctx context.Context, f func(context.Context, *lab.Cluster)) error {
	var nodes []*lab.Node
	err := t.b.withLab(ctx, len(t.hosts), t.network, func(ctx context.Context, l *lab.Cluster) {
		nodes = l.Nodes
		t.jobs = 0
		for _, m := range nodes[1:] {
			l.Must(m.Hide(ctx, t.data))
			if t.environment != "" {
				l.Must(m.Hide(ctx, t.environment))
			}
		}
		f(ctx, l)
	})
	for _, m := range nodes {
		if !t.b.Keep {
			err = errors.Join(err, os.RemoveAll(m.Dir))
		}
	}
	return err
}

// register registers the dataset on the first node.
func (t *travelLab) register(ctx context.Context, l *lab.Cluster) (scan api.Scan) {
	c := l.Client(l.Nodes[0])
	seconds, err := timed(func() (err error) {
		scan, err = c.AddDataset(ctx, api.DatasetRequest{Name: travelDataset, Path: t.data})
		if err == nil {
			scan, err = c.AwaitScan(ctx, scan, nil)
		}
		return err
	})
	l.Mustf(err, "register the dataset")
	tree := scan.Trees[0]
	t.record(fmt.Sprintf("dataset add: %d files, %d MiB", tree.Files, tree.Bytes>>20), "s", seconds)
	return scan
}

// sync copies the newest version to n other nodes, and returns the seconds that it took.
func (t *travelLab) sync(ctx context.Context, l *lab.Cluster, n int) float64 {
	c := l.Client(l.Nodes[0])
	var names []string
	for _, m := range l.Nodes[1 : 1+n] {
		names = append(names, m.Name)
	}
	seconds, err := timed(func() error {
		d, err := c.SyncDataset(ctx, travelDataset, api.DatasetCopies{Nodes: names})
		for deadline := time.Now().Add(travelTimeout); err == nil; d, err = c.Dataset(ctx, travelDataset) {
			complete := 0
			for _, h := range d.Versions[0].Holders {
				switch {
				case h.State == api.HolderFailed:
					return fmt.Errorf("%s: %s", h.Node, h.Reason)
				case h.State == api.HolderComplete && !h.Original:
					complete++
				case h.Original && slices.Contains(names, h.Node):
					return fmt.Errorf("%s uses the original instead of a copy", h.Node)
				}
			}
			if complete == n {
				return nil
			}
			if time.Now().After(deadline) {
				return fmt.Errorf("incomplete after %v", travelTimeout)
			}
			l.Sleep(ctx, 100*time.Millisecond)
		}
		return err
	})
	l.Mustf(err, "copy the dataset")
	return seconds
}

// start submits a shell command on the first node to run on the second, optionally from the
// activated environment. It returns the seconds until the command has succeeded.
func (t *travelLab) start(ctx context.Context, l *lab.Cluster, activate bool, command string, flags ...string) float64 {
	t.jobs++
	file := filepath.Join(l.Options.Dir, "started-"+strconv.Itoa(t.jobs))
	args := slices.Concat([]string{"run", "--device", l.Nodes[1].Name}, flags,
		[]string{"--", "sh", "-c", command + ` && exec "$0" stamp "$1"`, t.b.Self, file})
	cmd := exec.CommandContext(ctx, t.b.Program, args...)
	cmd.Dir = filepath.Join(t.dir, "project")
	cmd.Env = append(processes.Environment(), "CVLAB_DATA_DIR="+l.Nodes[0].Dir, "CONDA_PREFIX=", "VIRTUAL_ENV=")
	if activate {
		cmd.Env = append(cmd.Env, "CONDA_PREFIX="+t.environment, "PATH="+filepath.Join(t.environment, "bin")+":"+os.Getenv("PATH"))
	}
	var began time.Time
	_, err := timed(func() error {
		began = time.Now()
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	l.Mustf(err, "cvlab run")
	d := t.awaitEnd(ctx, l)
	m, ok, err := readMark(file)
	l.Must(err)
	if !ok || d.Status != fsm.Completed {
		l.Must(fmt.Errorf("the job is %s: %s", d.Status, lab.DescribeAttempts(d)))
	}
	return time.Duration(m.Start - began.UnixNano()).Seconds()
}

// awaitEnd waits until the cluster's last experiment has ended.
func (t *travelLab) awaitEnd(ctx context.Context, l *lab.Cluster) api.Detail {
	for deadline := time.Now().Add(travelTimeout); ; l.Sleep(ctx, 250*time.Millisecond) {
		d, err := l.Detail(ctx, l.Nodes[1], uint64(t.jobs))
		if err == nil && d.Status.Ended() {
			return d
		}
		l.RequireRunning(l.Nodes[1])
		if time.Now().After(deadline) {
			l.Must(errors.Join(fmt.Errorf("the job has not ended after %v", travelTimeout), err))
		}
	}
}

// traffic returns the bytes that the hosts send while f runs.
func (t *travelLab) traffic(f func() error) (float64, error) {
	var total int64
	count := func(sign int64) error {
		for _, h := range t.hosts {
			sent, err := h.Sent()
			if err != nil {
				return err
			}
			total += sign * sent
		}
		return nil
	}
	err := errors.Join(count(-1), f(), count(1))
	return float64(total), err
}

// target returns the directory into which the peers copy on a host.
func (t *travelLab) target(host int) string { return filepath.Join(t.dir, "to"+strconv.Itoa(host)) }

// rsync copies a file or directory from the first host to the target of another.
func (t *travelLab) rsync(ctx context.Context, source string, host int) error {
	return lab.Run(ctx, t.hosts[0].Wrap("rsync", "-a", "-e", t.ssh.shell("22"), source, t.hosts[host].Addr()+":"+t.target(host)+"/")...)
}

// rsyncToFirst copies the dataset to n hosts at once, and returns the seconds that it took.
func (t *travelLab) rsyncToFirst(ctx context.Context, n int) (float64, error) {
	seconds, err := timed(func() error {
		g, ctx := errgroup.WithContext(ctx)
		for host := 1; host <= n; host++ {
			g.Go(func() error { return t.rsync(ctx, t.data+"/", host) })
		}
		return g.Wait()
	})
	for host := 1; host <= n; host++ {
		err = errors.Join(err, os.RemoveAll(t.target(host)))
	}
	return seconds, err
}

// packAndUnpack moves the environment to the second host as conda-pack's manual describes, but
// compresses on all cores. It returns the seconds until the module has been imported there.
func (t *travelLab) packAndUnpack(ctx context.Context, pack string) (float64, error) {
	archive := filepath.Join(t.dir, "env.tar.gz")
	seconds, err := timed(func() error {
		err := lab.Run(ctx, pack, "--quiet", "--prefix", t.environment, "--output", archive, "--n-threads", "-1",
			"--ignore-missing-files", "--ignore-editable-packages")
		if err == nil {
			err = t.rsync(ctx, archive, 1)
		}
		if err != nil {
			return err
		}
		script := `cd "$0" && tar -xzf env.tar.gz && export CONDA_PREFIX=$0 PATH=$0/bin:$PATH && conda-unpack && ` + t.importing()
		return lab.Run(ctx, t.hosts[1].Wrap("sh", "-c", script, t.target(1))...)
	})
	return seconds, errors.Join(err, os.RemoveAll(archive), os.RemoveAll(t.target(1)))
}
