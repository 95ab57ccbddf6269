package results

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// CkptCommand returns "cvlab ckpt" without its subcommand "done", which exists only on Linux.
func CkptCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "ckpt",
		Short: "List checkpoints, or say from within a run that one is whole",
		Long: `An experiment that is started again goes on from its newest whole checkpoint: it finds it in CVLAB_RESUME_FROM.

A checkpoint counts when the run has renamed it into CVLAB_CKPT_DIR:

  torch.save(state, f"{dir}/.epoch3.part"); os.replace(f"{dir}/.epoch3.part", f"{dir}/epoch3.pt")

or, for what cannot be renamed, when it says so after the last byte:

  cvlab ckpt done "$CVLAB_RUN_DIR/lightning_logs/last.ckpt"`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return exitcode.Usagef("there is no command %q; see cvlab ckpt --help", "ckpt "+args[0])
			}
			return cli.ArgError(cmd, "ls ID or done PATH; see cvlab ckpt --help")
		},
	}
	c.AddCommand(ckptListCommand(env))
	return c
}

func ckptListCommand(env *cli.Env) *cobra.Command {
	ask := func(ctx context.Context, c *client.Client, id uint64) (api.CheckpointsAnswer, error) {
		return c.Checkpoints(ctx, id)
	}
	return cli.ExperimentCommand(env, "ls", "List the newest checkpoints of an experiment", ask, func(ios *term.IO, id uint64, found api.CheckpointsAnswer) error {
		if len(found.Checkpoints) == 0 {
			fmt.Fprintf(ios.Stdout, "experiment %d has published no checkpoint\n", id)
			ios.Hint("how a run does that: cvlab ckpt --help")
			return nil
		}
		t := term.NewTable(ios.Stdout, "ATTEMPT", "SEQ", "NODE", "PATH", "FILES", "SIZE", "PUBLISHED", "DIGEST")
		for _, k := range found.Checkpoints {
			t.Row(fmt.Sprint(k.Attempt), fmt.Sprint(k.Seq), k.Node, k.Path, fmt.Sprint(k.Files), term.Size(k.Size),
				k.At.Local().Format(time.DateTime), k.Digest[:min(12, len(k.Digest))])
		}
		if err := t.Flush(); err != nil {
			return err
		}
		ios.Hint("which one an attempt went on from: cvlab show %d", id)
		return nil
	})
}
