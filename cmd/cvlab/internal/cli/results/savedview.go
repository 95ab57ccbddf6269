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
		Use: "view", Short: "Save the address of a filtered page under a name that the whole lab sees", Args: cli.ExactArgs(0, "list, save or rm"),
		Example: `  cvlab view save Failed '/queue?state=failed'`,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	list := &cobra.Command{
		Use: "list", Short: "List the lab's saved views", Args: cli.ExactArgs(0, "no argument"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.SavedViewsAnswer, error) {
			return c.SavedViews(ctx)
		}, printSavedViews),
	}
	save := &cobra.Command{
		Use: "save NAME ADDRESS", Short: "Save a view for the lab, or replace your own of that name", Args: cli.ExactArgs(2, "a name, and the address of the page in quotes"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, args []string) (api.SavedView, error) {
			return c.SaveView(ctx, api.SavedViewRequest{Name: args[0], Address: args[1]})
		}, func(ios *term.IO, v api.SavedView) error { return ios.Done(v, "saved view %d: %s", v.ID, v.Name) }),
	}
	c.AddCommand(list, save, numberedCommand(env, "view", "rm ID", "Delete one of the lab's saved views", (*client.Client).DeleteView, cli.PrintMessage))
	return c
}

func printSavedViews(ios *term.IO, found api.SavedViewsAnswer) error {
	if len(found.Views) == 0 {
		return ios.Done(found, "no views are saved for the lab; save one in the menu Views of a page, or with: cvlab view save NAME ADDRESS")
	}
	t := term.NewTable(ios.Stdout, "ID", "NAME", "AUTHOR", "ADDRESS")
	for _, v := range found.Views {
		t.Row(term.ID(v.ID), v.Name, v.Author, v.Address)
	}
	return t.Flush()
}
