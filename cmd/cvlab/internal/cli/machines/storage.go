package machines

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func storageCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "storage [MACHINE]",
		Short: "Show disk use, and what would be lost with each machine",
		Long: `Show for each machine what fills the disk of its data directory, and what would be lost if it died
now. RUNS are the files of its own runs. COPIES, DATASETS and ENVS are cvlab's copies, which give way
when the disk runs short, unless they are the last ones. OTHER is everything else on that disk.

With a machine's name, list what only that machine has, and whose runs fill it.`,
		Example: "  cvlab storage\n  cvlab storage gpu2",
		Args:    cli.RangeArgs(0, 1, "machine name or ID"),
		RunE: env.Connected(func(ctx context.Context, c *client.Client, args []string) error {
			s, err := c.Storage(ctx, strings.Join(args, ""))
			switch {
			case err != nil:
				return err
			case env.JSON:
				return env.PrintJSON(s)
			}
			return printStorage(env.IO, s, len(args) > 0)
		}),
	}
}

func printStorage(ios *term.IO, s api.Storage, detailed bool) error {
	t := term.NewTable(ios.Stdout, "MACHINE", "RUNS", "COPIES", "DATASETS", "ENVS", "OTHER", "FREE", "DISK", "AT RISK")
	for _, m := range s.Machines {
		row := []string{m.Node, "-", "-", "-", "-", "-", "-", "offline", "-"}
		if d := m.Disk; d != nil {
			row = []string{m.Node, bytesize.Fixed(d.RunFiles), bytesize.Fixed(d.Copies), bytesize.Fixed(d.Datasets), bytesize.Fixed(d.Environments), bytesize.Fixed(d.Other), bytesize.Fixed(d.Free), d.State, "-"}
		}
		if m.AtRisk.Summary != "" {
			row[8] = bytesize.Fixed(m.AtRisk.Bytes)
		}
		t.Row(row...)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(ios.Stdout)
	printOwners(ios.Stdout, "users", s.Users)
	printOwners(ios.Stdout, "projects", s.Projects)
	safe := true
	for _, m := range s.Machines {
		if d := m.Disk; d != nil && d.State != "ok" {
			term.PrintText(ios.Stdout, "", m.Node+" accepts no runs: "+m.Advice)
		} else if m.Advice != "" {
			term.PrintText(ios.Stdout, "", m.Advice)
		}
		x := m.AtRisk
		if x.Summary != "" {
			term.PrintText(ios.Stdout, "", fmt.Sprintf("Would be lost with %s: %s", m.Node, x.Summary))
			printAtRisk(ios, x, detailed)
		}
		printUncopied(ios.Stdout, m.Uncopied)
		if len(x.Running) > 0 && detailed {
			fmt.Fprintf(ios.Stdout, "Running there, and would lose what they wrote since their last copy: %s\n", display.Ranges(x.Running))
		}
		if x.Unchecked > 0 {
			term.PrintText(ios.Stdout, "", fmt.Sprintf("%s is still counting the copies of %s; ask again in a moment", m.Node, term.Count(x.Unchecked, "run")))
		}
		safe = safe && x.Summary == "" && x.Unchecked == 0
	}
	if safe {
		which := "any one machine"
		if detailed {
			which = "this machine"
		}
		if slices.ContainsFunc(s.Machines, func(m api.MachineStorage) bool { return m.Uncopied != "" }) {
			which += ", except for the files above"
		}
		fmt.Fprintln(ios.Stdout, "Nothing that has finished would be lost with", which)
	} else if !detailed {
		ios.Hint("For details: cvlab storage MACHINE")
	}
	return nil
}

func printUncopied(w io.Writer, text string) {
	if text != "" {
		term.PrintText(w, "", text)
	}
}

func printOwners(w io.Writer, what string, owners []api.DiskOwner) {
	var words []string
	for _, o := range owners {
		words = append(words, o.Name+" "+term.Size(o.Bytes))
	}
	if len(words) > 0 {
		term.PrintText(w, "", "Largest "+what+": "+strings.Join(words, ", "))
	}
}

// printAtRisk lists what only one machine has. With detailed, each of the largest runs has a line.
func printAtRisk(ios *term.IO, x api.AtRisk, detailed bool) {
	w := ios.Stdout
	if len(x.Experiments) > 0 && (!detailed || len(x.Largest) < len(x.Experiments)) {
		fmt.Fprintf(w, "  runs %s\n", display.Ranges(x.Experiments))
	}
	for i := 0; detailed && i < len(x.Largest); i++ {
		run := x.Largest[i]
		term.PrintText(w, "  ", fmt.Sprintf("run %d %s (%s, project %s): %s", run.ID, run.Name, run.User, run.Project, bytesize.Fixed(run.Bytes)))
	}
	for _, t := range x.Trees {
		text := fmt.Sprintf("%s %s (%s): %s", t.Kind, cmp.Or(t.Name, "of another user"), t.User, bytesize.Fixed(t.Bytes))
		if t.Original {
			text += ", the user's own directory"
		}
		term.PrintText(w, "  ", text)
	}
	if x.NoRoom {
		fmt.Fprintln(w, "  No other machine has room for a copy")
	}
}
