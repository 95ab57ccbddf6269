package access

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// SignInCommand returns "cvlab cluster sign-in".
func SignInCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "sign-in",
		Short: "Show or configure single sign-on",
		Args:  cli.NoArgs,
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.IdentityProvider, error) {
			return c.IdentityProvider(ctx)
		}, printProvider),
	}
	c.AddCommand(signInSetCommand(env), &cobra.Command{
		Use:   "rm",
		Short: "Turn off single sign-on, leaving only tokens",
		Args:  cli.NoArgs,
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.MessageAnswer, error) {
			return c.RemoveIdentityProvider(ctx)
		}, cli.PrintMessage),
	})
	return c
}

func printProvider(ios *term.IO, x api.IdentityProvider) error {
	if x.Issuer == "" {
		fmt.Fprintln(ios.Stdout, "Single sign-on is off; users sign in with tokens. Turn it on with: cvlab cluster sign-in set")
	} else {
		fmt.Fprintf(ios.Stdout, "Identity provider: %s (client ID %s)\n", term.Plain(x.Issuer), term.Plain(x.ClientID))
		t := term.NewTable(ios.Stdout, "MATCH", "ROLE")
		for _, a := range x.Admit {
			t.Row(a.Who, string(a.Role))
		}
		if err := t.Flush(); err != nil {
			return err
		}
	}
	fmt.Fprintln(ios.Stdout, "\nRedirect URIs to register with the provider:")
	for _, address := range x.Redirects {
		fmt.Fprintln(ios.Stdout, " ", term.Plain(address))
	}
	return nil
}

func signInSetCommand(env *cli.Env) *cobra.Command {
	var x api.IdentityProvider
	var admit []string
	var secret, authorities string
	var dry bool
	c := &cobra.Command{
		Use:   "set ISSUER",
		Short: "Turn on single sign-on with an OpenID Connect provider",
		Long: `Let users sign in to the web UI through an identity provider, in addition to tokens. Register
cvlab with the provider to get a client ID and secret; "cvlab cluster sign-in" prints the
redirect URIs. The first --admit rule that matches a user applies. Users who match no rule are
rejected.

  cvlab cluster sign-in set https://login.uni.example --client-id cvlab \
    --client-secret-file secret --admit group:vision=member --admit @uni.example=viewer`,
		Args: cli.ExactArgs(1, "issuer URL, such as https://login.uni.example/realms/main"),
		RunE: func(cmd *cobra.Command, args []string) error {
			x.Issuer = args[0]
			for _, rule := range admit {
				i := strings.LastIndexByte(rule, '=')
				if i < 1 {
					return exitcode.Usagef("Invalid --admit %s: expected WHO=ROLE, such as @uni.example=member", rule)
				}
				x.Admit = append(x.Admit, api.Admission{Who: rule[:i], Role: fsm.Role(rule[i+1:])})
			}
			for _, file := range []struct {
				path string
				into *string
			}{{secret, &x.ClientSecret}, {authorities, &x.Authorities}} {
				text, err := readFile(env.IO, file.path)
				if err != nil {
					return err
				}
				*file.into = strings.TrimSpace(text)
			}
			c, err := env.Connect()
			if err != nil {
				return err
			}
			m, err := c.SetIdentityProvider(cmd.Context(), x, dry)
			if err != nil {
				return err
			}
			return env.Done(m, "%s", m.Message)
		},
	}
	f := c.Flags()
	f.StringVar(&x.ClientID, "client-id", "", "client ID issued by the provider")
	f.StringVar(&secret, "client-secret-file", "", "read the client secret from this file, or - for standard input (default: keep the current secret)")
	f.StringArrayVar(&admit, "admit", nil, "admission rule WHO=ROLE, where WHO is USER, EMAIL, @DOMAIN, group:NAME or *, and ROLE is viewer, member or admin (repeatable)")
	f.StringVar(&x.Title, "title", "", "provider name shown on the sign-in button")
	f.StringVar(&x.Claim, "claim", "", "claim that contains the user name (default: preferred_username, or else email)")
	f.StringVar(&x.Address, "address", "", "URL of the web UI that the provider redirects to, such as that of a proxy")
	f.BoolVar(&x.TrustEmail, "trust-email", false, "trust email addresses that the provider has not marked as verified")
	f.StringVar(&authorities, "authorities", "", "PEM file with the certificates of a private CA")
	f.BoolVar(&dry, "dry-run", false, "only check that the provider responds")
	return c
}

// readFile returns the contents of a file, of standard input for "-", or "" for an empty name.
func readFile(ios *term.IO, name string) (string, error) {
	switch name {
	case "":
		return "", nil
	case "-":
		text, err := io.ReadAll(ios.Stdin)
		return string(text), err
	}
	text, err := os.ReadFile(name)
	return string(text), err
}

func userSignInCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "sign-in NAME EMAIL",
		Short: "Bind a user to an identity provider account by email address",
		Long: `Bind a user to the next identity provider account that signs in with this verified email
address. This replaces any existing binding.

  cvlab user sign-in ana ana.kim@uni.example`,
		Args: cli.ExactArgs(2, "user name or email address"),
		RunE: patchingUser(env, func(args []string) api.RolePatch { return api.RolePatch{SignsInAs: &args[1]} }),
	}
}

func userBindCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "bind NAME SUBJECT",
		Short: "Bind a user to an identity provider account by subject",
		Long: `Bind a user to the account with this subject (the "sub" claim) at the current identity provider.
This replaces any existing binding. Use it for accounts without a verified email address; the
sign-in page shows these users their subject.

  cvlab user bind ana 248289761001`,
		Args: cli.ExactArgs(2, "user name or subject"),
		RunE: patchingUser(env, func(args []string) api.RolePatch { return api.RolePatch{Subject: &args[1]} }),
	}
}

func userUnbindCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "unbind NAME",
		Short: "Unbind a user from their identity provider account and sign that account out",
		Args:  cli.ExactArgs(1, "user name"),
		RunE:  patchingUser(env, func([]string) api.RolePatch { return api.RolePatch{SignsInAs: new("")} }),
	}
}

func userUnblockCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "unblock NAME",
		Short: "Allow a removed user to sign in through the identity provider again",
		Args:  cli.ExactArgs(1, "user name"),
		RunE:  patchingUser(env, func([]string) api.RolePatch { return api.RolePatch{Blocked: new(false)} }),
	}
}

func patchingUser(env *cli.Env, change func(args []string) api.RolePatch) cli.RunE {
	return cli.Request(env, func(ctx context.Context, c *client.Client, args []string) (api.MessageAnswer, error) {
		return c.PatchUser(ctx, args[0], change(args))
	}, cli.PrintMessage)
}
