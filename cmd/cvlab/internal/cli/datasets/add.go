package datasets

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func addCommand(env *cli.Env) *cobra.Command {
	var q api.DatasetRequest
	cmd := &cobra.Command{
		Use:   "add NAME DIR",
		Short: "Register a directory as a dataset, without copying it",
		Long: `Register DIR as version 1 of the dataset NAME. cvlab reads every file once, with your
permissions, and leaves out credential files. The dataset is private until you share it.

DIR is on this machine unless you pass --machine.`,
		Example: `  cvlab dataset add pets data/pets
  cvlab dataset add imagenet /mnt/imagenet --machine gpu2 --lab`,
		Args: cli.ExactArgs(2, "dataset name or directory"),
		RunE: env.Connected(func(ctx context.Context, c *client.Client, args []string) (err error) {
			q.Name = args[0]
			if q.Node, q.Path, err = locate(args[1], q.Node, func() (string, error) { return env.LocalNode(ctx, c) }); err != nil {
				return err
			}
			scan, err := c.AddDataset(ctx, q)
			if err == nil {
				scan, err = awaitScan(ctx, env.IO, c, scan)
			}
			if err != nil {
				return err
			}
			if err := env.Done(scan, "%s", scanResult(q.Name, scan)); err != nil || env.JSON {
				return err
			}
			env.Hint("Use it: cvlab run --dataset %s -- python train.py", quoted(q.Name))
			return nil
		}),
		ValidArgsFunction: completeDirectory,
	}
	nodeFlag(env, cmd, &q.Node, "the machine that has DIR (default: this one)")
	cmd.Flags().BoolVar(&q.Lab, "lab", false, "share the dataset with all users")
	cmd.Flags().StringArrayVar(&q.Projects, "project", nil, "share the dataset with the readers of this project (repeatable)")
	return cmd
}

func updateCommand(env *cli.Env) *cobra.Command {
	var q api.DatasetUpdate
	cmd := &cobra.Command{
		Use:   "update NAME [DIR]",
		Short: "Record the current content of a dataset's directory as a new version",
		Long: `Record a new version if the dataset's directory has changed. Only changed files are read and
copied. New submissions use the new version, and earlier ones keep theirs. The command names the
unfinished runs on earlier versions, and says whether those are still available.

Pass DIR if the directory has moved.`,
		Example: `  cvlab dataset update pets
  cvlab dataset update pets /mnt/pets --machine gpu2   # the directory has moved`,
		Args: cli.RangeArgs(1, 2, datasetArg),
		RunE: env.Connected(func(ctx context.Context, c *client.Client, args []string) (err error) {
			if len(args) == 2 {
				if q.Node, q.Path, err = locate(args[1], q.Node, func() (string, error) { return env.LocalNode(ctx, c) }); err != nil {
					return err
				}
			}
			scan, err := c.UpdateDataset(ctx, args[0], q)
			if err == nil {
				scan, err = awaitScan(ctx, env.IO, c, scan)
			}
			if err != nil {
				return err
			}
			return env.Done(scan, "%s", scanResult(args[0], scan))
		}),
		ValidArgsFunction: completeNameThen(env, completeDirectory),
	}
	nodeFlag(env, cmd, &q.Node, "the machine that has the directory now (default: this one with DIR, otherwise the registered one)")
	return cmd
}

// awaitScan shows the progress of a scan until it ends, and prints its warnings.
func awaitScan(ctx context.Context, ios *term.IO, c *client.Client, scan api.Scan) (api.Scan, error) {
	bars := term.NewProgress(ios.Stderr)
	scan, err := c.AwaitScan(ctx, scan, func(s api.Scan) {
		bars.Update(term.Task{Label: "Reading on " + s.Node, Done: s.Bytes, Total: s.TotalBytes, Note: term.Count(int(s.Files), "file")})
	})
	bars.Clear()
	warn(ios, scan.Warnings)
	return scan, err
}

func warn(ios *term.IO, warnings []string) {
	for _, w := range warnings {
		fmt.Fprintln(ios.Stderr, "Warning: "+term.Plain(w))
	}
}

// scanResult describes the version that a scan recorded.
func scanResult(name string, scan api.Scan) string {
	content := ""
	if len(scan.Trees) > 0 {
		content = contents(scan.Trees[0].Files, scan.Trees[0].Bytes) + " in "
	}
	content += scan.Node + ":" + scan.Path
	if scan.Unchanged {
		return fmt.Sprintf("Dataset %s is unchanged at version %d: %s", name, scan.Version, content)
	}
	return fmt.Sprintf("Registered version %d of dataset %s: %s", scan.Version, name, content)
}

func contents(files, bytes int64) string {
	return term.Count(int(files), "file") + ", " + bytesize.Fixed(bytes)
}

// quoted returns words as the user would type them in a shell.
func quoted(words ...string) string { return term.Plain(term.ShellLine(words)) }

func list(names []string) string { return strings.Join(names, ", ") }
