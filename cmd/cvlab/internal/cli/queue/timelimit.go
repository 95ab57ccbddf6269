package queue

import (
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/ui/api"
)

// parseLimit parses a time limit. "none" and 0 mean no limit.
func parseLimit(text string) (*api.Duration, error) {
	limit := new(api.Duration)
	text = strings.TrimSpace(text)
	if strings.EqualFold(text, "none") || strings.EqualFold(text, "unlimited") {
		return limit, nil
	}
	// A leading + would be read as an absolute limit, although it looks like an extension.
	if err := limit.Set(text); err != nil || *limit < 0 || strings.HasPrefix(text, "+") {
		return nil, exitcode.Usagef("Invalid time limit %q: expected the total run time, such as 12h or 1d12h, or none", text)
	}
	return limit, nil
}

// limitFlag is the --time-limit flag of retry. It leaves its target nil unless it is given.
type limitFlag struct{ to **api.Duration }

func (limitFlag) String() string { return "" }

func (limitFlag) Type() string { return "duration" }

func (f limitFlag) Set(text string) (err error) {
	*f.to, err = parseLimit(text)
	return err
}

func timeLimitCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "time-limit ID… LIMIT | time-limit --mine LIMIT",
		Short: "Change the time limit of pending or active runs",
		Long: `Change the time limit of pending or active runs. The limit counts from the start of the
attempt and continues across pauses. A run that is already past it is stopped. Only an administrator
can extend a run that was backfilled, or extend a run into someone else's reservation.

  cvlab time-limit 17 20-25 36h
  cvlab time-limit 17 none            # remove the limit
  cvlab retry 17 --time-limit 36h     # continue a run that has timed out

` + selectorsHelp,
	}
	s := env.NewChange(c)
	c.Args = s.RunsThen("run IDs or limit (such as 12h, or none)")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		limit, err := parseLimit(args[len(args)-1])
		if err != nil {
			return err
		}
		set := change{request: patch(api.Patch{TimeLimit: limit}), statuses: notCompleted(), done: "time limit removed:", next: queueHint}
		if *limit > 0 {
			set.done = "time limit now " + api.DurationText(time.Duration(*limit)) + ":"
		}
		return set.apply(env, cmd, s, args[:len(args)-1])
	}
	return c
}
