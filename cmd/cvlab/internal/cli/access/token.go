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

func tokenCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{Use: "token", Short: "Decide who may enter: people and machines", Args: cli.ExactArgs(0, "create, list or revoke"),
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
		Use:   "create --join | create --user NAME --role viewer|member|admin",
		Short: "Make a token for a machine or a person",
		Args:  cli.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			r.Kind, r.Role, r.TTL = fsm.AccessUser, fsm.Role(role), api.Duration(ttl)
			switch {
			case join && r.User != "":
				return exitcode.Usagef("--join is for a machine and --user for a person; choose one")
			case join:
				r.Kind, r.Role = fsm.AccessJoin, ""
			case r.User == "":
				return cli.ArgError(cmd, "--join for a machine, or --user NAME for a person")
			case !r.Role.Valid():
				return exitcode.Usagef("--role %q is not one of viewer, member, admin", role)
			}
			return createToken(env, cmd, r)
		},
	}
	c.Flags().BoolVar(&join, "join", false, "let a machine join")
	c.Flags().IntVar(&r.Uses, "uses", 0, "how many machines may join with it (default 1)")
	c.Flags().DurationVar(&ttl, "ttl", 0, "how long it is good (default: 1h for --join, for ever for --user)")
	c.Flags().StringVar(&r.User, "user", "", "the person's name")
	c.Flags().StringVar(&role, "role", "member", "what the person may do: viewer, member or admin")
	return c
}

// JoinAddress is what people write to join the machine with a mesh address.
func JoinAddress(mesh string) string { return strings.TrimSuffix(mesh, ":8001") }

func createToken(env *cli.Env, cmd *cobra.Command, r api.TokenRequest) error {
	c, err := env.Connect()
	if err != nil {
		return err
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
		env.Hint("on their machine: CVLAB_TOKEN=%s %s", t.Token, login)
	default: // whoever sends the token to a file wants it nowhere else
		fmt.Fprintf(env.Stderr, "on their machine, where it asks for the token: %s\n", login)
	}
	return nil
}

// nextJoin writes the line that adds a machine.
func nextJoin(ctx context.Context, ios *term.IO, c *client.Client, r api.TokenRequest, t api.NewToken) {
	peer, good := "HOST", "one use"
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
		good += ", until " + t.Expires.Local().Format(time.DateTime)
	}
	ios.Hint("on the new machine (%s): CVLAB_JOIN_TOKEN=%s cvlab join %s", good, t.Token, peer)
}

func tokenListCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the tokens, without their secrets",
		Args:  cli.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := env.Connect()
			if err != nil {
				return err
			}
			list, err := c.Tokens(cmd.Context())
			if err != nil {
				return err
			}
			if env.JSON {
				return env.PrintJSON(map[string]any{"tokens": list})
			}
			t := term.NewTable(env.Stdout, "ID", "KIND", "USER", "ROLE", "USES", "EXPIRES", "MADE BY", "MADE", "PARENT")
			for _, x := range list {
				if x.Expired {
					continue // the cluster forgets it soon
				}
				expires, uses := "never", ""
				if x.Expires != nil {
					expires = x.Expires.Local().Format(time.DateTime)
				}
				if x.Kind == fsm.AccessJoin {
					uses = fmt.Sprint(x.Uses)
				}
				t.Row(x.ID, string(x.Kind), x.User, string(x.Role), uses, expires, x.By, term.Ago(x.CreatedAt, time.Now()), x.Parent)
			}
			return t.Flush()
		},
	}
}

func tokenRevokeCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "revoke ID",
		Short: "Revoke a token, and the tokens and sessions created with it",
		Args:  cli.ExactArgs(1, "the ID of one token; cvlab token list shows them"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := env.Connect()
			if err != nil {
				return err
			}
			said, err := c.RevokeToken(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return env.Done(map[string]any{"id": args[0], "revoked": true, "message": said}, "revoked: %s", said)
		},
	}
}
