package access

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api/client"
)

func openCommand(env *cli.Env) *cobra.Command {
	var noBrowser bool
	c := &cobra.Command{
		Use:   "open [ID]",
		Short: "Get a sign-in link to the web UI, or open a run there",
		Long: `Print a one-time link that signs you in to the web UI. The browser gets the role of your token,
and is signed out when that token expires or is revoked.

With a run, the link leads to its page. On a desktop, the page also opens in your browser,
or in the one that BROWSER names. Use the link if that browser is not signed in.`,
		Example: `  cvlab open      # sign in
  cvlab open 17   # sign in and show run 17`,
		Args: cli.MaxArgs(1),
		RunE: env.Connected(func(ctx context.Context, c *client.Client, args []string) error {
			page := ""
			if len(args) == 1 {
				id, err := env.ExperimentID(ctx, args[0])
				if err == nil {
					_, err = c.Get(ctx, id)
				}
				if err != nil {
					return err
				}
				page = "/runs/" + term.ID(id)
			}
			text, link, err := signInLink(ctx, c, page)
			if err != nil {
				return err
			}
			_, err = fmt.Fprint(env.Stdout, text)
			if err != nil || page == "" || noBrowser || !term.IsTerminal(env.Stdout) {
				return err
			}
			if err := openBrowser(link); err != nil {
				_, _ = fmt.Fprintf(env.Stderr, "Cannot start a browser (%v). Open the link yourself.\n", err)
			}
			return nil
		}),
	}
	c.Flags().BoolVar(&noBrowser, "no-browser", false, "only print the link")
	return c
}

// SignInLink creates a sign-in link for the calling user, pointing to the web UI of the machine
// that responded.
func SignInLink(ctx context.Context, c *client.Client) (string, error) {
	text, _, err := signInLink(ctx, c, "")
	return text, err
}

// signInLink returns the text to print, whose links lead to page unless that is empty. It also
// returns the page's plain URL for a browser's command line, where other users could read a code.
func signInLink(ctx context.Context, c *client.Client, page string) (text, link string, err error) {
	code, err := c.LoginCode(ctx)
	if err != nil {
		return "", "", err
	}
	status, err := c.Cluster(ctx)
	if err != nil {
		return "", "", err
	}
	server := strings.TrimSuffix(c.URL(), "/")
	login := "/login?code=" + code.Token
	if page != "" {
		login += "&next=" + page
	}
	var b strings.Builder
	WriteSignIn(&b, server, status.URL, login)
	return b.String(), server + page, nil
}

// WriteSignIn writes the sign-in URL for a local browser and for other machines, since a GPU server
// rarely has a browser. remote is the node's URL for those, or "".
func WriteSignIn(b *strings.Builder, url, remote, login string) {
	fmt.Fprintf(b, "open     %s%s\n", url, login)
	if remote != "" && remote != url {
		fmt.Fprintf(b, "         %s%s   (from other machines)\n", remote, login)
	}
	b.WriteString("         (one-time sign-in link, valid for 15 minutes)\n")
}
