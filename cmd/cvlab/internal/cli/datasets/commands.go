// Package datasets implements the commands that register datasets and manage their copies.
package datasets

import (
	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
)

// datasetArg describes the first argument of most subcommands.
const datasetArg = "dataset name\nList datasets with: cvlab dataset list"

// Command returns "cvlab dataset" with its subcommands.
func Command(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "dataset COMMAND",
		Short: "Register datasets, so that runs can use them on any machine",
		Long: `A dataset is a directory that cvlab copies to the machines whose runs need it. The directory stays
where it is, and cvlab never modifies or deletes it.

NAME is one of your datasets or the only shared one with that name. OWNER/NAME is always unambiguous.`,
		Example: `  cvlab dataset add pets ~/data/pets
  cvlab run --dataset pets -- python train.py   # reads data/pets on any machine`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	c.AddCommand(addCommand(env), listCommand(env), showCommand(env), updateCommand(env), shareCommand(env),
		syncCommand(env), pinCommand(env), unpinCommand(env), removeCommand(env))
	return c
}
