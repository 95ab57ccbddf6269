package access

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// AccountsCommand returns "cvlab cluster accounts".
func AccountsCommand(env *cli.Env) *cobra.Command {
	var ids string
	var setuid bool
	c := &cobra.Command{
		Use:   "accounts [person|node]",
		Short: "Say under whose Unix account experiments run",
		Long: `accounts says under whose Unix account experiments run, on machines whose node runs as root, and changes it for those that start from now on.

  cvlab cluster accounts person   as the person who submitted them: the account of that name, or one that "cvlab user account" names,
                                  or a user ID of their own on machines that know neither
  cvlab cluster accounts node     with the account of the node, which is root: every member can do everything on every machine`,
		Args: cli.AtMostOneArg(`"person" or "node", or nothing to see what holds`),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := env.Connect()
			if err != nil {
				return err
			}
			var change api.AccountsPatch
			if len(args) > 0 {
				if change.Rule = fsm.AccountRule(args[0]); change.Rule != fsm.AccountOfPerson && change.Rule != fsm.AccountOfNode {
					return cli.ArgError(cmd, `"person" or "node"`)
				}
			}
			if ids != "" {
				if change.FirstID, change.LastID, err = idRange(ids); err != nil {
					return err
				}
			}
			if cmd.Flags().Changed("allow-setuid") {
				change.AllowSetuid = &setuid
			}
			var now api.Accounts
			if change == (api.AccountsPatch{}) {
				s, err := c.Cluster(cmd.Context())
				if err != nil {
					return err
				}
				now = s.Accounts
			} else if now, err = c.SetAccounts(cmd.Context(), change); err != nil {
				return err
			}
			text := now.Sentence
			if now.Rule == fsm.AccountOfPerson {
				text += fmt.Sprintf("\nuser IDs %d-%d are for people without an account", now.FirstID, now.LastID)
				if now.AllowSetuid {
					text += "\nsetuid programs may give experiments further rights"
				}
			}
			return env.DoneLines(now, text)
		},
	}
	c.Flags().StringVar(&ids, "ids", "", "the user IDs for people without an account, such as 2100000000-2100099999")
	c.Flags().BoolVar(&setuid, "allow-setuid", false, "let setuid programs give experiments further rights, as rootless containers need")
	return c
}

func idRange(text string) (first, last uint32, err error) {
	from, to, found := strings.Cut(text, "-")
	a, err1 := strconv.ParseUint(from, 10, 32)
	b, err2 := strconv.ParseUint(to, 10, 32)
	if !found || err1 != nil || err2 != nil {
		return 0, 0, exitcode.Usagef("--ids %s: want FIRST-LAST, such as 2100000000-2100099999", text)
	}
	return uint32(a), uint32(b), nil
}

func userCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{Use: "user", Short: "List and remove users, and set their accounts", Args: cli.ExactArgs(0, "list, remove, account, sign-in, bind, unbind or unblock"),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	c.AddCommand(userListCommand(env), userRemoveCommand(env), userAccountCommand(env), userSignInCommand(env), userBindCommand(env), userUnbindCommand(env), userUnblockCommand(env))
	return c
}

func userListCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the people with their roles and accounts",
		Args:  cli.ExactArgs(0, "no argument"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.UsersAnswer, error) {
			return client.Get[api.UsersAnswer](ctx, c, "/api/users", nil)
		}, func(ios *term.IO, answer api.UsersAnswer) error {
			t := term.NewTable(ios.Stdout, "NAME", "ROLE", "EXPERIMENTS", "ACCOUNT", "USER ID", "SIGNS IN AS")
			for _, u := range answer.Users {
				id := ""
				if u.UserID != 0 {
					id = fmt.Sprint(u.UserID)
				}
				role, account, identity := string(u.Role), cmp.Or(u.Account, u.Name), u.SignsInAs
				if u.Removed {
					role = "removed"
				}
				if u.OnlyUserID {
					account = ""
				}
				if u.Subject != "" {
					identity = u.Subject + " at " + u.Issuer
				}
				t.Row(u.Name, role, fmt.Sprint(u.Experiments), account, id, identity)
			}
			return t.Flush()
		}),
	}
}

func userRemoveCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "remove NAME",
		Aliases: []string{"rm"},
		Short:   "Revoke a user's access and stop their work",
		Long: `remove revokes a user's tokens and sessions, deletes their secrets, ends their shells, notifications and reservations, and holds their
pending experiments. Running experiments continue: it lists them with the command that cancels them. Results stay.

  cvlab user remove kim`,
		Args: cli.ExactArgs(1, "a user's name; cvlab user list shows them"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, args []string) (api.MessageAnswer, error) {
			return c.RemoveUser(ctx, args[0])
		}, func(ios *term.IO, m api.MessageAnswer) error {
			return ios.DoneLines(m, strings.ReplaceAll(m.Message, "; ", "\n"))
		}),
	}
}

func userAccountCommand(env *cli.Env) *cobra.Command {
	var setuid bool
	c := &cobra.Command{
		Use:   "account NAME [ACCOUNT]",
		Short: "Say under which Unix account a person's experiments run",
		Long: `account gives a person's experiments a Unix account with another name than theirs. An empty name takes that back.
Users who registered through the identity provider have no Unix account until they are given one, even of their own name.

  cvlab user account ana kim.ana
  cvlab user account ana ""`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) < 1 || len(args) > 2 {
				return cli.ArgError(cmd, "a person's name and that of a Unix account")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := env.Connect()
			if err != nil {
				return err
			}
			var change api.RolePatch
			if len(args) == 2 {
				change.Account = &args[1]
			}
			if cmd.Flags().Changed("allow-setuid") {
				change.AllowSetuid = &setuid
			}
			if change == (api.RolePatch{}) {
				return cli.ArgError(cmd, "the name of a Unix account, or --allow-setuid")
			}
			m, err := c.PatchUser(cmd.Context(), args[0], change)
			if err != nil {
				return err
			}
			return env.Done(m, "%s", m.Message)
		},
	}
	c.Flags().BoolVar(&setuid, "allow-setuid", false, "let setuid programs give their experiments further rights, as rootless containers need")
	return c
}
