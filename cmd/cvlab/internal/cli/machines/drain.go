package machines

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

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
		Use:   "drain NODE",
		Short: "Give a machine no new work, and with --now empty it",
		Long: `drain gives a machine no new work; what runs there goes on and ends by itself. With --wait it returns when nothing runs
there any more.

With --now it also stops what runs there: each experiment is asked for a checkpoint (SIGUSR1), gets up to a minute to write
it, and goes on elsewhere. Then the plug may be pulled. What has no checkpoint yet would begin from the start: drain names it and
asks first. A script is not asked; it finds the names in the error output.`,
		Args: cli.ExactArgs(1, "the name or ID of one node"),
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
			still := "nothing runs there"
			if len(d.Running) > 0 {
				still = "it still runs " + display.Ranges(d.Running) + ", which ends by itself; --now stops it after a checkpoint"
			}
			return env.Done(map[string]any{"node": args[0], "draining": true, "running": d.Running},
				"%s gets no new work; %s; undo with: cvlab resume %s", d.Name, still, args[0])
		}),
	}
	c.Flags().BoolVar(&now, "now", false, "stop what runs there after a checkpoint, so that it goes on elsewhere, and wait for that")
	c.Flags().BoolVar(&yes, "yes", false, "with --now: do not ask about what would begin from the start")
	c.Flags().BoolVar(&wait, "wait", false, "wait until nothing runs there")
	return c
}

// askUnsaved names what would lose its work, and asks where a person can answer. Scripts go on, as they always did.
func askUnsaved(ctx context.Context, ios *term.IO, c *client.Client, node string, yes bool) error {
	d, err := device(ctx, c, node)
	if err != nil || len(d.Unsaved) == 0 {
		return nil //nolint:nilerr // the drain itself says what is wrong with the name
	}
	for _, e := range d.Unsaved {
		fmt.Fprintln(ios.Stderr, term.Plain(fmt.Sprintf("%d %s (%s, for %s) has no checkpoint and would begin from the start", e.ID, e.Name, e.User, term.Duration(time.Since(e.Since)))))
	}
	if yes || !term.IsTerminal(ios.Stdin) {
		return nil
	}
	if sure, err := ios.Confirm(ctx, fmt.Sprintf("Stop what runs on %s all the same?", term.Plain(d.Name))); err != nil || sure {
		return err
	}
	return &exitcode.Error{Code: exitcode.Failed, Err: fmt.Errorf("nothing was changed; to wait until all have ended by themselves: cvlab drain %s --wait", node)}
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
		return api.Device{}, fmt.Errorf("no node is called %q any more; cvlab devices lists them", word)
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
	text := d.Name + " runs nothing; the plug may be pulled"
	for _, s := range d.Strays {
		text += fmt.Sprintf("\n%s of %s is frozen there and would be lost: %s", orphan(s), d.Name, s.Reason)
	}
	return ios.DoneLines(map[string]any{"node": node, "draining": true, "running": d.Running}, text)
}

// WaitUntilEmpty waits until nothing runs on a node, and says what it waits for whenever that changes.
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
		return fmt.Sprintf("waiting for %s on %s, which is not heard now: nothing can be stopped there until it is back", display.Ranges(d.Running), d.Name)
	case now:
		return fmt.Sprintf("waiting for %s on %s: each may write a checkpoint, and is stopped after at most a minute and its grace", display.Ranges(d.Running), d.Name)
	}
	return fmt.Sprintf("waiting for %s on %s to end by itself; stop it after a checkpoint with: cvlab drain %s --now", display.Ranges(d.Running), d.Name, d.Name)
}

func orphan(s api.Stray) string {
	return fmt.Sprintf("orphan attempt %s of experiment %d", s.Token, s.Experiment)
}

func killOrphanCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "kill-orphan NODE TOKEN",
		Aliases: []string{"kill-stray"},
		Short:   "End an attempt that runs on a machine and that the cluster does not know",
		Long: `After a cluster was recovered or restored from a backup, a machine may run an attempt that the cluster has no record of and
does not take back, since its experiment may run elsewhere. It is frozen until somebody decides: cvlab devices shows it, and
this command ends it.`,
		Args: cli.ExactArgs(2, "the name or ID of one node, and the token of an orphan attempt as cvlab devices shows it"),
		RunE: env.Connected(func(ctx context.Context, c *client.Client, args []string) error {
			if err := c.KillOrphan(ctx, args[0], args[1]); err != nil {
				return err
			}
			return env.Done(map[string]any{"node": args[0], "token": args[1], "killed": true}, "orphan attempt %s on %s was killed", args[1], args[0])
		}),
	}
}
