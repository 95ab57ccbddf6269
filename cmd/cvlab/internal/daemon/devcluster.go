//go:build linux

package daemon

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// devCluster is a cluster of node processes on this computer.
type devCluster struct {
	dir   string
	gpus  int
	nodes []*devNode
}

// devNode is one node process.
type devNode struct {
	name string
	dir  string
	*processes.Process
	running datadir.Running
	again   string // the command that starts it again
}

// startTime is how long a node may take to answer; a loaded laptop is slow to start three programs.
const startTime = 60 * time.Second

// start starts n nodes: the first founds, the others join it with one token.
func (d *devCluster) start(ctx context.Context, n int) error {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	// Experiments call the binary as "cvlab", but a release has another file name.
	self, err := os.Executable()
	if err == nil {
		err = os.Symlink(self, filepath.Join(d.dir, "cvlab"))
	}
	if err != nil {
		return fmt.Errorf("link the cvlab binary: %w", err)
	}
	first, err := d.launch(ctx, 1, "", "")
	if err != nil || n == 1 {
		return err
	}
	c, err := d.client(ctx)
	if err != nil {
		return err
	}
	token, err := c.CreateToken(ctx, api.TokenRequest{Kind: fsm.AccessJoin, Uses: n - 1})
	if err != nil {
		return fmt.Errorf("create a join token: %w", err)
	}
	for i := 2; i <= n; i++ {
		if _, err := d.launch(ctx, i, first.running.Mesh, token.Token); err != nil {
			return err
		}
	}
	return local.Until(ctx, "all machines to be online", func() bool {
		devices, err := c.Devices(ctx)
		active := 0
		for _, m := range devices {
			if m.State == "active" && len(m.GPUs) == d.gpus {
				active++
			}
		}
		return err == nil && active == n
	})
}

// launch starts one node and waits until it has said where it is.
func (d *devCluster) launch(ctx context.Context, number int, peer, token string) (*devNode, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find the cvlab binary: %w", err)
	}
	n := &devNode{name: "node" + strconv.Itoa(number)}
	n.dir = filepath.Join(d.dir, n.name)
	if err := os.Mkdir(n.dir, 0o700); err != nil {
		return nil, fmt.Errorf("create the directory of %s: %w", n.name, err)
	}
	args := []string{"up", "--cluster-name", "dev", "--accounts", "node"}
	if peer != "" {
		args = []string{"join", peer}
	}
	options := []string{"--data", n.dir, "--name", n.name, "--http", "127.0.0.1:0", "--mesh", "127.0.0.1:0", "--gossip", "127.0.0.1:0",
		"--sim-gpus", strconv.Itoa(d.gpus), "--kit-command", "cvlab example"}
	n.again = term.ShellLine(append([]string{self, "up"}, options...))
	args = append(append(args, options...), "--end-with-parent")
	cmd := exec.Command(self, args...)
	cmd.Env = append(os.Environ(), "CVLAB_JOIN_TOKEN="+token, "PATH="+d.dir+":"+os.Getenv("PATH"))
	if n.Process, err = processes.Start(cmd, n.logPath()); err != nil {
		return nil, fmt.Errorf("%s: %w", n.name, err)
	}
	d.nodes = append(d.nodes, n)
	err = local.Until(ctx, n.name+" to start", func() bool {
		running, err := datadir.ReadRunning(n.dir)
		n.running = running
		return err == nil && running.HTTP != "" || n.HasEnded()
	})
	if err == nil && n.HasEnded() {
		err = fmt.Errorf("%s exited", n.name)
	}
	return n, err
}

func (n *devNode) logPath() string { return filepath.Join(n.dir, "node.log") }

// client makes a client that asks the nodes in turn and waits until the cluster has a leader and its token is granted.
func (d *devCluster) client(ctx context.Context) (*client.Client, error) {
	token, err := datadir.ReadToken(d.nodes[0].dir)
	if err != nil {
		return nil, err
	}
	return d.connect(ctx, token)
}

// connect returns a client with the given token, once the cluster accepts it.
func (d *devCluster) connect(ctx context.Context, token string) (*client.Client, error) {
	o := client.Options{URL: d.nodes[0].running.HTTP, Token: token}
	for _, n := range d.nodes[1:] {
		o.Fallback = append(o.Fallback, client.Address{URL: n.running.HTTP})
	}
	c, err := client.New(o)
	if err != nil {
		return nil, err
	}
	err = local.Until(ctx, "the cluster to have a leader", func() bool {
		s, err := c.Cluster(ctx)
		return err == nil && s.Leader != nil
	})
	return c, err
}

// stop cancels what runs, ends the nodes, and waits for all of it.
func (d *devCluster) stop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	d.cancelAll(ctx)
	all := make([]*processes.Process, 0, len(d.nodes))
	for _, n := range d.nodes {
		all = append(all, n.Process)
	}
	processes.Stop(ctx, all...)
	var err error
	for _, n := range d.nodes {
		err = errors.Join(err, n.stopRestarted(ctx))
	}
	// The jobs of a node that the user has killed are still running.
	return errors.Join(err, processes.EndSupervisors(d.dir))
}

// stopRestarted stops the node if the user has restarted it, which makes it another process's child.
func (n *devNode) stopRestarted(ctx context.Context) error {
	running, err := datadir.ReadRunning(n.dir)
	if err != nil {
		return nil // a node removes the file when it stops
	}
	p, err := os.FindProcess(running.PID)
	if err != nil {
		return fmt.Errorf("find %s: %w", n.name, err)
	}
	gone := func() bool {
		return !strings.Contains(proc.Of(running.PID).Read("cmdline"), n.dir+"\x00")
	}
	if gone() {
		return nil
	}
	if err = p.Signal(syscall.SIGTERM); err == nil && local.Until(ctx, n.name+" to stop", gone) != nil {
		err = p.Kill()
	}
	if err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("stop %s: %w", n.name, err)
	}
	return nil
}

// cancelAll ends the experiments, so that nothing of the demonstration is left running.
func (d *devCluster) cancelAll(ctx context.Context) {
	// After a node has exited, the cluster may have no quorum, and cannot stop that node's jobs.
	if len(d.nodes) == 0 || slices.ContainsFunc(d.nodes, func(n *devNode) bool { return n.HasEnded() }) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	c, err := d.client(ctx)
	if err != nil {
		return
	}
	open := []fsm.Status{fsm.Pending, fsm.Running, fsm.Held}
	_, _ = c.Bulk(ctx, api.BulkRequest{Action: "cancel", Select: &api.BulkSelect{Status: open}})
	_ = local.Until(ctx, "runs to stop", func() bool {
		page, err := c.Queue(ctx, api.QueueQuery{Status: []fsm.Status{fsm.Running}, Limit: 1})
		return err == nil && len(page.Experiments) == 0
	})
}

// explain adds the end of the nodes' logs to an error.
func (d *devCluster) explain(err error) error {
	for _, n := range d.nodes {
		text, readErr := os.ReadFile(n.logPath())
		if readErr != nil || !n.HasEnded() {
			continue
		}
		lines := bytes.Split(bytes.TrimSpace(text), []byte("\n"))
		last := bytes.Join(lines[max(0, len(lines)-5):], []byte("\n  "))
		err = errors.Join(err, fmt.Errorf("%s exited; last log lines:\n  %s", n.name, last))
	}
	return err
}
