package datasets

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func listCommand(env *cli.Env) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the datasets that you can use and the machines that have them",
		Args: cli.NoArgs, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.DatasetsAnswer, error) {
			return c.Datasets(ctx)
		}, func(ios *term.IO, found api.DatasetsAnswer) error {
			if err := printDatasets(ios, found.Datasets); err != nil || !all {
				return err
			}
			return printCaches(ios, found)
		}),
	}
	cmd.Flags().BoolVarP(&all, "all", "a", false, "also list environment snapshots and each machine's cache")
	return cmd
}

func printDatasets(ios *term.IO, datasets []api.Dataset) error {
	if len(datasets) == 0 {
		return ios.Done(nil, "No datasets. Register a directory with: cvlab dataset add NAME DIR")
	}
	t := term.NewTable(ios.Stdout, "NAME", "VERSION", "SIZE", "FILES", "SHARING", "MACHINES")
	for _, d := range datasets {
		v, _ := version(d, 0)
		t.Row(d.Ref, strconv.Itoa(v.Version), bytesize.Fixed(v.Bytes), strconv.FormatInt(v.Files, 10), sharing(d), holders(v.Holders, v.Bytes))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for _, d := range datasets {
		if d.Problem != "" {
			fmt.Fprintln(ios.Stderr, term.Plain("Warning: "+d.Ref+": "+d.Problem))
		}
	}
	return nil
}

// printCaches lists the environment snapshots and the size of each machine's cache.
func printCaches(ios *term.IO, found api.DatasetsAnswer) error {
	if len(found.Environments) > 0 {
		fmt.Fprintln(ios.Stdout)
		t := term.NewTable(ios.Stdout, "ENVIRONMENT", "OWNER", "CREATED", "SIZE", "MACHINES")
		for _, e := range found.Environments {
			t.Row(e.Path, e.Owner, term.Ago(e.CreatedAt, time.Now()), bytesize.Fixed(e.Bytes), holders(e.Holders, e.Bytes))
		}
		if err := t.Flush(); err != nil {
			return err
		}
	}
	fmt.Fprintln(ios.Stdout)
	t := term.NewTable(ios.Stdout, "MACHINE", "CACHE")
	for _, m := range found.Machines {
		switch {
		case !m.Online:
			t.Row(m.Node, "offline")
		case m.Limit > 0:
			t.Row(m.Node, bytesize.Fixed(m.Used)+" of "+bytesize.Fixed(m.Limit))
		default:
			t.Row(m.Node, bytesize.Fixed(m.Used))
		}
	}
	return t.Flush()
}

func showCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "show NAME", Short: "Show a dataset's versions and the status of each copy",
		Args: cli.ExactArgs(1, datasetArg), ValidArgsFunction: completeNameThen(env, cobra.NoFileCompletions),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, args []string) (api.Dataset, error) {
			return c.Dataset(ctx, args[0])
		}, printDataset),
	}
}

func printDataset(ios *term.IO, d api.Dataset) error {
	warn(ios, d.Warnings)
	t := term.NewTable(ios.Stdout)
	t.Row("Name", d.Ref)
	t.Row("Owner", d.Owner)
	t.Row("Source", d.Node+":"+d.Path)
	t.Row("Sharing", sharing(d))
	if d.Problem != "" {
		t.Row("Problem", d.Problem)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for _, v := range d.Versions {
		fmt.Fprintf(ios.Stdout, "\nVersion %d: %s, recorded %s\n", v.Version, contents(v.Files, v.Bytes), term.Ago(v.CreatedAt, time.Now()))
		if len(v.Holders) == 0 {
			fmt.Fprintln(ios.Stdout, "No machine has this version.")
			continue
		}
		t := term.NewTable(ios.Stdout, "MACHINE", "STATUS", "DETAILS")
		for _, h := range v.Holders {
			t.Row(h.Node, cmp.Or(status(h, v.Bytes), "copy"), details(h, v.Bytes))
		}
		if err := t.Flush(); err != nil {
			return err
		}
	}
	return nil
}

// version returns the numbered version of a dataset, or the newest for 0.
func version(d api.Dataset, number int) (api.DatasetVersion, bool) {
	for _, v := range d.Versions {
		if number == 0 || v.Version == number {
			return v, true
		}
	}
	return api.DatasetVersion{}, false
}

func sharing(d api.Dataset) string {
	switch {
	case d.Lab:
		return "lab"
	case len(d.Projects) == 1:
		return "project " + d.Projects[0]
	case len(d.Projects) > 1:
		return "projects " + list(d.Projects)
	}
	return "private"
}

// holders lists machines, each with its status unless it has a plain copy.
func holders(all []api.TreeHolder, bytes int64) string {
	names := make([]string, len(all))
	for i, h := range all {
		names[i] = h.Node
		if s := status(h, bytes); s != "" {
			names[i] += " (" + s + ")"
		}
	}
	return cmp.Or(list(names), "none")
}

// status describes a holder in a few words. It is empty for a complete copy that is online and not
// pinned.
func status(h api.TreeHolder, bytes int64) string {
	var words []string
	if h.Original {
		words = append(words, "original")
	}
	switch {
	case isCopying(h):
		words = append(words, fmt.Sprintf("copying %d%%", min(100*h.Received/max(bytes, 1), 99)))
	case h.State == api.HolderFailed:
		words = append(words, "failed")
	}
	if h.Pinned {
		words = append(words, "pinned")
	}
	if !h.Online {
		words = append(words, "offline")
	}
	return list(words)
}

// isCopying reports whether a machine is fetching a version, or making a local copy of its
// original.
func isCopying(h api.TreeHolder) bool { return h.State == api.HolderCopying || h.Syncing }

func details(h api.TreeHolder, bytes int64) string {
	switch {
	case h.Reason != "":
		return h.Reason
	case !isCopying(h):
		return h.Path
	}
	parts := []string{bytesize.Fixed(h.Received) + " of " + bytesize.Fixed(bytes)}
	if h.Rate > 0 {
		parts = append(parts, bytesize.Fixed(h.Rate)+"/s")
	}
	if h.Remaining > 0 {
		parts = append(parts, term.Duration(remaining(h))+" left")
	}
	return list(parts)
}

func remaining(h api.TreeHolder) time.Duration {
	return time.Duration(h.Remaining * float64(time.Second))
}
