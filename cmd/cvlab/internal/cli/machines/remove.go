package machines

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func removeCommand(env *cli.Env) *cobra.Command {
	var d Departure
	var off bool
	c := &cobra.Command{
		Use:   "remove MACHINE",
		Short: "Remove a machine from the cluster permanently",
		Long: `Remove a machine from the cluster. If it is reachable, it is drained and first copies what it has
until two other machines have it. Without room for one copy, the command lists that and refuses.
Without room for the second, it tells you to keep the disk. An offline machine is removed at once,
and the command lists what was lost with it.`,
		Example: "  cvlab machine remove gpu2 --dry-run\n  cvlab machine remove gpu2\n  cvlab machine remove gpu3 --it-is-off",
		Args:    cli.ExactArgs(1, "machine name or ID"),
		RunE: env.Connected(func(ctx context.Context, c *client.Client, args []string) error {
			node := args[0]
			if d.DryRun {
				return d.Preview(ctx, env.IO, c, node)
			}
			// The removal itself reports an unknown name, and experiments that may still run.
			if found, err := device(ctx, c, node); err == nil && found.State != "lost" && len(found.Running) == 0 && !off {
				if err := d.HandOver(ctx, env.IO, c, node); err != nil {
					return err
				}
			}
			done, err := c.RemoveMachine(ctx, node, api.Departure{Off: off, AcceptLoss: d.AcceptLoss})
			if err != nil {
				return err
			}
			answer := map[string]any{"node": node, "removed": true}
			d.Report(env.IO, answer, done)
			return env.Done(answer, "Removed %s. To add it back as a new machine, run there: cvlab join HOST --as-new", node)
		}),
	}
	c.Flags().BoolVar(&off, "it-is-off", false, "confirm that the machine is powered off, so that its runs can restart elsewhere")
	d.Define(c.Flags())
	return c
}

// Departure holds the flags that removing a machine and leaving have in common.
type Departure struct {
	DryRun, AcceptLoss bool

	single *api.AtRisk // what the handover has left without a second copy
}

// Define adds the flags.
func (d *Departure) Define(f *pflag.FlagSet) {
	f.BoolVar(&d.DryRun, "dry-run", false, "list what only this machine has, and change nothing")
	f.BoolVar(&d.AcceptLoss, "accept-loss", false, "skip the handover, and lose what only this machine has")
}

// Preview prints what only a machine has.
func (*Departure) Preview(ctx context.Context, ios *term.IO, c *client.Client, node string) error {
	s, err := c.Storage(ctx, node)
	for err == nil && s.Machines[0].AtRisk.Unchecked > 0 && s.Machines[0].Disk != nil && backoff.Sleep(ctx, lookHandover) == nil {
		before := s.Machines[0].AtRisk.Unchecked
		s, err = c.Storage(ctx, node)
		if err == nil && s.Machines[0].AtRisk.Unchecked >= before {
			break
		}
	}
	if err != nil {
		return err
	}
	m := s.Machines[0]
	text := fmt.Sprintf("%s would first hand over: %s", m.Node, m.AtRisk.Summary)
	switch {
	case ios.JSON:
		return ios.PrintJSON(m)
	case m.AtRisk.Summary == "" && m.Uncopied != "":
		text = m.Node + " has nothing to hand over"
	case m.AtRisk.Summary == "":
		text = "Nothing exists only on " + m.Node
	case m.Disk == nil:
		text = fmt.Sprintf("%s is offline, so this would be lost: %s", m.Node, m.AtRisk.Summary)
	}
	term.PrintText(ios.Stdout, "", text)
	printAtRisk(ios, m.AtRisk, true)
	printUncopied(ios.Stdout, m.Uncopied)
	if len(m.AtRisk.Running) > 0 {
		fmt.Fprintf(ios.Stdout, "Still running there: %s\n", display.Ranges(m.AtRisk.Running))
	}
	return nil
}

// lookHandover is how often the progress of a handover is requested.
const lookHandover = 300 * time.Millisecond

// HandOver waits until a machine has handed over its copies, unless the loss is accepted.
func (d *Departure) HandOver(ctx context.Context, ios *term.IO, c *client.Client, node string) error {
	bar := term.NewTransfer(ios.Stderr, "Handing over", 0)
	defer bar.Clear()
	for announced := false; !d.AcceptLoss; {
		h, err := c.HandOver(ctx, node)
		d.single = h.SingleCopy
		if err != nil || h.State == api.HandoverDone || h.State == api.HandoverUnavailable {
			return err
		}
		if h.State == api.HandoverStuck {
			var list term.Buffer
			printAtRisk(&term.IO{Stdout: &list}, h.Left, true)
			return fmt.Errorf("the machine stays in the cluster, because no other one takes what only it has: %s\n%s"+
				"Free space on another machine (cvlab storage) and repeat the command, or add --accept-loss\n"+
				"To use the machine again: cvlab machine resume %s", cmp.Or(h.Left.Summary, "runs whose copies cannot be counted"), list.String(), node)
		}
		step := "Copying to the other machines: "
		what := h.Left.Summary
		if what == "" && h.SingleCopy != nil && h.Done < h.Total {
			step = "Making second copies: "
			what = h.SingleCopy.Summary
		}
		if !announced && what != "" {
			announced = true
			term.PrintText(ios.Stderr, "", step+what)
		}
		bar.Set(h.Done, h.Total)
		if err := backoff.Sleep(ctx, lookHandover); err != nil {
			return err
		}
	}
	return nil
}

// Report lists what was lost with a machine or left with one copy, and adds it to the command's
// JSON.
func (d *Departure) Report(ios *term.IO, answer map[string]any, done api.MessageAnswer) {
	report := func(key, title string, x *api.AtRisk) {
		if x == nil {
			return
		}
		answer[key] = x
		if !ios.JSON {
			term.PrintText(ios.Stderr, "", title+x.Summary)
			printAtRisk(&term.IO{Stdout: ios.Stderr}, *x, x == done.Lost)
		}
	}
	report("lost", "Lost with the machine: ", done.Lost)
	report("single_copy", "Keep the machine's disk until cvlab storage lists nothing; add a machine or free space. Without a second copy: ", cmp.Or(done.SingleCopy, d.single))
	if done.Uncopied != "" {
		answer["uncopied"] = done.Uncopied
	}
	if !ios.JSON {
		printUncopied(ios.Stderr, done.Uncopied)
	}
}
