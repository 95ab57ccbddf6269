package results

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// CkptCommand returns "cvlab ckpt" without its subcommand "done", which exists only on Linux.
func CkptCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "ckpt",
		Short: "List checkpoints, or mark one as complete from within a run",
		Long: `A restarted experiment resumes from its latest complete checkpoint, whose path it finds in
CVLAB_RESUME_FROM. To publish a checkpoint, rename it into CVLAB_CKPT_DIR:

  torch.save(state, f"{dir}/.epoch3.part"); os.replace(f"{dir}/.epoch3.part", f"{dir}/epoch3.pt")

If it cannot be renamed, mark it as complete after writing it:

  cvlab ckpt done "$CVLAB_RUN_DIR/lightning_logs/last.ckpt"`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return cli.UnknownCommand(cmd, args[0])
			}
			return cli.UsageError(cmd, "Missing subcommand: ls ID or done PATH")
		},
	}
	c.AddCommand(ckptListCommand(env))
	return c
}

func ckptListCommand(env *cli.Env) *cobra.Command {
	ask := func(ctx context.Context, c *client.Client, id uint64) (api.CheckpointsAnswer, error) {
		return c.Checkpoints(ctx, id)
	}
	return cli.ExperimentCommand(env, "ls", "List an experiment's latest checkpoints", ask, func(ios *term.IO, id uint64, found api.CheckpointsAnswer) error {
		if len(found.Checkpoints) == 0 {
			fmt.Fprintf(ios.Stdout, "Experiment %d has no checkpoints\n", id)
			ios.Hint("Learn how to publish checkpoints: cvlab ckpt --help")
			return nil
		}
		t := term.NewTable(ios.Stdout, "ATTEMPT", "SEQ", "NODE", "PATH", "FILES", "SIZE", "PUBLISHED", "DIGEST")
		t.Optional("DIGEST", "FILES", "NODE")
		for _, k := range found.Checkpoints {
			t.Row(fmt.Sprint(k.Attempt), fmt.Sprint(k.Seq), k.Node, k.Path, fmt.Sprint(k.Files), term.Size(k.Size),
				k.At.Local().Format(time.DateTime), k.Digest[:min(12, len(k.Digest))])
		}
		if err := t.Flush(); err != nil {
			return err
		}
		ios.Hint("See which one each attempt resumed from: cvlab show %d", id)
		return nil
	})
}
