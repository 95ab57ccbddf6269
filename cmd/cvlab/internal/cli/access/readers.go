package access

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/text/unicode/norm"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// ReadersCommand returns "cvlab project readers".
func ReadersCommand(env *cli.Env) *cobra.Command {
	var patch api.ReadersPatch
	var private, public bool
	c := &cobra.Command{
		Use:   "readers [PROJECT]",
		Short: "Show or change who can read a project",
		Long: `All users can read all runs, except in private projects. Those are visible only to their readers
and to administrators; users can always read their own runs.

You can make a project private as long as no other user has runs or secrets in it. After that,
you and administrators manage its readers.`,
		Example: `  cvlab project readers                    # list the private projects you can read
  cvlab project readers thesis --private   # also works before the first run
  cvlab project readers thesis --add bob,minji
  cvlab project readers thesis --public    # make it visible to all users again`,
		Args: cli.RangeArgs(0, 1, "project name\nTo let a user read a project, and hide it from the others: cvlab project readers PROJECT --add USER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			named := len(patch.Add)+len(patch.Remove) > 0
			switch {
			case public && (private || named):
				return exitcode.Usagef("--public cannot be combined with --private, --add or --remove")
			case !public && !private && !named:
				return cli.Request(env, askReaders, func(ios *term.IO, found api.ReadersAnswer) error { return printReaders(ios, found.Projects...) })(cmd, args)
			case len(args) == 0:
				return cli.UsageError(cmd, "Missing project name")
			case public || private:
				patch.Private = &private
			}
			patch.Project = args[0]
			return cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.Readers, error) {
				return c.PatchReaders(ctx, patch)
			}, func(ios *term.IO, now api.Readers) error { return printReaders(ios, now) })(cmd, args)
		},
	}
	c.Flags().BoolVar(&private, "private", false, "restrict the project to its readers and administrators")
	c.Flags().BoolVar(&public, "public", false, "make the project visible to all users")
	c.Flags().StringSliceVar(&patch.Add, "add", nil, "add these readers and make the project private")
	c.Flags().StringSliceVar(&patch.Remove, "remove", nil, "remove these readers")
	return c
}

// askReaders returns the private projects, or only the named project.
func askReaders(ctx context.Context, c *client.Client, args []string) (api.ReadersAnswer, error) {
	all, err := client.Get[api.ReadersAnswer](ctx, c, "/api/readers", nil)
	if err != nil || len(args) == 0 {
		return all, err
	}
	name := norm.NFC.String(args[0])
	for _, x := range all.Projects {
		if x.Project == name {
			return api.ReadersAnswer{Projects: []api.Readers{x}}, nil
		}
	}
	x, err := c.Project(ctx, name)
	return api.ReadersAnswer{Projects: []api.Readers{{Project: name, Private: x.Private, Readers: x.Readers}}}, err
}

func printReaders(ios *term.IO, list ...api.Readers) error {
	if len(list) == 0 {
		_, err := fmt.Fprintln(ios.Stdout, "No private projects are visible to you")
		return err
	}
	t := term.NewTable(ios.Stdout, "PROJECT", "READERS", "OWNER", "PUBLIC ALIAS")
	for _, x := range list {
		t.Row(x.Project, cmp.Or(ReadersText(x.Private, x.Readers), "all users"), cmp.Or(x.Owner, "-"), cmp.Or(x.Alias, "-"))
	}
	return t.Flush()
}

// ReadersText returns "" for a public project.
func ReadersText(private bool, readers []string) string {
	if !private {
		return ""
	}
	return cmp.Or(strings.Join(readers, ", "), "(private)")
}
