package integration

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/ui/api/client"
	"github.com/deveronica/cvlab/ui/assistant"
)

func mcpCommand(env *cli.Env) *cobra.Command {
	var write bool
	c := &cobra.Command{
		Use:   "mcp",
		Short: "Run an MCP server for coding assistants",
		Long: `Run a Model Context Protocol server on standard input and output. Add "cvlab mcp" to your
assistant's configuration, and the assistant starts it automatically.

The assistant can read everything that you can. With --write it can also submit runs
after a preview, and cancel and retry yours. The audit log marks its actions as an assistant's.

Every machine also serves MCP over HTTP at /api/mcp. Learn more: cvlab help api#coding-assistants`,
		Args: cobra.NoArgs,
		RunE: env.Connected(func(ctx context.Context, c *client.Client, _ []string) error {
			return assistant.Serve(ctx, assistant.Options{Client: c, Version: cli.Version(), Write: write}, env.Stdin, env.Stdout)
		}),
	}
	c.Flags().BoolVar(&write, "write", false, "allow the assistant to submit runs, and to cancel and retry yours")
	return c
}
