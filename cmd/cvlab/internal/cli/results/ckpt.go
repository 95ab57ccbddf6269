package results

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/ui/api"
)

// CkptCommand returns "cvlab ckpt" without its subcommand "done", which exists only on Linux.
func CkptCommand() *cobra.Command {
	return &cobra.Command{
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
				return cli.UnknownCommand(cmd, args)
			}
			return cli.UsageError(cmd, "Missing subcommand: done PATH. To list checkpoints, use cvlab files ID")
		},
	}
}

// unpublishedSaves groups the checkpoints among files that are not published, newest first.
func unpublishedSaves(files []api.RunFile, published []api.Checkpoint) []api.Checkpoint {
	found := []api.Checkpoint{}
	index := map[string]int{} // in found, by path
	for _, f := range files {
		isPublished := slices.ContainsFunc(published, func(k api.Checkpoint) bool { return subpath.Within(f.Path, k.Path) })
		if f.Kind != "checkpoint" || f.Auxiliary || isPublished {
			continue
		}
		name := saves.WholeSave(f.Path)
		if _, seen := index[name]; !seen {
			index[name] = len(found)
			found = append(found, api.Checkpoint{Attempt: f.Attempt, Node: f.Node, NodeID: f.NodeID, Path: name, At: f.ModifiedAt})
		}
		k := &found[index[name]]
		k.Files++
		k.Size += uint64(f.Size)
	}
	slices.SortStableFunc(found, func(a, b api.Checkpoint) int { return b.At.Compare(a.At) })
	return found
}

// printCheckpoints supplements a list of files, which already shows the unpublished checkpoints that
// are a single file.
func printCheckpoints(ios *term.IO, id uint64, found contents) error {
	directories := slices.DeleteFunc(slices.Clone(found.Unpublished), func(k api.Checkpoint) bool { return k.Files == 1 })
	if len(found.Checkpoints)+len(directories) == 0 {
		return nil
	}
	fmt.Fprintln(ios.Stdout, "\nCheckpoints:")
	t := term.NewTable(ios.Stdout, "ATTEMPT", "SEQ", "MACHINE", "PATH", "FILES", "SIZE", "PUBLISHED", "DIGEST")
	t.Optional("DIGEST", "FILES", "MACHINE")
	for _, k := range found.Checkpoints {
		t.Row(fmt.Sprint(k.Attempt), fmt.Sprint(k.Seq), k.Node, k.Path, fmt.Sprint(k.Files), term.Size(k.Size),
			k.At.Local().Format(time.DateTime), k.Digest[:min(12, len(k.Digest))])
	}
	for _, k := range directories {
		t.Row(fmt.Sprint(k.Attempt), "-", k.Node, k.Path, fmt.Sprint(k.Files), term.Size(k.Size), "-", "-")
	}
	if err := t.Flush(); err != nil {
		return err
	}
	ios.Hint("Download the best one: cvlab get %d:best\nSee which one each attempt resumed from: cvlab show %[1]d", id)
	return nil
}
