package datasets

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

const (
	pollEvery = 250 * time.Millisecond
	// offlinePolls is the number of consecutive polls after which a wait gives up on offline
	// machines. It outlasts a leader election, during which all machines may appear offline.
	offlinePolls = 20
)

// copiesCommand completes a command that takes NAME [MACHINE…].
func copiesCommand(env *cli.Env, cmd *cobra.Command, run func(context.Context, *client.Client, string, api.DatasetCopies) error) *cobra.Command {
	var q api.DatasetCopies
	cmd.Args = cli.RangeArgs(1, math.MaxInt, datasetArg)
	cmd.ValidArgsFunction = completeNameThen(env, func(cmd *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		return completeMachines(env, cmd, args[1:])
	})
	cmd.RunE = env.Connected(func(ctx context.Context, c *client.Client, args []string) error {
		q.Nodes = machineNames(append(q.Nodes, args[1:]...))
		return run(ctx, c, args[0], q)
	})
	nodesFlag(env, cmd, &q.Nodes, "a machine, like the MACHINE arguments (repeatable)")
	return cmd
}

// machineNames splits arguments at commas and removes duplicates. An empty name is kept for the
// server to reject, because an empty list would select all machines.
func machineNames(args []string) []string {
	var names []string
	for _, arg := range args {
		for name := range strings.SplitSeq(arg, ",") {
			name = strings.TrimSpace(name)
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

func syncCommand(env *cli.Env) *cobra.Command {
	var noWait bool
	var number int
	cmd := copiesCommand(env, &cobra.Command{
		Use:   "sync NAME [MACHINE…]",
		Short: "Copy a dataset to the named machines, or to all",
		Long: `Copy a dataset now instead of when a run needs it, and retry copies that failed. A machine that
reads the dataset from a file server gets a copy on its own disk. The command waits until the copies
are complete, and fails if one fails or its machine is offline. Copying continues if you interrupt it.`,
		Example: `  cvlab dataset sync pets             # all machines that accept runs
  cvlab dataset sync pets gpu2 gpu3 --no-wait`,
	}, func(ctx context.Context, c *client.Client, ref string, q api.DatasetCopies) error {
		q.Version = number
		d, err := c.SyncDataset(ctx, ref, q)
		if err != nil {
			return err
		}
		return finishCopies(ctx, env.IO, c, d, q, noWait, synced)
	})
	cmd.Flags().IntVar(&number, "version", 0, "copy this version (default: the newest)")
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "return as soon as copying has started")
	return cmd
}

func pinCommand(env *cli.Env) *cobra.Command {
	var noWait bool
	cmd := copiesCommand(env, &cobra.Command{
		Use:   "pin NAME [MACHINE…]",
		Short: "Protect copies of a dataset from eviction",
		Long: `Pin a dataset to the named machines, or to all that have it. They receive its newest version, also
after updates, and a full cache never evicts it.`,
		Example: `  cvlab dataset pin imagenet gpu2 gpu3`,
	}, func(ctx context.Context, c *client.Client, ref string, q api.DatasetCopies) error {
		d, err := c.PinDataset(ctx, ref, q)
		if err != nil {
			return err
		}
		if len(q.Nodes) == 0 {
			v, _ := version(d, 0)
			for _, h := range v.Holders {
				if h.Pinned {
					q.Nodes = append(q.Nodes, h.Node)
				}
			}
		}
		return finishCopies(ctx, env.IO, c, d, q, noWait, pinned)
	})
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "do not wait for missing copies")
	return cmd
}

func unpinCommand(env *cli.Env) *cobra.Command {
	return copiesCommand(env, &cobra.Command{
		Use:   "unpin NAME [MACHINE…]",
		Short: "Allow copies of a dataset to be evicted again",
	}, func(ctx context.Context, c *client.Client, ref string, q api.DatasetCopies) error {
		d, err := c.UnpinDataset(ctx, ref, q)
		if err != nil {
			return err
		}
		where := "all machines"
		if len(q.Nodes) > 0 {
			where = list(q.Nodes)
		}
		return env.Done(d, "Unpinned dataset %s on %s", d.Ref, where)
	})
}

// goal is what a command waits for. Its text links the dataset to the machines that have reached
// it.
type goal string

const (
	synced goal = "is on"        // needs the data on the machine's own disks
	pinned goal = "is pinned on" // also accepts an original on a file server
)

// copies is the status of one dataset version on the machines that a command selected.
type copies struct {
	version                   api.DatasetVersion
	complete, offline, failed []string // failed has a sentence for each machine
	copying                   []api.TreeHolder
}

// selectMachines returns the holders of v that a request for nodes is about.
func selectMachines(v api.DatasetVersion, nodes []string) []string {
	var all, named []string
	for _, h := range v.Holders {
		all = append(all, h.Node)
		if slices.ContainsFunc(nodes, func(n string) bool { return strings.EqualFold(n, h.Node) }) {
			named = append(named, h.Node)
		}
	}
	if len(nodes) == 0 || len(named) < len(nodes) { // the server also accepts node IDs
		return all
	}
	return named
}

func copiesOf(v api.DatasetVersion, machines []string, want goal) copies {
	c := copies{version: v}
	for _, name := range machines {
		i := slices.IndexFunc(v.Holders, func(h api.TreeHolder) bool { return h.Node == name })
		if i < 0 {
			c.failed = append(c.failed, name+": the copy was removed")
			continue
		}
		switch h := v.Holders[i]; {
		case h.State == api.HolderComplete && want == pinned:
			c.complete = append(c.complete, name)
		case isCopying(h) && h.Online:
			c.copying = append(c.copying, h)
		case isCopying(h):
			c.offline = append(c.offline, name)
		case h.State == api.HolderComplete && h.Reason == "":
			c.complete = append(c.complete, name)
		default:
			c.failed = append(c.failed, name+": "+h.Reason)
		}
	}
	return c
}

func (c copies) tasks() []term.Task {
	note := "waiting for a machine that has it"
	if slices.ContainsFunc(c.version.Holders, func(h api.TreeHolder) bool { return h.Online && h.State == api.HolderComplete }) {
		note = ""
	}
	var tasks []term.Task
	for _, h := range c.copying {
		t := term.Task{Label: h.Node, Done: h.Received, Total: c.version.Bytes, Left: remaining(h), Note: note}
		if h.Rate > 0 {
			t.Note = bytesize.Fixed(h.Rate) + "/s"
		}
		tasks = append(tasks, t)
	}
	for _, name := range c.offline {
		tasks = append(tasks, term.Task{Label: name, Note: "offline"})
	}
	return tasks
}

// finishCopies waits for the copies that q requested, unless noWait is set, and reports the result.
func finishCopies(ctx context.Context, ios *term.IO, c *client.Client, d api.Dataset, q api.DatasetCopies, noWait bool, want goal) error {
	v, _ := version(d, q.Version)
	machines := selectMachines(v, q.Nodes)
	ref := d.Ref
	now := copiesOf(v, machines, want)
	bars := term.NewProgress(ios.Stderr)
	defer bars.Clear()
	for idle := 0; !noWait && (len(now.copying) > 0 || (len(now.offline) > 0 && idle < offlinePolls)); {
		bars.Update(now.tasks()...)
		select {
		case <-ctx.Done():
		case <-time.After(pollEvery):
		}
		var err error
		if d, err = c.Dataset(ctx, ref); err != nil {
			bars.Clear()
			fmt.Fprintln(ios.Stderr, "Stopped waiting. Check the copies with: cvlab dataset show "+quoted(ref))
			return err
		}
		current, _ := version(d, v.Version) // an update does not change what is being copied
		now = copiesOf(current, machines, want)
		if len(now.copying) > 0 {
			idle = 0
		} else {
			idle++
		}
	}
	bars.Clear()

	var lines []string
	if len(now.complete) > 0 {
		lines = append(lines, fmt.Sprintf("Version %d of dataset %s %s %s", v.Version, ref, want, list(now.complete)))
	}
	if pending := slices.Clone(now.offline); noWait && len(now.copying)+len(pending) > 0 {
		for _, h := range now.copying {
			pending = append(pending, h.Node)
		}
		lines = append(lines, fmt.Sprintf("Copying version %d to %s. Follow it with: cvlab dataset show %s", v.Version, list(pending), quoted(ref)))
		now.offline = nil
	}
	if ios.JSON || len(lines) > 0 {
		if err := ios.DoneLines(d, strings.Join(lines, "\n")); err != nil {
			return err
		}
	}
	retry := []string{"cvlab", "dataset", "sync", ref}
	if q.Version > 0 {
		retry = append(retry, "--version", strconv.Itoa(q.Version))
	}
	return now.err(quoted(append(retry, q.Nodes...)...))
}

// err explains the copies that are not complete. retry is the command that tries again.
func (c copies) err(retry string) error {
	lines := slices.Clone(c.failed)
	for _, name := range c.offline {
		lines = append(lines, name+": offline; it will copy the dataset when it is back")
	}
	if len(lines) == 0 {
		return nil
	}
	return errors.New("not all copies are complete\n" + strings.Join(lines, "\n") + "\nTry again with: " + retry)
}
