package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func userRemoveCommand(env *cli.Env) *cobra.Command {
	var yes, dry bool
	var recipient string
	c := &cobra.Command{
		Use:     "remove NAME",
		Aliases: []string{"rm"},
		Short:   "Remove a user and revoke their access",
		Long: `Remove a user. This revokes their tokens and sessions, deletes their secrets, closes their shells, cancels their notifications and reservations, and holds their pending runs.

Results are kept. Active runs continue; they are listed with the command to cancel them. On a terminal, the command first shows what will happen and asks for confirmation.

The command lists their projects, datasets and environments. --give-to transfers the private projects, datasets and environments to another user, also if the user was removed earlier.`,
		Example: "  cvlab user remove kim --dry-run\n  cvlab user remove kim --give-to lee",
		Args:    cli.ExactArgs(1, "user name\nList users with: cvlab user list"),
		RunE: env.Connected(func(ctx context.Context, c *client.Client, args []string) error {
			if dry {
				return previewRemoval(ctx, env.IO, c, args[0], recipient)
			}
			if !yes && term.IsTerminal(env.Stdin) {
				if err := confirmRemoval(ctx, env.IO, c, args[0], recipient); err != nil {
					return err
				}
			}
			remove := c.RemoveUser
			if recipient != "" {
				remove = func(ctx context.Context, name string) (api.MessageAnswer, error) {
					return c.RemoveUserGivingTo(ctx, name, recipient)
				}
			}
			m, err := remove(ctx, args[0])
			if err != nil {
				return err
			}
			return env.DoneLines(m, strings.ReplaceAll(m.Message, "; ", "\n"))
		}),
	}
	c.Flags().StringVar(&recipient, "give-to", "", "transfer their private projects, datasets and environments to this user")
	c.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	c.Flags().BoolVar(&dry, "dry-run", false, "show what would happen without removing the user")
	return c
}

func previewRemoval(ctx context.Context, ios *term.IO, c *client.Client, name, recipient string) error {
	removal, err := c.PreviewUserRemoval(ctx, name)
	switch {
	case err != nil:
		return err
	case ios.JSON:
		return ios.PrintJSON(removal)
	}
	printRemoval(ios, name, recipient, removal)
	return nil
}

func confirmRemoval(ctx context.Context, ios *term.IO, c *client.Client, name, recipient string) error {
	removal, err := c.PreviewUserRemoval(ctx, name)
	if err != nil {
		return err
	}
	printRemoval(&term.IO{Stdout: ios.Stderr}, name, recipient, removal)
	agreed, err := ios.Confirm(ctx, "Remove "+term.Plain(name)+"?")
	if err == nil && !agreed {
		return errors.New("the user was not removed")
	}
	return err
}

// printRemoval lists the effects that removing a user will have.
func printRemoval(ios *term.IO, name, recipient string, x api.UserRemoval) {
	term.PrintText(ios.Stdout, "", "Removing "+name+" will:")
	owned := cmp.Or(x.Owned, &api.Owned{})
	action := "keep, until --give-to transfers them, their "
	if recipient != "" {
		action = "give " + recipient + " their "
	}
	for _, effect := range []struct {
		applies bool
		text    string
	}{
		{x.Tokens+x.Sessions > 0, fmt.Sprintf("revoke %s and %s", term.Count(x.Tokens, "token"), term.Count(x.Sessions, "browser session"))},
		{x.Blocked, "block their single sign-on account"},
		{x.Secrets > 0, "delete " + term.Count(x.Secrets, "secret")},
		{x.Subscriptions > 0, "delete " + term.Count(x.Subscriptions, "notification destination")},
		{len(x.Reservations) > 0, "cancel " + term.Count(len(x.Reservations), "reservation")},
		{len(x.Shells) > 0, "close their shells: " + display.Ranges(x.Shells)},
		{len(x.Held) > 0, "hold their pending runs: " + display.Ranges(x.Held)},
		{len(x.Running) > 0, "let their active runs continue: " + display.Ranges(x.Running)},
		{len(x.Machines) > 0, "leave them an administrator, because their account runs cvlab on " + strings.Join(x.Machines, ", ")},
		{len(owned.PublicProjects) > 0, "keep their runs in the public projects: " + strings.Join(owned.PublicProjects, ", ")},
		{len(owned.PrivateProjects) > 0, action + "private projects: " + strings.Join(owned.PrivateProjects, ", ")},
		{len(owned.Datasets) > 0, action + "datasets: " + strings.Join(owned.Datasets, ", ")},
		{len(owned.Environments) > 0, action + "environments: " + strings.Join(owned.Environments, ", ")},
		{true, "keep their results, files, datasets and reports"},
	} {
		if effect.applies {
			term.PrintText(ios.Stdout, "  - ", effect.text)
		}
	}
}
