package access

import (
	"context"
	"fmt"
	"io"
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

func secretCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{Use: "secret", Short: "Keep API keys and passwords that your experiments get as variables", Args: cli.ExactArgs(0, "set, list or rm"),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	c.AddCommand(secretSetCommand(env), secretListCommand(env), secretRemoveCommand(env))
	return c
}

func secretSetCommand(env *cli.Env) *cobra.Command {
	var project string
	c := &cobra.Command{
		Use:   "set NAME",
		Short: "Keep a secret; its value is asked for, or read from standard input",
		Example: `  cvlab secret set WANDB_API_KEY                      asks for the value, without showing it
  cvlab secret set HF_TOKEN < ~/.cache/huggingface/token
  cvlab secret set --project vision DB_PASSWORD       for all runs of a project`,
		Args: cli.ExactArgs(1, "the NAME of the variable; the value is asked for"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, args []string) (api.MessageAnswer, error) {
			if strings.Contains(args[0], "=") {
				return api.MessageAnswer{}, exitcode.Usagef("only the name: other people of this machine can read what is typed here; the value is asked for next")
			}
			value, err := secretValue(ctx, env.IO, args[0])
			if err != nil {
				return api.MessageAnswer{}, err
			}
			return c.SetSecret(ctx, api.SecretRequest{Name: args[0], Value: value, Project: project})
		}, cli.PrintMessage),
	}
	c.Flags().StringVar(&project, "project", "", "for all runs of this project, whoever submits them")
	return c
}

// secretValue reads a value from where nobody else sees it.
func secretValue(ctx context.Context, ios *term.IO, name string) (string, error) {
	if term.IsTerminal(ios.Stdin) {
		return ios.ReadSecret(ctx, "Value of "+term.Plain(name)+": ", "want the value on standard input")
	}
	text, err := io.ReadAll(io.LimitReader(ios.Stdin, fsm.MaxSecret+2))
	if err != nil {
		return "", fmt.Errorf("read the value: %w", err)
	}
	value := strings.TrimRight(string(text), "\r\n")
	if value == "" {
		return "", exitcode.Usagef("standard input is empty; give the value there: cvlab secret set %s < FILE", name)
	}
	return value, nil
}

func secretListCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "Names of your secrets and of those of projects", Args: cli.ExactArgs(0, "no argument"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.SecretsAnswer, error) {
			return c.Secrets(ctx)
		},
			func(ios *term.IO, found api.SecretsAnswer) error {
				t := term.NewTable(ios.Stdout, "NAME", "FOR", "SET BY", "SET", "")
				for _, s := range found.Secrets {
					whose, note := "your runs", ""
					if s.Project != "" {
						whose = "project " + s.Project
					}
					if s.Machines == 0 {
						note = "no machine can open it any more: set it again"
					}
					t.Row(s.Name, whose, s.By, term.Ago(s.SetAt, time.Now()), note)
				}
				return t.Flush()
			}),
	}
}

func secretRemoveCommand(env *cli.Env) *cobra.Command {
	var project string
	c := &cobra.Command{
		Use: "rm NAME", Short: "Forget a secret", Args: cli.ExactArgs(1, "the NAME of a secret, as cvlab secret list shows it"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, args []string) (api.MessageAnswer, error) {
			return c.RemoveSecret(ctx, args[0], project)
		}, cli.PrintMessage),
	}
	c.Flags().StringVar(&project, "project", "", "the one of this project instead of your own")
	return c
}
