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

func readersCommand(env *cli.Env) *cobra.Command {
	var patch api.ReadersPatch
	var private, public bool
	c := &cobra.Command{
		Use:   "readers [PROJECT]",
		Short: "Make a project private, and show or change who reads it",
		Long: `Everybody reads all runs unless their project is private. Then only its readers and administrators do, and each person their own runs.
You can make a project private while nobody else has runs or secrets in it. From then on you and administrators change its readers.`,
		Example: `  cvlab readers                            the private projects that you read
  cvlab readers thesis --private           also before its first run
  cvlab readers thesis --add bob,minji
  cvlab readers thesis --public            everybody reads it again`,
		Args: cli.AtMostOneArg("at most the name of one project"),
		RunE: func(cmd *cobra.Command, args []string) error {
			named := len(patch.Add)+len(patch.Remove) > 0
			switch {
			case public && (private || named):
				return exitcode.Usagef("--public goes without --private, --add and --remove")
			case !public && !private && !named:
				return cli.Request(env, askReaders, func(ios *term.IO, found api.ReadersAnswer) error { return printReaders(ios, found.Projects...) })(cmd, args)
			case len(args) == 0:
				return cli.ArgError(cmd, "the name of a project")
			case public || private:
				patch.Private = &private
			}
			patch.Project = args[0]
			return cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.Readers, error) {
				return c.PatchReaders(ctx, patch)
			}, func(ios *term.IO, now api.Readers) error { return printReaders(ios, now) })(cmd, args)
		},
	}
	c.Flags().BoolVar(&private, "private", false, "let only its readers and administrators read the project")
	c.Flags().BoolVar(&public, "public", false, "let everybody read the project")
	c.Flags().StringSliceVar(&patch.Add, "add", nil, "add these readers, which makes the project private")
	c.Flags().StringSliceVar(&patch.Remove, "remove", nil, "remove these readers")
	return c
}

// askReaders gives the private projects, or the one that is named.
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
		_, err := fmt.Fprintln(ios.Stdout, "you read no private project")
		return err
	}
	t := term.NewTable(ios.Stdout, "PROJECT", "READERS", "OWNER", "OTHERS SEE")
	for _, x := range list {
		t.Row(x.Project, cmp.Or(ReadersText(x.Private, x.Readers), "everybody"), cmp.Or(x.Owner, "-"), cmp.Or(x.Alias, "-"))
	}
	return t.Flush()
}

// ReadersText is empty for a public project.
func ReadersText(private bool, readers []string) string {
	if !private {
		return ""
	}
	return cmp.Or(strings.Join(readers, ", "), "(private)")
}
