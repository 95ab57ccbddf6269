package results

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func diffCommand(env *cli.Env) *cobra.Command {
	var patch bool
	c := &cobra.Command{
		Use:   "diff A B",
		Short: "Compare the config, code, machine and results of two experiments",
		Args:  cli.ExactArgs(2, "experiment ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			a, err := env.ExperimentID(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			b, err := env.ExperimentID(cmd.Context(), args[1])
			if err != nil {
				return err
			}
			return cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.Diff, error) { return c.Diff(ctx, a, b) },
				func(ios *term.IO, d api.Diff) error { return printDiff(ios, d, patch) })(cmd, args)
		},
	}
	c.Flags().BoolVarP(&patch, "patch", "p", false, "also show the changed lines of code")
	return c
}

func printDiff(ios *term.IO, d api.Diff, patch bool) error {
	t := term.NewTable(ios.Stdout, "", fmt.Sprint(d.A), fmt.Sprint(d.B))
	rows := 0
	add := func(kind string, list []api.DiffValue) {
		for _, v := range list {
			t.Row(kind+" "+v.Key, cmp.Or(v.A, "-"), cmp.Or(v.B, "-"))
			rows++
		}
	}
	add("config", d.Config)
	if !d.Code.Same {
		add("code", []api.DiffValue{{Key: "version", A: d.Code.A, B: d.Code.B}})
	}
	add("machine", d.Machine)
	add("result", d.Results)
	if rows == 0 {
		fmt.Fprintf(ios.Stdout, "No differences between %d and %d\n", d.A, d.B)
	} else if err := t.Flush(); err != nil {
		return err
	}
	if len(d.Code.Files) > 0 {
		fmt.Fprintln(ios.Stdout)
	}
	for _, f := range d.Code.Files {
		fmt.Fprintf(ios.Stdout, "%-8s %s  +%d -%d\n", f.Change, term.Plain(f.Path), f.Added, f.Removed)
		if patch && f.Patch != "" {
			fmt.Fprintln(ios.Stdout, term.PlainLines(strings.TrimRight(f.Patch, "\n")))
		}
	}
	if d.Code.More > 0 {
		fmt.Fprintf(ios.Stdout, "and %d more files\n", d.Code.More)
	}
	for _, n := range d.Notes {
		fmt.Fprintf(ios.Stderr, "cvlab: %s\n", term.Plain(n))
	}
	if len(d.Code.Files) > 0 && !patch {
		ios.Hint("Show the changed lines: cvlab diff -p %d %d", d.A, d.B)
	}
	return nil
}
