package access

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// AccountsCommand returns "cvlab cluster accounts".
func AccountsCommand(env *cli.Env) *cobra.Command {
	var ids string
	var setuid, shared bool
	c := &cobra.Command{
		Use:   "accounts [person|node]",
		Short: "Show or set the Unix account that runs use",
		Long: `Show or set the Unix account that runs use on machines where cvlab runs as root. A
change applies to runs that start afterward.

  person   Run as the submitting user: the account of the same name, the one set with
           "cvlab user account", or a dedicated user ID if the machine has neither.
  node     Run as the cvlab service's account, root. Every member gets full control of every machine.

Where cvlab does not run as root, all runs use its account. Other users can run there only after
--allow-shared, which gives every member that account's files.`,
		Args: cli.MaxArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := env.Connect()
			if err != nil {
				return err
			}
			var change api.AccountsPatch
			if len(args) > 0 {
				change.Rule = fsm.AccountRule(args[0])
				if change.Rule != fsm.AccountOfPerson && change.Rule != fsm.AccountOfNode {
					return cli.UsageError(cmd, `Expected "person" or "node"`)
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
			if cmd.Flags().Changed("allow-shared") {
				change.AllowShared = &shared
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
				text += fmt.Sprintf("\nUsers without a Unix account get user IDs %d-%d", now.FirstID, now.LastID)
				if now.AllowShared {
					text += "\nEvery member may run on machines without root"
				}
				if now.AllowSetuid {
					text += "\nRuns may gain privileges through setuid programs"
				}
			}
			if s, err := c.Cluster(cmd.Context()); err == nil {
				s.Accounts = now
				text = strings.TrimSpace(text + "\n" + OtherAccounts(cmd.Context(), c, s))
			}
			return env.DoneLines(now, text)
		},
	}
	c.Flags().StringVar(&ids, "ids", "", "range of user IDs for users without a Unix account, such as 2100000000-2100099999")
	c.Flags().BoolVar(&setuid, "allow-setuid", false, "allow runs to gain privileges through setuid programs (needed by rootless containers)")
	c.Flags().BoolVar(&shared, "allow-shared", false, "let every member run on machines without root, under the cvlab service's account")
	return c
}

func idRange(text string) (first, last uint32, err error) {
	from, to, found := strings.Cut(text, "-")
	a, err1 := strconv.ParseUint(from, 10, 32)
	b, err2 := strconv.ParseUint(to, 10, 32)
	if !found || err1 != nil || err2 != nil {
		return 0, 0, exitcode.Usagef("Invalid --ids %s: expected FIRST-LAST, such as 2100000000-2100099999", text)
	}
	return uint32(a), uint32(b), nil
}

func userAccountCommand(env *cli.Env) *cobra.Command {
	var setuid bool
	c := &cobra.Command{
		Use:   "account NAME [ACCOUNT]",
		Short: "Set the Unix account that a user's runs use",
		Long: `Start a user's runs as a Unix account with a different name. An empty name resets it. Users
who registered through the identity provider have no Unix account until one is set here, even if
an account of the same name exists.

  cvlab user account ana kim.ana
  cvlab user account ana ""`,
		Args: cli.RangeArgs(1, 2, "user name"),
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
				return cli.UsageError(cmd, "Missing Unix account name or --allow-setuid")
			}
			m, err := c.PatchUser(cmd.Context(), args[0], change)
			if err != nil {
				return err
			}
			return env.Done(m, "%s", m.Message)
		},
	}
	c.Flags().BoolVar(&setuid, "allow-setuid", false, "allow this user's runs to gain privileges through setuid programs (needed by rootless containers)")
	return c
}
