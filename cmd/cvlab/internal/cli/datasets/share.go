package datasets

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func shareCommand(env *cli.Env) *cobra.Command {
	var q api.DatasetSharing
	var lab bool
	cmd := &cobra.Command{
		Use:   "share NAME",
		Short: "Share a dataset with a project or the lab, or make it private",
		Long: `Let other users list and read a dataset. All users can read a project unless it is private (see
cvlab project readers), so only sharing with a private project limits the dataset to a group.`,
		Example: `  cvlab dataset share pets --project vision   # the readers of this project
  cvlab dataset share pets --lab              # all users
  cvlab dataset share pets --private          # only you`,
		Args: cli.ExactArgs(1, datasetArg), ValidArgsFunction: completeNameThen(env, cobra.NoFileCompletions),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("lab") {
				q.Lab = &lab
			}
			switch {
			case q.Private && lab:
				return exitcode.Usagef("Specify either --private or --lab, not both")
			case !q.Private && q.Lab == nil && len(q.Add)+len(q.Remove) == 0:
				return exitcode.Usagef("Specify who may use the dataset with --project PROJECT, --lab or --private")
			}
			return cli.Request(env, func(ctx context.Context, c *client.Client, args []string) (api.Dataset, error) {
				return c.ShareDataset(ctx, args[0], q)
			}, func(ios *term.IO, d api.Dataset) error {
				warn(ios, d.Warnings)
				switch {
				case d.Lab:
					return ios.Done(d, "Dataset %s is shared with all users", d.Ref)
				case len(d.Projects) > 0:
					return ios.Done(d, "Dataset %s is shared with %s", d.Ref, sharing(d))
				}
				return ios.Done(d, "Dataset %s is private", d.Ref)
			})(cmd, args)
		},
	}
	cmd.Flags().StringArrayVar(&q.Add, "project", nil, "share it with the readers of this project (repeatable)")
	cmd.Flags().StringArrayVar(&q.Remove, "remove-project", nil, "stop sharing it with this project (repeatable)")
	cmd.Flags().BoolVar(&lab, "lab", false, "share it with all users; --lab=false stops that")
	cmd.Flags().BoolVar(&q.Private, "private", false, "stop all sharing, except with the projects in --project")
	return cmd
}
