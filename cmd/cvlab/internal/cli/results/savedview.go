package results

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func savedViewCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "view COMMAND", Short: "Manage the web UI's shared saved views", Args: cli.NoArgs,
		Example: `  cvlab view save Failed '/queue?state=failed'`,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	list := &cobra.Command{
		Use: "list", Short: "List shared saved views", Args: cli.NoArgs,
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.SavedViewsAnswer, error) {
			return c.SavedViews(ctx)
		}, printSavedViews),
	}
	save := &cobra.Command{
		Use: "save NAME URL", Short: "Save a shared view, or replace your view of the same name", Args: cli.ExactArgs(2, "view name or URL (in quotes)"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, args []string) (api.SavedView, error) {
			return c.SaveView(ctx, api.SavedViewRequest{Name: args[0], Address: args[1]})
		}, func(ios *term.IO, v api.SavedView) error { return ios.Done(v, "Saved view %d: %s", v.ID, v.Name) }),
	}
	c.AddCommand(list, save, numberedCommand(env, "view", "rm ID", "Delete a shared saved view", (*client.Client).DeleteView, cli.PrintMessage))
	return c
}

func printSavedViews(ios *term.IO, found api.SavedViewsAnswer) error {
	if len(found.Views) == 0 {
		return ios.Done(found, "No shared saved views. Create one in the web UI's Views menu, or with: cvlab view save NAME URL")
	}
	t := term.NewTable(ios.Stdout, "ID", "NAME", "AUTHOR", "URL")
	for _, v := range found.Views {
		t.Row(term.ID(v.ID), v.Name, v.Author, v.Address)
	}
	return t.Flush()
}
