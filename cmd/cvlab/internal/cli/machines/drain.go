package machines

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func drainCommand(env *cli.Env) *cobra.Command {
	var now, wait, yes bool
	c := &cobra.Command{
		Use:   "drain MACHINE",
		Short: "Stop scheduling runs on a machine",
		Long: `Stop scheduling runs on a machine. Active runs continue until they finish; use
--wait to block until then.

With --now, active runs are also moved elsewhere: each receives SIGUSR1 and has up to a
minute to write a checkpoint. When the command returns, the machine can be powered off.
Runs restart with their files. Those without a checkpoint may lose their progress, so drain
lists them and asks for confirmation. Without a terminal, it lists them on standard error and
continues.`,
		Args: cli.ExactArgs(1, "machine name or ID"),
		RunE: env.Connected(func(ctx context.Context, c *client.Client, args []string) error {
			drain := c.Drain
			if now {
				drain = c.DrainNow
				if err := askUnsaved(ctx, env.IO, c, args[0], yes); err != nil {
					return err
				}
			}
			if err := drain(ctx, args[0]); err != nil {
				return err
			}
			if now || wait {
				return drained(ctx, env.IO, c, args[0], now)
			}
			d, err := device(ctx, c, args[0])
			if err != nil {
				return err
			}
			still := "No runs are active on it"
			if len(d.Running) > 0 {
				still = "Still running: " + display.Ranges(d.Running) + " (use --now to checkpoint and stop)"
			}
			return env.Done(map[string]any{"node": args[0], "draining": true, "running": d.Running},
				"Draining %s. %s. Undo with: cvlab machine resume %s", d.Name, still, args[0])
		}),
	}
	c.Flags().BoolVar(&now, "now", false, "checkpoint active runs, move them elsewhere, and wait until they have stopped")
	c.Flags().BoolVar(&yes, "yes", false, "with --now, do not ask before stopping runs that have no checkpoint")
	c.Flags().BoolVar(&wait, "wait", false, "wait until no run is left on the machine")
	return c
}

// askUnsaved names what would lose its work, and asks where a person can answer. Scripts go on, as
// they always did.
func askUnsaved(ctx context.Context, ios *term.IO, c *client.Client, node string, yes bool) error {
	d, err := device(ctx, c, node)
	if err != nil || len(d.Unsaved) == 0 {
		return nil //nolint:nilerr // the drain itself says what is wrong with the name
	}
	atRisk := false
	for _, e := range d.Unsaved {
		restart, saved := describeRestart(ctx, c, e)
		atRisk = atRisk || !saved
		fmt.Fprintln(ios.Stderr, term.Plain(fmt.Sprintf("Run %d %s (%s, running for %s) %s", e.ID, cmp.Or(e.Label, e.Name), e.User, term.Duration(time.Since(e.Since)), restart)))
	}
	if yes || !atRisk || !term.IsTerminal(ios.Stdin) {
		return nil
	}
	if sure, err := ios.Confirm(ctx, fmt.Sprintf("Stop the runs on %s anyway?", term.Plain(d.Name))); err != nil || sure {
		return err
	}
	return &exitcode.Error{Code: exitcode.Failed, Err: fmt.Errorf("drain cancelled\nTo wait for the runs to finish instead: cvlab machine drain %s --wait", node)}
}

// describeRestart describes how an experiment without a published checkpoint would restart, and
// reports whether it has saved a checkpoint of its own.
func describeRestart(ctx context.Context, c *client.Client, e api.Unsaved) (restart string, saved bool) {
	const withFiles = "would restart with its files, and resumes if its program loads them"
	if e.Clean {
		return "would restart from the beginning, because its resume option is clean", false
	}
	list, err := c.Files(ctx, client.FilesQuery{ID: e.ID, Limit: 10_000})
	if err != nil {
		return withFiles, false
	}
	var newest api.RunFile
	wrote := list.Next != ""
	for _, f := range list.Files {
		if runs.Bookkeeping(f.Path) || (runs.File{Input: f.Input, Modified: f.ModifiedAt}).LooksSupplied() {
			continue
		}
		wrote = wrote || (f.Kind == "other" && f.Path != "config.json" && !strings.Contains(f.Path, "__pycache__/"))
		if f.Kind == "checkpoint" && f.ModifiedAt.After(newest.ModifiedAt) {
			newest = f
		}
	}
	switch {
	case newest.Path != "":
		return fmt.Sprintf("saved %s %s ago; it %s", newest.Path, term.Duration(time.Since(newest.ModifiedAt)), withFiles), true
	case wrote:
		return withFiles, false
	}
	return "has no checkpoint and would restart from the beginning", false
}

