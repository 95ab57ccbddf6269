package results

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// CkptCommand returns "cvlab ckpt" without its subcommand "done", which exists only on Linux.
func CkptCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "ckpt COMMAND",
		Short: "Mark a checkpoint as complete from within a run",
		Long: `A restarted run resumes from its latest complete checkpoint, whose path it finds in
CVLAB_RESUME_FROM. To publish a checkpoint, rename it into CVLAB_CKPT_DIR:

  torch.save(state, f"{dir}/.epoch3.part"); os.replace(f"{dir}/.epoch3.part", f"{dir}/epoch3.pt")

If it cannot be renamed, mark it as complete after writing it:

  cvlab ckpt done "$CVLAB_RUN_DIR/lightning_logs/last.ckpt"`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return cli.UnknownCommand(cmd, args[0])
			}
			return cli.UsageError(cmd, "Missing subcommand: done PATH. To list checkpoints, use cvlab files ID")
		},
	}
	c.AddCommand(cli.ExperimentCommand(env, "ls", "List a run's checkpoints", findCheckpoints, printCheckpoints))
	return c
}

// checkpoints holds an experiment's latest published checkpoints, and the others among the files of
// its newest attempt. Both are sorted newest first.
type checkpoints struct {
	api.CheckpointsAnswer
	Unpublished []api.Checkpoint `json:"unpublished,omitempty"`
}

func findCheckpoints(ctx context.Context, c *client.Client, id uint64) (found checkpoints, err error) {
	if found.CheckpointsAnswer, err = c.Checkpoints(ctx, id); err != nil {
		return found, err
	}
	index := map[string]int{} // in Unpublished, by path
	for q, more := (client.FilesQuery{ID: id, Limit: 10_000}), true; more; more = q.Cursor != "" {
		page, err := c.Files(ctx, q)
		if err != nil && len(found.Checkpoints) == 0 { // published ones are known while the machine is offline
			return found, err
		}
		for _, f := range page.Files {
			published := slices.ContainsFunc(found.Checkpoints, func(k api.Checkpoint) bool { return subpath.Within(f.Path, k.Path) })
			if f.Kind != "checkpoint" || f.Auxiliary || published {
				continue
			}
			name := saves.WholeSave(f.Path)
			if _, seen := index[name]; !seen {
				index[name] = len(found.Unpublished)
				found.Unpublished = append(found.Unpublished, api.Checkpoint{Attempt: f.Attempt, Node: f.Node, NodeID: f.NodeID, Path: name, At: f.ModifiedAt})
			}
			k := &found.Unpublished[index[name]]
			k.Files++
			k.Size += uint64(f.Size)
		}
		q.Cursor = page.Next
	}
	slices.SortStableFunc(found.Unpublished, func(a, b api.Checkpoint) int { return b.At.Compare(a.At) })
	return found, nil
}

func printCheckpoints(ios *term.IO, id uint64, found checkpoints) error {
	if len(found.Checkpoints)+len(found.Unpublished) == 0 {
		fmt.Fprintln(ios.Stdout, ios.Text("cli.no_checkpoints", "experiment", id))
		ios.Hint("Learn how to publish checkpoints: cvlab ckpt --help")
		return nil
	}
	machine := ios.Text("cli.column_machine")
	t := term.NewTable(ios.Stdout, "ATTEMPT", "SEQ", machine, "PATH", "FILES", "SIZE", "PUBLISHED", "DIGEST")
	t.Optional("DIGEST", "FILES", machine)
	for _, k := range found.Checkpoints {
		t.Row(fmt.Sprint(k.Attempt), fmt.Sprint(k.Seq), k.Node, k.Path, fmt.Sprint(k.Files), term.Size(k.Size),
			k.At.Local().Format(time.DateTime), k.Digest[:min(12, len(k.Digest))])
	}
	for _, k := range found.Unpublished {
		t.Row(fmt.Sprint(k.Attempt), "-", k.Node, k.Path, fmt.Sprint(k.Files), term.Size(k.Size), "-", "-")
	}
	if err := t.Flush(); err != nil {
		return err
	}
	ios.Hint("Download the best one: cvlab get %d:best\nSee which one each attempt resumed from: cvlab show %[1]d", id)
	return nil
}
