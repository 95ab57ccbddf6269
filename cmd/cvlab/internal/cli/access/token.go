package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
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

func tokenCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{Use: "token COMMAND", Short: "Manage user tokens and join tokens", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	c.AddCommand(tokenCreateCommand(env), tokenListCommand(env), tokenRevokeCommand(env))
	return c
}

func tokenCreateCommand(env *cli.Env) *cobra.Command {
	var join bool
	var r api.TokenRequest
	var role string
	var ttl time.Duration
	c := &cobra.Command{
		Use:   "create [--user NAME] [--role ROLE] | create --join",
		Short: "Create a token for a new machine or a script",
		Long: `Create a token for your scripts. Administrators can also create one for another user or a new
machine. To add a user, run "cvlab user invite NAME".`,
		Example: `  cvlab token create > cvlab.token             # acts as you, for at most 90 days
  cvlab token create --role viewer --ttl 24h   # can only read`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r.Kind = fsm.AccessUser
			r.Role = fsm.Role(role)
			r.TTL = api.Duration(ttl)
			switch {
			case join && r.User != "":
				return exitcode.Usagef("--join and --user cannot be combined")
			case join:
				r.Kind = fsm.AccessJoin
				r.Role = ""
			case r.Uses != 0 && r.User == "":
				return cli.UsageError(cmd, "--uses requires --join")
			case !r.Role.Valid():
				return exitcode.Usagef("Invalid --role %q: expected viewer, member or admin", role)
			}
			return createToken(env, cmd, r)
		},
	}
	c.Flags().BoolVar(&join, "join", false, "create a join token for a new machine")
	c.Flags().IntVar(&r.Uses, "uses", 0, "number of machines that can join with the token (default 1)")
	c.Flags().DurationVar(&ttl, "ttl", 0, "lifetime of the token (default: 1h for --join, unlimited for an administrator's --user, otherwise 90 days)")
	c.Flags().StringVar(&r.User, "user", "", "create a token for scripts that act as this user (default: you)")
	c.Flags().StringVar(&role, "role", "member", "role of the token, at most that of its user: viewer, member or admin")
	return c
}

// JoinAddress returns the address that users pass to join the machine with the given mesh address.
func JoinAddress(mesh string) string { return strings.TrimSuffix(mesh, ":8001") }

func createToken(env *cli.Env, cmd *cobra.Command, r api.TokenRequest) error {
	c, err := env.Connect()
	if err != nil {
		return err
	}
	if r.Kind == fsm.AccessUser {
		me, err := c.Me(cmd.Context())
		if err != nil {
			return err
		}
		if r.User == "" || !me.Role.Allows(fsm.Admin) {
			return createOwnToken(env, cmd, c, me, r)
		}
	}
	t, err := c.CreateToken(cmd.Context(), r)
	if err != nil {
		return err
	}
	if env.JSON {
		return env.PrintJSON(t)
	}
	fmt.Fprintln(env.Stdout, t.Token)
	login := cmp.Or(t.Login, "cvlab login https://HOST:8000")
	switch {
	case r.Kind == fsm.AccessJoin && term.IsTerminal(env.Stdout):
		nextJoin(cmd.Context(), env.IO, c, r, t)
	case r.Kind == fsm.AccessJoin:
	case term.IsTerminal(env.Stdout):
		env.Hint("Run on the user's machine: CVLAB_TOKEN=%s %s", t.Token, login)
	default: // stdout is redirected, so print the token nowhere else
		fmt.Fprintf(env.Stderr, "The user signs in with this command, which prompts for the token: %s\n", login)
	}
	return nil
}

