package access

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/ui/api/client"
)

func certificateCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "certificate",
		Short: "Print the cluster's certificate bundle for Python, curl and Prometheus",
		Long: `Print the certificates that other programs must trust to reach any machine over HTTPS. Export
them again after a machine joins or changes its name or address.

  cvlab certificate > cvlab.pem
  curl --cacert cvlab.pem -H "Authorization: Bearer TOKEN" https://gpu1:8000/api/queue
  export REQUESTS_CA_BUNDLE=$PWD/cvlab.pem   # for Python's requests`,
		Args: cli.NoArgs,
		RunE: env.Connected(func(ctx context.Context, c *client.Client, _ []string) error {
			text, err := c.Certificates(ctx)
			if err != nil {
				return err
			}
			defer text.Close()
			if _, err := io.Copy(env.Stdout, text); err != nil {
				return fmt.Errorf("print the certificates: %w", err)
			}
			return nil
		}),
	}
}
