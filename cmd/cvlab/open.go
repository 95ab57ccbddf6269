package main

import (
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func (p *program) openCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "open",
		Short: "Print the address of the pages, with a sign-in that works once",
		Args:  exactly(0, "no argument"),
		RunE: p.connected(func(ctx context.Context, c *client.Client, _ []string) error {
			text, err := signIn(ctx, c)
			if err != nil {
				return err
			}
			_, err = fmt.Fprint(p.stdout, text)
			return err
		}),
	}
}

// ownLoginCode makes a code that signs in whoever asks.
func ownLoginCode(ctx context.Context, c *client.Client) (string, error) {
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

// signIn makes a link that signs in whoever asks, and names the page of the machine that was asked.
func signIn(ctx context.Context, c *client.Client) (string, error) {
	code, err := ownLoginCode(ctx, c)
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
	writeSignIn(&b, strings.TrimSuffix(c.URL(), "/"), remote, "/login?code="+code)
	return b.String(), nil
}

// writeSignIn names the page as this machine's browser opens it, and as others do: a GPU server seldom has a browser.
func writeSignIn(b *strings.Builder, url, http, login string) {
	fmt.Fprintf(b, "open     %s%s\n", url, login)
	if host, _, err := net.SplitHostPort(http); err == nil && !net.ParseIP(host).IsLoopback() {
		fmt.Fprintf(b, "         https://%s%s   from other machines\n", http, login)
	}
	b.WriteString("         (signs you in once, within 15 minutes)\n")
}
