package queue

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func resumableCommand(env *cli.Env) *cobra.Command {
	var s *cli.Selection
	var onResume string
	c := &cobra.Command{
		Use:   "resumable [ID | ID… yes|no|auto]",
		Short: "Show or change how runs resume, and which may be paused",
		Long: `Show or change whether runs are resumable. Time-slicing may pause a resumable run right
after a checkpoint to let a shorter one start. With auto, a run is resumable once cvlab has seen
the same script with the same options resume. Without arguments, list what was seen of each
program; --mine and --user narrow that list. Learn more: cvlab help resuming, cvlab help time-slicing

  cvlab resumable                 # programs that resumed or started over
  cvlab resumable 17              # whether run 17 is resumable, and why
  cvlab resumable 17 20-25 yes
  cvlab resumable 17 no           # never pause it
  cvlab resumable 17 --on-resume '--resume {checkpoint}'   # arguments for its later attempts
  cvlab resumable clear 17        # after fixing a program that started over`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			selected := s.Given()
			byRun := slices.ContainsFunc([]string{"project", "sweep", "status", "text"}, cmd.Flags().Changed)
			switch {
			case cmd.Flags().Changed("on-resume"):
				r := patch(api.Patch{OnResume: &onResume})
				if n := len(args) - 1; n >= 0 && slices.Contains([]api.Choice{api.Yes, api.No, api.Auto}, api.Choice(args[n])) {
					r.Patch.Resumable = new(api.Choice(args[n]))
					args = args[:n]
				}
				return change{request: r, done: "on-resume set:", next: detailsHint}.apply(env, cmd, s, args)
			case len(args) == 0 && !byRun:
				return listResumeRecords(env, cmd, s)
			case len(args) == 0:
				return cli.UsageError(cmd, "Missing yes, no or auto")
			}
			last := args[len(args)-1]
			ids, notIDs := cli.ParseIDs([]string{last})
			choice, err := api.ParseChoice(last)
			switch {
			case len(args) == 1 && !selected && len(ids) == 1:
				return showResumable(env, cmd, ids[0])
			case len(args) == 1 && !selected && cli.IsName(last) && err != nil:
				id, err := env.ExperimentID(cmd.Context(), last)
				if err != nil {
					return err
				}
				return showResumable(env, cmd, id)
			case notIDs == nil: // 1 and 0 are also choices, but here they are more likely IDs
				return cli.UsageError(cmd, "Missing yes, no or auto")
			case err != nil:
				return cli.UsageError(cmd, fmt.Sprintf("Invalid value %q: expected yes, no or auto", last))
			}
			set := change{request: patch(api.Patch{Resumable: &choice}), statuses: notCompleted(), done: "resumable now " + string(choice) + ":", next: queueHint}
			return set.apply(env, cmd, s, args[:len(args)-1])
		},
	}
	s = env.NewChange(c)
	c.Flags().StringVar(&onResume, "on-resume", "", "set the arguments that later attempts get, or none, or auto")
	c.AddCommand(cli.ExperimentCommand(env, "clear", "Forget whether a run's program resumed or started over",
		func(ctx context.Context, c *client.Client, id uint64) (api.MessageAnswer, error) {
			return c.ClearResumeRecord(ctx, id)
		}, func(ios *term.IO, _ uint64, done api.MessageAnswer) error { return cli.PrintMessage(ios, done) }))
	return c
}

// listResumeRecords prints the observations of the user that s selects, or of all users.
func listResumeRecords(env *cli.Env, cmd *cobra.Command, s *cli.Selection) error {
	runs, err := s.Resolve(cmd.Context(), nil)
	if err != nil {
		return err
	}
	return cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.ResumeRecords, error) {
		return c.ResumeRecords(ctx, runs.User)
	}, printResumeRecords)(cmd, nil)
}

func showResumable(env *cli.Env, cmd *cobra.Command, id uint64) error {
	return cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.Resumable, error) {
		d, err := c.Get(ctx, id)
		return d.Resumable, err
	}, func(ios *term.IO, r api.Resumable) error {
		_, err := fmt.Fprintln(ios.Stdout, term.Plain(resumableText(r)))
		return err
	})(cmd, nil)
}

// resumableText describes whether an experiment is resumable and why. It is empty if the server
// does not report that.
func resumableText(r api.Resumable) string {
	switch {
	case r.Reason == "":
		return ""
	case r.Value:
		return "yes: " + r.Reason
	}
	return "no: " + r.Reason
}

func printResumeRecords(ios *term.IO, found api.ResumeRecords) error {
	if len(found.Records) == 0 {
		return ios.Done(found, "No program has been seen to resume or start over. Declare a run resumable with: cvlab resumable ID yes")
	}
	t := term.NewTable(ios.Stdout, "USER", "PROGRAM", "OBSERVED", "RUN", "WHEN")
	now := time.Now()
	for _, r := range found.Records {
		verdict := "resumed"
		if r.Verdict == api.StartedOver {
			verdict = "started over"
		}
		t.Row(r.User, r.Program, verdict, term.ID(r.Experiment), term.Ago(r.At, now))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if i := slices.IndexFunc(found.Records, func(r api.ResumeRecord) bool { return r.Verdict == api.StartedOver }); i >= 0 {
		ios.Hint("A program that started over is never paused. After fixing it: cvlab resumable clear %d", found.Records[i].Experiment)
	}
	return nil
}
