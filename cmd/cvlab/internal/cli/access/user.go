package access

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// expiryLayout formats the time at which a credential expires.
const expiryLayout = "2006-01-02 15:04"

func userCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{Use: "user COMMAND", Short: "Invite users, change their roles and remove them", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	c.AddCommand(userListCommand(env), userInviteCommand(env), userRoleCommand(env), userRemoveCommand(env), userAccountCommand(env),
		userSignInCommand(env), userBindCommand(env), userUnbindCommand(env), userUnblockCommand(env))
	return c
}

func userListCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List users with their roles, status and accounts",
		Long: `List everyone who has or had access, is invited, or owns runs.

For administrators, ACCOUNT and USER ID show the account of each user's runs on the responding machine. A user without a Unix account there gets a dedicated user ID.`,
		Args: cli.NoArgs,
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.UsersAnswer, error) {
			users, err := c.Users(ctx)
			return api.UsersAnswer{Users: users}, err
		}, printUsers),
	}
}

func printUsers(ios *term.IO, answer api.UsersAnswer) error {
	t := term.NewTable(ios.Stdout, "NAME", "ROLE", "RUNS", "ACCOUNT", "USER ID", "IDENTITY", "ACCESS").Optional("IDENTITY", "RUNS", "USER ID")
	machine := ""
	for _, u := range answer.Users {
		role := string(cmp.Or(u.Role, u.AssignedRole))
		identity := u.SignsInAs
		if u.Removed {
			role = "removed"
		}
		if u.Subject != "" {
			identity = u.Subject + " at " + u.Issuer
		}
		if u.RunsAs != nil {
			machine = u.RunsAs.Machine
		}
		account, id := runsAs(u)
		t.Row(u.Name, role, fmt.Sprint(u.Experiments), account, id, identity, accessOf(u))
		if u.Status == api.UserExpired {
			t.Paint(term.Yellow, "ACCESS")
		}
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if machine != "" {
		ios.Hint("Accounts are those on %s.", machine)
	}
	return nil
}

// runsAs returns the Unix account and the user ID of a user's experiments. Unless the node has
// looked them up, it returns only what is true on every machine.
func runsAs(u api.User) (account, id string) {
	as := u.RunsAs
	if as == nil && u.OnlyUserID {
		as = &api.UnixAccount{UID: u.UserID}
	}
	if as == nil {
		return u.Account, ""
	}
	if as.UID != 0 {
		id = fmt.Sprint(as.UID)
	}
	switch {
	case as.Shared:
		return as.Name + " (shared)", id
	case as.Missing:
		return as.Name + " (missing)", id
	}
	return cmp.Or(as.Name, "(dedicated UID)"), id
}

// accessOf describes a user's status, and when it ends or ended.
func accessOf(u api.User) string {
	status := strings.ReplaceAll(string(u.Status), "_", " ")
	switch {
	case u.Expires == nil:
		return status
	case u.Status == api.UserExpired:
		return status + " " + u.Expires.Local().Format(expiryLayout)
	}
	return status + " until " + u.Expires.Local().Format(time.DateOnly)
}

// parseRole accepts a role in any case, and the web UI's name for admin.
func parseRole(text string) (fsm.Role, error) {
	role := fsm.Role(strings.ToLower(text))
	if role == "administrator" {
		role = fsm.Admin
	}
	if !role.Valid() {
		return "", exitcode.Usagef("Invalid role %q: expected viewer, member or admin", text)
	}
	return role, nil
}

func userInviteCommand(env *cli.Env) *cobra.Command {
	var q api.InviteRequest
	var role, command string
	c := &cobra.Command{
		Use:   "invite NAME",
		Short: "Create a one-time invitation link for a user",
		Long: `Print a link that signs a new user in to the web UI and gives them a token for the command line. Without a browser, they pass it to "cvlab login". The link works once, on any machine of the cluster.

Use the name of their Unix account, if they have one, so that their runs use it.

On a machine where cvlab does not run as root, their runs would have the files of its account. The command asks once whether to allow that. A script allows it with "cvlab cluster accounts --allow-shared".`,
		Example: `  cvlab user invite ana
  cvlab user invite guest --role viewer --ttl 1d

  # Replace an expired link, or a token that was lost or has expired
  cvlab user invite ana --again`,
		Args: cli.ExactArgs(1, "user name"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, args []string) (made api.Invitation, err error) {
			q.User = args[0]
			if role != "" {
				if q.Role, err = parseRole(role); err != nil {
					return made, err
				}
			}
			if made, err = c.InviteUser(ctx, q); err != nil {
				return made, err
			}
			if term.IsTerminal(env.Stdout) {
				command = invitationCommand(ctx, c, made.URL)
			}
			if made.Closed != nil && !env.JSON {
				askToShare(ctx, env.IO, c, made.Closed)
			}
			return made, nil
		}, func(ios *term.IO, made api.Invitation) error {
			if _, err := fmt.Fprintln(ios.Stdout, term.Plain(made.URL)); err != nil {
				return err
			}
			ios.Hint("Send this link to %s (%s). It works once, until %s.\nThey open it in a browser, or run: %s",
				made.User, made.Role, made.Expires.Local().Format(expiryLayout), command)
			return nil
		}),
	}
	c.Flags().StringVar(&role, "role", "", "viewer, member or admin (default: member, or an existing user's role)")
	c.Flags().Var(&q.TTL, "ttl", "lifetime of the link, at most 7d (default: 7d)")
	c.Flags().BoolVar(&q.Again, "again", false, "create a new link for a user who already exists")
	return c
}

// askToShare offers to open the machines that are closed to an invited user. It only prints errors,
// because the link exists by now and is shown only once.
func askToShare(ctx context.Context, ios *term.IO, c *client.Client, closed *api.Problem) {
	fmt.Fprintf(ios.Stderr, "warning: %s\n", term.Plain(closed.Message))
	yes, err := ios.Confirm(ctx, "Let every member run there, and read and change those files, including keys and the administrator token?")
	if yes {
		_, err = c.SetAccounts(ctx, api.AccountsPatch{AllowShared: new(true)})
	}
	if err != nil {
		fmt.Fprintf(ios.Stderr, "warning: %s\n", term.Plain(err.Error()))
	}
	if err != nil || !yes {
		fmt.Fprintf(ios.Stderr, "         %s\n", term.Plain(closed.Hint))
	}
}

func userRoleCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "role NAME viewer|member|admin",
		Short:   "Change a user's role",
		Long:    `Change the role of all of a user's tokens, browser sessions and invitations, with immediate effect. A user of single sign-on also gets an admission rule, so that the role outlasts their next sign-in.`,
		Example: "  cvlab user role ana admin",
		Args:    cli.ExactArgs(2, "user name or role"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, args []string) (api.MessageAnswer, error) {
			role, err := parseRole(args[1])
			if err != nil {
				return api.MessageAnswer{}, err
			}
			return c.PatchUser(ctx, args[0], api.RolePatch{Role: role})
		}, cli.PrintMessage),
	}
}
