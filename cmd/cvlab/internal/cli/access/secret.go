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
	c := &cobra.Command{Use: "secret COMMAND", Short: "Manage secrets that runs receive as environment variables", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	c.AddCommand(secretSetCommand(env), secretListCommand(env), secretRemoveCommand(env))
	return c
}

func secretSetCommand(env *cli.Env) *cobra.Command {
	var project string
	c := &cobra.Command{
		Use:   "set NAME",
		Short: "Set a secret from a prompt or standard input",
		Example: `  cvlab secret set WANDB_API_KEY                  # prompt without echoing the value
  cvlab secret set HF_TOKEN < ~/.cache/huggingface/token
  cvlab secret set --project vision DB_PASSWORD   # for all runs of a project`,
		Args: cli.ExactArgs(1, "variable name"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, args []string) (api.MessageAnswer, error) {
			if strings.Contains(args[0], "=") {
				return api.MessageAnswer{}, exitcode.Usagef("Pass only the name and enter the value at the prompt: other users of this machine can see command-line arguments")
			}
			value, err := secretValue(ctx, env.IO, args[0])
			if err != nil {
				return api.MessageAnswer{}, err
			}
			return c.SetSecret(ctx, api.SecretRequest{Name: args[0], Value: value, Project: project})
		}, cli.PrintMessage),
	}
	c.Flags().StringVar(&project, "project", "", "set the secret for all runs of this project, regardless of who submits them")
	return c
}

// secretValue reads a value from a hidden prompt or standard input, where other users cannot see
// it.
func secretValue(ctx context.Context, ios *term.IO, name string) (string, error) {
	if term.IsTerminal(ios.Stdin) {
		return ios.ReadSecret(ctx, "Value for "+term.Plain(name)+": ", "Missing value. Pass it on standard input")
	}
	text, err := io.ReadAll(io.LimitReader(ios.Stdin, fsm.MaxSecret+2))
	if err != nil {
		return "", fmt.Errorf("read the value: %w", err)
	}
	value := strings.TrimRight(string(text), "\r\n")
	if value == "" {
		return "", exitcode.Usagef("Standard input is empty. Pass the value with: cvlab secret set %s < FILE", name)
	}
	return value, nil
}

func secretListCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List your secrets and project secrets, without their values", Args: cli.NoArgs,
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.SecretsAnswer, error) {
			return c.Secrets(ctx)
		},
			func(ios *term.IO, found api.SecretsAnswer) error {
				t := term.NewTable(ios.Stdout, "NAME", "SCOPE", "SET BY", "UPDATED", "")
				for _, s := range found.Secrets {
					whose := "your runs"
					note := ""
					if s.Project != "" {
						whose = "project " + s.Project
					}
					if s.Machines == 0 {
						note = "No machine can decrypt it; set it again"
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
		Use: "rm NAME", Short: "Delete a secret", Args: cli.ExactArgs(1, "secret name\nList secrets with: cvlab secret list"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, args []string) (api.MessageAnswer, error) {
			return c.RemoveSecret(ctx, args[0], project)
		}, cli.PrintMessage),
	}
	c.Flags().StringVar(&project, "project", "", "delete this project's secret instead of your own")
	return c
}