// device finds one node as the server would.
func device(ctx context.Context, c *client.Client, word string) (api.Device, error) {
	list, err := c.Devices(ctx)
	if err != nil {
		return api.Device{}, err
	}
	var found []api.Device
	for _, d := range list {
		if d.Name == word || d.ID == word {
			return d, nil
		}
		if len(word) >= 6 && strings.HasPrefix(d.ID, word) {
			found = append(found, d)
		}
	}
	if len(found) != 1 {
		return api.Device{}, fmt.Errorf("machine %q no longer exists\nList machines with: cvlab machine list", word)
	}
	return found[0], nil
}

// lookEmpty is how often a drained node is looked at.
const lookEmpty = time.Second

// drained waits until nothing runs on a node.
func drained(ctx context.Context, ios *term.IO, c *client.Client, node string, now bool) error {
	d, err := WaitUntilEmpty(ctx, ios, c, node, func(d api.Device) string { return awaited(d, now) })
	if err != nil {
		return err
	}
	text := d.Name + " is drained and can be powered off"
	for _, s := range d.Strays {
		text += fmt.Sprintf("\nFrozen %s on %s would be lost: %s", orphan(s), d.Name, s.Reason)
	}
	return ios.DoneLines(map[string]any{"node": node, "draining": true, "running": d.Running}, text)
}

// WaitUntilEmpty waits until nothing runs on a node, and says what it waits for whenever that
// changes.
func WaitUntilEmpty(ctx context.Context, ios *term.IO, c *client.Client, node string, awaits func(api.Device) string) (api.Device, error) {
	said := ""
	for {
		d, err := device(ctx, c, node)
		if err != nil || len(d.Running) == 0 {
			return d, err
		}
		if text := awaits(d); text != said {
			said = text
			fmt.Fprintln(ios.Stderr, term.Plain(text))
		}
		if err := backoff.Sleep(ctx, lookEmpty); err != nil {
			return d, err
		}
	}
}

// awaited says what a drained node still has to do.
func awaited(d api.Device, now bool) string {
	switch {
	case d.State != "active":
		return fmt.Sprintf("Waiting for %s on %s: the machine is offline, and nothing can be stopped until it is back", display.Ranges(d.Running), d.Name)
	case now:
		return fmt.Sprintf("Waiting for %s on %s to checkpoint and stop (at most one minute plus the grace period)", display.Ranges(d.Running), d.Name)
	}
	return fmt.Sprintf("Waiting for %s on %s to finish. To checkpoint and stop now: cvlab machine drain %s --now", display.Ranges(d.Running), d.Name, d.Name)
}

func orphan(s api.Stray) string {
	return fmt.Sprintf("orphan attempt %s of run %d", s.Token, s.Experiment)
}

func killOrphanCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "kill-orphan MACHINE TOKEN",
		Short: "Kill an orphan attempt that the cluster has no record of",
		Long: `After a cluster is recovered or restored from a backup, a machine may still run an attempt that
the cluster has no record of. The cluster does not adopt it, because its run may be
running elsewhere. The attempt stays frozen and is listed by "cvlab machine list" until you kill it
with this command.`,
		Args: cli.ExactArgs(2, "machine or attempt token\nList orphan attempts with: cvlab machine list"),
		RunE: env.Connected(func(ctx context.Context, c *client.Client, args []string) error {
			if err := c.KillOrphan(ctx, args[0], args[1]); err != nil {
				return err
			}
			return env.Done(map[string]any{"node": args[0], "token": args[1], "killed": true}, "Killed orphan attempt %s on %s", args[1], args[0])
		}),
	}
}
