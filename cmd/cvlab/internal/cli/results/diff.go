package results

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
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
		Short: "Compare the config, code, packages, data and results of two runs",
		Args:  cli.ExactArgs(2, "run ID\nTo compare the results of more runs: cvlab table 17-20"),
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
			label := kind + " " + v.Key
			if v.Key == kind {
				label = kind
			}
			t.Row(label, cmp.Or(v.A, "-"), cmp.Or(v.B, "-"))
			rows++
		}
	}
	add("config", d.Config)
	if !d.Code.Same && d.Code.A+d.Code.B != "" {
		add("code", []api.DiffValue{{Key: "version", A: d.Code.A, B: d.Code.B}})
	}
	var unknown []string
	for _, part := range d.Parts {
		unknown = append(unknown, part.Notes...)
		if part.Kind != api.PartCode && part.Kind != api.PartParameters { // listed above
			add(part.Kind, partRows(part))
		}
	}
	add("machine", d.Machine)
	unknown = append(unknown, d.Notes...)
	add("result", resultRows(d, rows))
	if rows+len(d.Code.Files) == 0 && len(unknown) > 0 {
		fmt.Fprintf(ios.Stdout, "No differences between %d and %d in what could be compared\n", d.A, d.B)
	} else if rows+len(d.Code.Files) == 0 {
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
	if d.Interrupted != "" {
		unknown = slices.Insert(unknown, 0, d.Interrupted)
	}
	for _, n := range unknown {
		fmt.Fprintf(ios.Stderr, "cvlab: %s\n", term.Plain(n))
	}
	if len(d.Code.Files) > 0 && !patch {
		ios.Hint("Show the changed lines: cvlab diff -p %d %d", d.A, d.B)
	}
	return nil
}

// partRows returns the differences in a part of two experiments whose values are strings.
func partRows(part api.ComparedPart) (rows []api.DiffValue) {
	for _, key := range part.Keys {
		var texts [2]string
		for i, variant := range part.Variants {
			for _, v := range variant.Values {
				if v.Key == key {
					_ = json.Unmarshal(v.Value, &texts[i]) // always a string
				}
			}
		}
		rows = append(rows, api.DiffValue{Key: key, A: texts[0], B: texts[1]})
	}
	return rows
}

// resultRows returns the results with the best value first, and labels the last values. others is
// the number of rows of other kinds.
func resultRows(d api.Diff, others int) []api.DiffValue {
	rows := slices.Clone(d.Results)
	for i, row := range rows {
		if _, fixed := row.Codes["key"]; !fixed { // a metric
			rows[i].Key = "last " + row.Key
		}
	}
	empty := others+len(rows) == 0
	if d.Best == nil || (empty && d.Best.A == d.Best.B) {
		return rows
	}
	return slices.Insert(rows, 0, *d.Best)
}
