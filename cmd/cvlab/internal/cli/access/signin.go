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
		Short: "Show where people sign in with the account of their university",
		Args:  cli.ExactArgs(0, "set or rm, or nothing to see what is set"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.IdentityProvider, error) {
			return c.IdentityProvider(ctx)
		}, printProvider),
	}
	c.AddCommand(signInSetCommand(env), &cobra.Command{
		Use:   "rm",
		Short: "Let people sign in by tokens alone",
		Args:  cli.ExactArgs(0, "no argument"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.MessageAnswer, error) {
			return c.RemoveIdentityProvider(ctx)
		}, func(ios *term.IO, m api.MessageAnswer) error { return ios.Done(m, "%s", m.Message) }),
	})
	return c
}

func printProvider(ios *term.IO, x api.IdentityProvider) error {
	if x.Issuer == "" {
		fmt.Fprintln(ios.Stdout, "people sign in by tokens alone; cvlab cluster sign-in set lets them use the account of their university")
	} else {
		fmt.Fprintf(ios.Stdout, "people sign in at %s, as the client %s\n", term.Plain(x.Issuer), term.Plain(x.ClientID))
		t := term.NewTable(ios.Stdout, "WHO", "ROLE")
		for _, a := range x.Admit {
			t.Row(a.Who, string(a.Role))
		}
		if err := t.Flush(); err != nil {
			return err
		}
	}
	fmt.Fprintln(ios.Stdout, "\naddresses to register at the provider:")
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
		Short: "Let people sign in with the account of their university, by OpenID Connect",
		Long: `set lets people sign in to the pages at an identity provider, beside their tokens. The provider gives you a client ID and a client secret when you
register cvlab there; "cvlab cluster sign-in" prints the addresses that it asks for.

  cvlab cluster sign-in set https://login.uni.example --client-id cvlab --client-secret-file secret --admit group:vision=member --admit @uni.example=viewer

The first rule that fits a person decides. Without one, nobody comes in.`,
		Args: cli.ExactArgs(1, "the address of the provider, such as https://login.uni.example/realms/main"),
		RunE: func(cmd *cobra.Command, args []string) error {
			x.Issuer = args[0]
			for _, rule := range admit {
				i := strings.LastIndexByte(rule, '=')
				if i < 1 {
					return exitcode.Usagef("--admit %s: want WHO=ROLE, such as @uni.example=member", rule)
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
	f.StringVar(&x.ClientID, "client-id", "", "what the provider calls cvlab")
	f.StringVar(&secret, "client-secret-file", "", "file with the client secret, or - for the standard input; left out, the one that is set stays")
	f.StringArrayVar(&admit, "admit", nil, "who comes in, and as what: USER, E-MAIL, @DOMAIN, group:NAME or *, then = and viewer, member or admin; may be repeated")
	f.StringVar(&x.Title, "title", "", "name of the provider on the button")
	f.StringVar(&x.Claim, "claim", "", "claim with a person's name (default: preferred_username)")
	f.StringVar(&x.Address, "address", "", "address of the pages where a proxy stands before them")
	f.BoolVar(&x.TrustEmail, "trust-email", false, "take e-mail addresses for true that the provider does not call verified")
	f.StringVar(&authorities, "authorities", "", "PEM file with the certificates of an authority of your own")
	f.BoolVar(&dry, "dry-run", false, "only see whether the provider answers")
	return c
}

// readFile gives a file, or the standard input for -; nothing for no name.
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
		Use:   "sign-in NAME E-MAIL",
		Short: "Say with which account at the identity provider a person signs in",
		Long: `sign-in binds a user to the next account of the identity provider that signs in with this verified e-mail address. It replaces an earlier binding.

  cvlab user sign-in ana ana.kim@uni.example`,
		Args: cli.ExactArgs(2, "a person's name, and their e-mail address at the identity provider"),
		RunE: patchingUser(env, func(args []string) api.RolePatch { return api.RolePatch{SignsInAs: &args[1]} }),
	}
}

func userBindCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "bind NAME SUBJECT",
		Short: "Bind a user to an account at the identity provider, by its subject",
		Long: `bind binds a user to the account with this subject (the claim "sub") at the current identity provider. Use it for accounts without a
verified e-mail address; the sign-in page shows them their subject. It replaces an earlier binding.

  cvlab user bind ana 248289761001`,
		Args: cli.ExactArgs(2, "a user's name, and the subject of their account at the identity provider"),
		RunE: patchingUser(env, func(args []string) api.RolePatch { return api.RolePatch{Subject: &args[1]} }),
	}
}

func userUnbindCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "unbind NAME",
		Short: "Unbind a user from their account at the identity provider, and sign that account out",
		Args:  cli.ExactArgs(1, "a user's name"),
		RunE:  patchingUser(env, func([]string) api.RolePatch { return api.RolePatch{SignsInAs: new("")} }),
	}
}

func userUnblockCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "unblock NAME",
		Short: "Let a removed person sign in again at the identity provider",
		Args:  cli.ExactArgs(1, "a person's name"),
		RunE:  patchingUser(env, func([]string) api.RolePatch { return api.RolePatch{Blocked: new(false)} }),
	}
}

func patchingUser(env *cli.Env, change func(args []string) api.RolePatch) cli.RunE {
	return cli.Request(env, func(ctx context.Context, c *client.Client, args []string) (api.MessageAnswer, error) {
		return c.PatchUser(ctx, args[0], change(args))
	}, func(ios *term.IO, m api.MessageAnswer) error { return ios.Done(m, "%s", m.Message) })
}
