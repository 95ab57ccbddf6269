//go:build linux

package daemon

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/machines"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// leaveAgain is how often a leaving node is looked at.
const leaveAgain = 500 * time.Millisecond

func leaveCommand(env *cli.Env) *cobra.Command {
	var now bool
	var d machines.Departure
	c := &cobra.Command{
		Use:   "leave",
		Short: "Remove this machine from its cluster permanently",
		Long: `Drain this machine, wait for its runs to finish, copy what it has until two other
machines have it, hand over its vote, and remove it from the cluster. cvlab then exits, and does not
start again by itself. Its own copies of run files, datasets and environments stay in its data
directory. Without room for one copy, the command lists that and refuses. Without room for the
second, it tells you to keep the disk.

If you press Ctrl-C while waiting, the machine remains a drained member. Undo that with "cvlab
machine resume MACHINE".`,
		Args: cli.ExactArgs(0, "\nTo remove a different machine: cvlab machine remove MACHINE"),
		RunE: func(cmd *cobra.Command, _ []string) error { return leave(cmd.Context(), env, d, now) },
	}
	c.Flags().BoolVar(&now, "now", false, "checkpoint active runs and move them elsewhere instead of waiting for them")
	d.Define(c.Flags())
	return c
}

// localNode is this machine's node as the command sees it.
type localNode struct {
	dir  string
	here datadir.Running
	c    *client.Client
}

func leave(ctx context.Context, env *cli.Env, d machines.Departure, now bool) error {
	l, err := ownNode(env)
	if err != nil {
		return err
	}
	status, err := l.c.Cluster(ctx)
	if err != nil {
		return err
	}
	name := status.Answered.Name
	if len(status.Nodes) < 2 {
		return fmt.Errorf("%s is the only machine in its cluster, so leaving would discard the queue and all runs\n"+
			"To discard them anyway, stop cvlab and delete %s", name, l.dir)
	}
	if d.DryRun {
		return d.Preview(ctx, env.IO, l.c, l.here.Node)
	}
	drain := l.c.Drain
	hint := " to finish. To checkpoint and move them now: cvlab machine leave --now"
	if now {
		drain = l.c.DrainNow
		hint = " to stop"
	}
	if err := drain(ctx, l.here.Node); err != nil {
		return err
	}
	fmt.Fprintf(env.Stderr, "Draining %s. Undo with: cvlab machine resume %s\n", name, name)
	_, err = machines.WaitUntilEmpty(ctx, env.IO, l.c, l.here.Node, func(d api.Device) string { return "Waiting for runs " + display.Ranges(d.Running) + hint })
	if err != nil {
		return err
	}
	if err := d.HandOver(ctx, env.IO, l.c, name); err != nil {
		return err
	}
	done, err := requestLeave(ctx, env.IO, l, d.AcceptLoss)
	if err != nil {
		return err
	}
	answer := map[string]any{"node": name, "left": true, "cluster": status.Name}
	d.Report(env.IO, answer, done)
	if err := local.Until(ctx, "cvlab to exit", func() bool { return !datadir.Locked(l.dir) }); err != nil {
		return err
	}
	if datadir.Admitted(l.dir) {
		return fmt.Errorf("%s was removed from the cluster, but %s still contains the cluster's files\nDelete the directory before you start cvlab on it again", name, l.dir)
	}
	env.Hint("The machine's run files, datasets and environments stay in %s. Check cvlab storage on another machine before you delete it", l.dir)
	return env.Done(answer, "%s has left %s and cvlab has stopped. Next: cvlab up (new cluster), cvlab join HOST (another cluster) or cvlab uninstall (remove the service)", name, status.Name)
}

// ownNode finds the node that runs on this machine's data directory; another one cannot be made to
// leave.
func ownNode(env *cli.Env) (localNode, error) {
	s, err := config.Load()
	if err != nil {
		return localNode{}, err
	}
	if env.Server != "" {
		return localNode{}, exitcode.Usagef("Run leave on the machine that is leaving. To remove a different machine: cvlab machine remove MACHINE")
	}
	l := localNode{}
	l.dir, _ = env.DataDir(s)
	l.here, err = datadir.ReadRunning(l.dir)
	if err != nil || !datadir.Locked(l.dir) {
		return localNode{}, &exitcode.Error{Code: exitcode.Unreachable, Err: fmt.Errorf("cvlab is not running on %s\nStart it with cvlab up and retry, or run on another machine: cvlab machine remove MACHINE", l.dir)}
	}
	l.c, err = local.Client(l.dir)
	return l, err
}

// requestLeave asks the node to leave until it has; others may need a moment to take over its part.
func requestLeave(ctx context.Context, ios *term.IO, l localNode, acceptLoss bool) (api.MessageAnswer, error) {
	said := ""
	for {
		done, err := l.c.LeaveCluster(ctx, acceptLoss)
		refusal, refused := errors.AsType[*api.Error](err)
		switch {
		case err == nil:
			return done, nil
		case datadir.Locked(l.dir) && refused && refusal.Status == http.StatusServiceUnavailable:
			if refusal.Detail != said {
				said = refusal.Detail
				fmt.Fprintf(ios.Stderr, "Waiting: %s\n", term.Plain(said))
			}
		case !refused && ctx.Err() == nil && (!datadir.Locked(l.dir) || !datadir.Admitted(l.dir)):
			return done, nil // it has left, and its answer was lost
		default:
			return done, err
		}
		if err := backoff.Sleep(ctx, leaveAgain); err != nil {
			return done, err
		}
	}
}

// refuseLeft keeps a machine that has left from creating a cluster when a service or a boot script
// starts it. A user who runs it before the next boot means to.
func refuseLeft(dir string, newCluster bool) error {
	left, rebooted := datadir.HasLeft(dir)
	if left && !newCluster && (rebooted || os.Getenv("NOTIFY_SOCKET") != "") {
		return &exitcode.Error{Code: exitcode.Left, Err: errors.New("this machine has left its cluster\n" +
			"Next: cvlab join HOST (another cluster), cvlab up --new-cluster or cvlab install (a new cluster), or cvlab uninstall (remove the service)")}
	}
	if !left {
		return nil
	}
	return datadir.ClearLeft(dir)
}

// lastWords says why a node has ended and with which code a node ends that is in no cluster any
// more. A service must not be started again at once: it would found a cluster of its own, or be
// told the same again every two seconds.
func lastWords(ios *term.IO, err error, dir string) error {
	switch {
	case errors.Is(err, node.ErrLeft):
		fmt.Fprintf(ios.Stdout, "This machine has left its cluster, and %s was reset\n", dir)
		if os.Getenv("NOTIFY_SOCKET") != "" {
			return &exitcode.Error{Code: exitcode.Left}
		}
		return nil
	case errors.Is(err, cluster.ErrRemoved), errors.Is(err, cluster.ErrOutdated), errors.Is(err, mesh.ErrCopied) && os.Getenv("NOTIFY_SOCKET") != "":
		return &exitcode.Error{Code: exitcode.Removed, Err: err}
	}
	return err
}