// createOwnToken creates a token for the user me, which needs no administrator.
func createOwnToken(env *cli.Env, cmd *cobra.Command, c *client.Client, me api.Me, r api.TokenRequest) error {
	if r.User != "" && r.User != me.User {
		err := fmt.Errorf("only an administrator can create a token for another user, and you are %s\nCreate one for yourself: cvlab token create", me.User)
		return &exitcode.Error{Code: exitcode.NotAllowed, Err: err}
	}
	own := api.OwnTokenRequest{TTL: r.TTL}
	viewerByDefault := me.Role == fsm.Viewer && !cmd.Flags().Changed("role")
	if r.Role != me.Role && !viewerByDefault {
		own.Role = r.Role
	}
	t, err := c.CreateOwnToken(cmd.Context(), own)
	if err != nil {
		return err
	}
	if env.JSON {
		return env.PrintJSON(t)
	}
	fmt.Fprintln(env.Stdout, t.Token)
	if t.Expires != nil {
		fmt.Fprintf(env.Stderr, "The token acts as %s until %s. To revoke it: cvlab token revoke %s\n", term.Plain(me.User), t.Expires.Local().Format(time.DateTime), t.ID)
	}
	return nil
}

// isForbidden reports whether the server has refused a request because of the user's role.
func isForbidden(err error) bool {
	refusal, ok := errors.AsType[*api.Error](err)
	return ok && refusal.Status == http.StatusForbidden
}

// nextJoin prints the command that adds a machine.
func nextJoin(ctx context.Context, ios *term.IO, c *client.Client, r api.TokenRequest, t api.NewToken) {
	peer := "HOST"
	good := "single use"
	if s, err := c.Cluster(ctx); err == nil {
		for _, n := range s.Nodes {
			if n.ID == s.Answered.ID {
				peer = JoinAddress(n.Mesh)
			}
		}
	}
	if r.Uses > 1 {
		good = term.Count(r.Uses, "use")
	}
	if t.Expires != nil {
		good += ", expires " + t.Expires.Local().Format(time.DateTime)
	}
	ios.Hint("Paste this line on the new machine (%s):\n  %s\nOr run cvlab there by hand, without root:\n  CVLAB_JOIN_TOKEN=%s cvlab join %s\nTo revoke it: cvlab token revoke %s", good, t.Install, t.Token, peer, t.ID)
}

func tokenListCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List your tokens, or all tokens if you are an administrator",
		Args:  cli.NoArgs,
		RunE: env.Connected(func(ctx context.Context, c *client.Client, _ []string) error {
			list, err := c.Tokens(ctx)
			if isForbidden(err) {
				list, err = c.OwnTokens(ctx)
			}
			if err != nil {
				return err
			}
			if env.JSON {
				return env.PrintJSON(map[string]any{"tokens": list})
			}
			t := term.NewTable(env.Stdout, "ID", "KIND", "USER", "ROLE", "USES", "EXPIRES", "CREATED BY", "CREATED", "PARENT").Optional("CREATED", "CREATED BY", "USES", "PARENT")
			for _, x := range list {
				if x.Expired && x.Kind != fsm.AccessUser {
					continue
				}
				expires := "never"
				uses := ""
				if x.Expires != nil {
					expires = x.Expires.Local().Format(time.DateTime)
				}
				if x.Expired && x.Expires != nil && x.Expires.Before(time.Now()) {
					expires = "expired " + x.Expires.Local().Format(time.DateOnly)
				} else if x.Expired { // for example, because its parent was revoked
					expires = "expired"
				}
				if x.Kind == fsm.AccessJoin {
					uses = fmt.Sprint(x.Uses)
				}
				t.Row(x.ID, string(x.Kind), x.User, string(x.Role), uses, expires, x.By, term.Ago(x.CreatedAt, time.Now()), x.Parent)
				if x.Expired {
					t.Paint(term.Yellow, "EXPIRES")
				}
			}
			return t.Flush()
		}),
	}
}

func tokenRevokeCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "revoke ID",
		Short: "Revoke a token and all tokens and sessions created with it",
		Args:  cli.ExactArgs(1, "token ID\nList tokens with: cvlab token list"),
		RunE: env.Connected(func(ctx context.Context, c *client.Client, args []string) error {
			said, err := c.RevokeToken(ctx, args[0])
			if isForbidden(err) {
				said, err = c.RevokeOwnToken(ctx, args[0])
			}
			if err != nil {
				return err
			}
			return env.Done(map[string]any{"id": args[0], "revoked": true, "message": said}, "revoked: %s", said)
		}),
	}
}
