package access

import (
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func openCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "open",
		Short: "Print a one-time sign-in link to the web UI",
		Args:  cli.NoArgs,
		RunE: env.Connected(func(ctx context.Context, c *client.Client, _ []string) error {
			text, err := SignInLink(ctx, c)
			if err != nil {
				return err
			}
			_, err = fmt.Fprint(env.Stdout, text)
			return err
		}),
	}
}

// LoginCode creates a login code for the calling user.
func LoginCode(ctx context.Context, c *client.Client) (string, error) {
	me, err := c.Me(ctx)
	if err != nil {
		return "", err
	}
	code, err := c.CreateToken(ctx, api.TokenRequest{Kind: fsm.AccessLogin, User: me.User, Role: me.Role})
	if err != nil {
		return "", err
	}
	return code.Token, nil
}

// SignInLink creates a sign-in link for the calling user, pointing to the web UI of the machine
// that responded.
func SignInLink(ctx context.Context, c *client.Client) (string, error) {
	code, err := LoginCode(ctx, c)
	if err != nil {
		return "", err
	}
	status, err := c.Cluster(ctx)
	if err != nil {
		return "", err
	}
	remote := ""
	for _, n := range status.Nodes {
		if n.ID == status.Answered.ID {
			remote = n.HTTP
		}
	}
	var b strings.Builder
	WriteSignIn(&b, strings.TrimSuffix(c.URL(), "/"), remote, "/login?code="+code)
	return b.String(), nil
}

// WriteSignIn writes the sign-in URL for a local browser and for other machines, since a GPU server
// rarely has a browser.
func WriteSignIn(b *strings.Builder, url, http, login string) {
	fmt.Fprintf(b, "open     %s%s\n", url, login)
	if host, _, err := net.SplitHostPort(http); err == nil && !net.ParseIP(host).IsLoopback() {
		fmt.Fprintf(b, "         https://%s%s   (from other machines)\n", http, login)
	}
	b.WriteString("         (one-time sign-in link, valid for 15 minutes)\n")
}
