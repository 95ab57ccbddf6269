//go:build linux

package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/datadir"
)

func upCommand(env *cli.Env) *cobra.Command {
	f := &config.NodeFlags{}
	c := &cobra.Command{
		Use:   "up",
		Short: "Run cvlab on this machine, creating a new cluster on first start",
		Args:  cli.ExactArgs(0, "\nTo join a cluster: cvlab join HOST"),
		RunE:  func(cmd *cobra.Command, _ []string) error { return runNode(cmd.Context(), env, f, "") },
	}
	f.Define(c.Flags(), false)
	c.Flags().BoolVar(&f.NewCluster, "new-cluster", false, "create a new cluster on a machine that has left another one")
	return c
}

func joinCommand(env *cli.Env) *cobra.Command {
	f := &config.NodeFlags{}
	c := &cobra.Command{
		Use:   "join PEER",
		Short: "Run cvlab on this machine and join the cluster of PEER (host or host:port)",
		Long: `Run cvlab on this machine as a member of PEER's cluster.

Only the first start requires a join token. Create one on any member with "cvlab token create
--join", and pass it with --token-file or CVLAB_JOIN_TOKEN, or enter it at the prompt. --token
also works, but exposes the token to other users of this machine.`,
		Args: cli.ExactArgs(1, "PEER, the host or host:port of any member"),
		RunE: func(cmd *cobra.Command, args []string) error { return runNode(cmd.Context(), env, f, args[0]) },
	}
	f.Define(c.Flags(), true)
	c.Flags().StringVar(&f.Token, "token", "", "join token")
	c.Flags().StringVar(&f.TokenFile, "token-file", "", "read the join token from this file")
	c.Flags().BoolVar(&f.AsNew, "as-new", false, "join as a new machine, setting aside this directory's current identity and state")
	c.Flags().BoolVar(&f.Yes, "yes", false, "with --as-new, stop this machine's runs without asking; the cluster reruns them")
	return c
}

// runNode runs the node, and starts it again whenever it moves to another cluster. peer is empty
// unless the user has asked to join one.
func runNode(ctx context.Context, env *cli.Env, f *config.NodeFlags, peer string) error {
	o, err := nodeOptions(env, f, peer)
	if err != nil {
		return err
	}
	if peer == "" {
		if err := refuseLeft(o.DataDir, f.NewCluster); err != nil {
			return err
		}
	}
	if f.AsNew {
		kept, err := startAnew(ctx, env.IO, o.DataDir, f.Yes, true)
		if err != nil {
			return err
		}
		if kept != "" {
			fmt.Fprintf(env.Stderr, "cvlab: joining as a new machine; the previous identity and state are in %s\n", kept)
		}
	}
	if peer != "" {
		if isRunning, err := JoinRunning(ctx, env.IO, f, o.DataDir, peer); isRunning || err != nil {
			return err
		}
	}
	if peer != "" && !datadir.Admitted(o.DataDir) {
		if o.JoinToken, err = JoinToken(ctx, env.IO, f); err != nil {
			return err
		}
	}
	var pendingJoin *node.Rejoin // passed to the node once it has started
	for {
		err := runOnce(ctx, env.IO, o, f.WithParent, pendingJoin)
		rejoin, wantsRejoin := errors.AsType[*node.Rejoin](err)
		switch {
		case wantsRejoin:
			o.Join = rejoin.Peer
			o.JoinToken = rejoin.Token
			o.Replace = true
			pendingJoin = nil
		case errors.Is(err, cluster.ErrMovesOn):
			fmt.Fprintf(env.Stderr, "cvlab: %v\n", err)
		case o.Replace && datadir.ReadJoinError(o.DataDir) != "" && ctx.Err() == nil:
			// The join has failed and the previous cluster is restored, so continue in that.
			fmt.Fprintf(env.Stderr, "cvlab: %v; staying in the previous cluster\n", err)
			o.Join = ""
			o.JoinToken = ""
			o.Replace = false
			if peer != "" {
				return err // this command has asked for the join
			}
		case errors.Is(err, cluster.ErrOtherMember) && pendingJoin == nil:
			// This node already has a cluster. Only the running node can tell whether it may leave
			// that.
			token, tokenErr := JoinToken(ctx, env.IO, f)
			if tokenErr != nil {
				return tokenErr
			}
			o.Join = ""
			pendingJoin = &node.Rejoin{Peer: peer, Token: token}
		default:
			return lastWords(env.IO, local.ExplainPortInUse(err, o.HTTP), o.DataDir)
		}
	}
}

