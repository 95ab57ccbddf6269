package access

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
)

func certificateCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "certificate",
		Short: "Print the certificate file by which Python, curl and Prometheus know all machines",
		Long: `certificate prints what other programs have to trust to talk to the cluster by HTTPS, on any of its machines:

  cvlab certificate > cvlab.pem
  curl --cacert cvlab.pem -H "Authorization: Bearer TOKEN" https://gpu1:8000/api/queue
  export REQUESTS_CA_BUNDLE=$PWD/cvlab.pem     for Python's requests

Make it anew when a machine has joined, or has got another name or address.`,
		Args: cli.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := env.Connect()
			if err != nil {
				return err
			}
			text, err := c.Certificates(cmd.Context())
			if err != nil {
				return err
			}
			defer text.Close()
			if _, err := io.Copy(env.Stdout, text); err != nil {
				return fmt.Errorf("print the certificates: %w", err)
			}
			return nil
		},
	}
}
