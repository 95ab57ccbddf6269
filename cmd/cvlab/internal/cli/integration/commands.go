// Package integration implements the commands for notifications, coding assistants and OpenAPI.
package integration

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/ui/api/client"
)

// Commands returns the commands that connect cvlab to other tools.
func Commands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{
		notifyCommand(env), mcpCommand(env), openapiCommand(env),
	}
}

func openapiCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "openapi",
		Short: "Print the OpenAPI document of the server's REST API",
		Args:  cli.NoArgs,
		RunE: env.Connected(func(ctx context.Context, c *client.Client, _ []string) error {
			text, err := c.Description(ctx)
			if err != nil {
				return err
			}
			defer text.Close()
			if _, err := io.Copy(env.Stdout, text); err != nil {
				return fmt.Errorf("print the OpenAPI document: %w", err)
			}
			return nil
		}),
	}
}