// runOnce runs one node until it ends.
func runOnce(ctx context.Context, ios *term.IO, o node.Options, withParent bool, pendingJoin *node.Rejoin) error {
	if err := addSelfToPath(); err != nil {
		return err
	}
	isFirstStart := !datadir.Admitted(o.DataDir)
	opener := node.Opener{Options: o, Say: func(sentence string) { fmt.Fprintf(ios.Stderr, "cvlab: %s\n", term.PlainLines(sentence)) }}
	n, err := opener.Open(ctx)
	if errors.Is(err, node.ErrOption) {
		return &exitcode.Error{Code: exitcode.Usage, Err: err}
	}
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.Run(ctx) })
	g.Go(func() error {
		if pendingJoin == nil {
			return printBanner(ctx, ios, n, !o.NoUI, isFirstStart)
		}
		if err := n.WaitForLeader(ctx, func(message.Message) {}); err != nil {
			return nil // the node has stopped, and Run returns the cause
		}
		return n.JoinOther(ctx, pendingJoin.Peer, pendingJoin.Token)
	})
	if withParent {
		g.Go(func() error { return endWithParent(ctx) })
	}
	err = g.Wait()
	if err != nil && !errors.Is(err, errParentGone) {
		return err
	}
	if err == nil && !inJournal(ios.Stdout) {
		tellWhatGoesOn(ios, n)
	}
	return nil
}

// JoinTimeout bounds how long a running node may take to join another cluster.
const JoinTimeout = 60 * time.Second

// JoinRunning asks the node that runs on the data directory, if there is one, to join the cluster
// of a peer. It waits until the node has joined or failed.
func JoinRunning(ctx context.Context, ios *term.IO, f *config.NodeFlags, dir, peer string) (isRunning bool, err error) {
	if !datadir.Locked(dir) {
		return false, nil
	}
	c, err := local.Client(dir)
	if err != nil {
		return true, err
	}
	here, err := datadir.ReadRunning(dir)
	if err != nil {
		return true, err
	}
	before, err := c.Cluster(ctx)
	if err != nil {
		return true, err
	}
	if len(before.Nodes) > 1 {
		if err := c.JoinOther(ctx, peer, ""); err != nil {
			return true, fmt.Errorf("cvlab is already running here (PID %d) as a member of %s: %w", here.PID, before.Name, err)
		}
		fmt.Fprintf(ios.Stdout, "The running cvlab process (PID %d) has reached %s and is notifying the other members\n", here.PID, peer)
		return true, nil
	}
	token, err := JoinToken(ctx, ios, f)
	if err != nil {
		return true, err
	}
	if err := c.JoinOther(ctx, peer, token); err != nil {
		return true, fmt.Errorf("cvlab is already running here (PID %d): %w", here.PID, err)
	}
	ctx, cancel := context.WithTimeout(ctx, JoinTimeout)
	defer cancel()
	err = local.Until(ctx, "the running cvlab process to join", func() bool {
		if datadir.ReadJoinError(dir) != "" {
			return true
		}
		c, err := local.Client(dir) // the port may have changed
		if err != nil {
			return false
		}
		now, err := c.Cluster(ctx)
		return err == nil && now.ID != before.ID && now.Leader != nil
	})
	if err != nil {
		return true, err
	}
	if why := datadir.ReadJoinError(dir); why != "" {
		return true, errors.New(strings.TrimSpace(why))
	}
	fmt.Fprintf(ios.Stdout, "The running cvlab process (PID %d) has joined the cluster of %s\n", here.PID, peer)
	return true, nil
}

// addSelfToPath appends the directory of this binary to the PATH of runs, because the configs of
// the built-in example call it as "cvlab".
func addSelfToPath() error {
	if _, err := exec.LookPath("cvlab"); err == nil {
		return nil
	}
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the cvlab binary: %w", err)
	}
	path := strings.TrimPrefix(os.Getenv("PATH")+":"+filepath.Dir(self), ":")
	if err := os.Setenv("PATH", path); err != nil {
		return fmt.Errorf("add cvlab to the PATH of runs: %w", err)
	}
	return nil
}

// JoinToken finds the token for the first join.
func JoinToken(ctx context.Context, ios *term.IO, f *config.NodeFlags) (string, error) {
	if f.TokenFile != "" && f.Token == "" {
		text, err := os.ReadFile(f.TokenFile)
		if err != nil {
			return "", fmt.Errorf("read the join token: %w", err)
		}
		return strings.TrimSpace(string(text)), nil
	}
	if token := cmp.Or(f.Token, os.Getenv("CVLAB_JOIN_TOKEN")); token != "" {
		return token, nil
	}
	return ios.ReadSecret(ctx, `Join token (from "cvlab token create --join" on a member): `,
		`Missing join token. Run "cvlab token create --join" on a member, then pass the token with --token-file FILE or CVLAB_JOIN_TOKEN`)
}

var errParentGone = errors.New("the parent process has exited")

// endWithParent returns errParentGone when the process that started this one has exited.
func endWithParent(ctx context.Context) error {
	parent := os.Getppid()
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			if os.Getppid() != parent {
				return errParentGone
			}
		}
	}
}
