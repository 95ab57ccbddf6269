package datasets

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func removeCommand(env *cli.Env) *cobra.Command {
	var nodes []string
	var yes bool
	cmd := &cobra.Command{
		Use:   "rm NAME",
		Short: "Unregister a dataset and delete its copies, but never the original",
		Long: `Unregister a dataset and delete the copies that cvlab made. Your original directory is not touched.
With --machine, only delete the copies on that machine.

On a terminal, the command asks for confirmation. Scripts need --yes if a version exists only as
copies, because it would be lost.`,
		Example: `  cvlab dataset rm pets
  cvlab dataset rm pets --machine gpu2   # free space on one machine`,
		Args: cli.ExactArgs(1, datasetArg), ValidArgsFunction: completeNameThen(env, cobra.NoFileCompletions),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, args []string) (api.MessageAnswer, error) {
			if len(nodes) == 0 && !yes {
				d, err := c.Dataset(ctx, args[0])
				if err == nil && d.MayChange { // otherwise the server explains who may remove it
					err = confirmRemoval(ctx, env.IO, d)
				}
				if err != nil {
					return api.MessageAnswer{}, err
				}
			}
			return c.RemoveDataset(ctx, args[0], machineNames(nodes)...)
		}, cli.PrintMessage),
	}
	nodesFlag(env, cmd, &nodes, "only delete the copies on this machine (repeatable)")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

func confirmRemoval(ctx context.Context, ios *term.IO, d api.Dataset) error {
	loss := ""
	if lost := onlyCopies(d); len(lost) == 1 {
		loss = fmt.Sprintf("Version %s exists only as copies and will be lost. ", lost[0])
	} else if len(lost) > 1 {
		loss = fmt.Sprintf("Versions %s exist only as copies and will be lost. ", list(lost))
	}
	stays := fmt.Sprintf("The original in %s:%s is not touched.", d.Node, d.Path)
	if !term.IsTerminal(ios.Stdin) {
		if loss != "" {
			return exitcode.Usagef("%s%s Pass --yes to confirm", loss, stays)
		}
		return nil
	}
	agreed, err := ios.Confirm(ctx, term.Plain(fmt.Sprintf("Remove dataset %s and its copies? %s%s", d.Ref, loss, stays)))
	if err == nil && !agreed {
		return errors.New("nothing was removed")
	}
	return err
}

// onlyCopies returns the versions that exist as copies but not as an original.
func onlyCopies(d api.Dataset) []string {
	var numbers []string
	for _, v := range d.Versions {
		has := func(original bool) bool {
			return slices.ContainsFunc(v.Holders, func(h api.TreeHolder) bool {
				return h.State == api.HolderComplete && h.Original == original
			})
		}
		if has(false) && !has(true) {
			numbers = append(numbers, strconv.Itoa(v.Version))
		}
	}
	return numbers
}
