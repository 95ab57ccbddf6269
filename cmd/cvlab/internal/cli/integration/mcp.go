package integration

import (
	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/ui/assistant"
)

func mcpCommand(env *cli.Env) *cobra.Command {
	var write bool
	c := &cobra.Command{
		Use:   "mcp",
		Short: "Let a coding assistant see the lab and explain what happens there",
		Long: `mcp answers a coding assistant by the Model Context Protocol, on its standard input and output. The assistant starts it by itself:
add "cvlab mcp" to its configuration. It sees what you see, and with --write it may submit experiments after a preview,
and cancel and retry yours. The record of who did what says that it was an assistant.

Every node answers the same over HTTP, at /api/mcp: see cvlab help assistants.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := env.Connect()
			if err != nil {
				return err
			}
			return assistant.Serve(cmd.Context(), assistant.Options{Client: c, Version: cli.Version(), Write: write}, env.Stdin, env.Stdout)
		},
	}
	c.Flags().BoolVar(&write, "write", false, "let it submit experiments, and cancel and retry yours")
	return c
}
