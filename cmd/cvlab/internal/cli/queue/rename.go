package queue

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func renameCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "rename ID NAME",
		Short: "Change the name of a run",
		Example: `  cvlab rename 17 baseline
  cvlab logs baseline        # the name works in place of the ID`,
		Args: cli.ExactArgs(2, "run ID or new name, such as 17 baseline"),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := env.ExperimentID(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			name := args[1]
			return cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.Changed, error) {
				return c.Bulk(ctx, api.BulkRequest{Action: "patch", IDs: []uint64{id}, Patch: &api.Patch{Name: &name}})
			}, func(ios *term.IO, changed api.Changed) error {
				return ios.Done(changed, "Renamed run %d to %s", id, name)
			})(cmd, nil)
		},
	}
}
