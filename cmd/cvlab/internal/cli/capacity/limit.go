package capacity

import (
	"cmp"
	"context"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func limitCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "limit",
		Short: "Show what people and projects may use at once, and use now",
		Long: `limit shows how many GPUs, waiting experiments and how much disk space each person and project may use at once, and uses now,
and who may use the priority urgent and move experiments past those of others.`,
		Args: cli.ExactArgs(0, "set or rm, or nothing to see the limits"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.LimitsAnswer, error) {
			return c.Limits(ctx)
		}, func(ios *term.IO, found api.LimitsAnswer) error { return printLimits(ios, found.Limits) }),
	}
	c.AddCommand(limitSetCommand(env), limitRemoveCommand(env))
	return c
}

func printLimits(ios *term.IO, limits []api.Limit) error {
	t := term.NewTable(ios.Stdout, "FOR", "GPUS", "WAITING", "DISK", "URGENT")
	count := func(n int64) string { return strconv.FormatInt(n, 10) }
	bytes := func(n int64) string { return term.Size(uint64(n)) }
	for _, l := range limits {
		whose, urgent := cmp.Or(l.User, "everyone"), "no"
		if l.Urgent {
			urgent = "yes"
		}
		if l.Project != "" {
			whose, urgent = "project "+l.Project, "-"
		}
		t.Row(whose, limited(l.GPUs, count), limited(l.Waiting, count), limited(l.Disk, bytes), urgent)
	}
	return t.Flush()
}

// limited writes what is used of a limit.
func limited(l api.LimitOf, amount func(int64) string) string {
	switch {
	case l.Limit == nil && l.Used == nil:
		return "unlimited"
	case l.Limit == nil:
		return amount(*l.Used)
	case l.Used == nil:
		return amount(*l.Limit)
	}
	return amount(*l.Used) + " of " + amount(*l.Limit)
}

// limitOf adds the flags that say whose limit is meant.
func limitOf(c *cobra.Command, q *api.LimitPatch) {
	c.Flags().StringVar(&q.User, "user", "", "the limits of this person")
	c.Flags().StringVar(&q.Project, "project", "", "the limits of all experiments of this project together, whoever submits them")
	c.Flags().BoolVar(&q.Everyone, "everyone", false, "the limits of each person who has none of their own")
	c.MarkFlagsMutuallyExclusive("user", "project", "everyone")
	c.MarkFlagsOneRequired("user", "project", "everyone")
}

func limitSetCommand(env *cli.Env) *cobra.Command {
	var q api.LimitPatch
	values := map[string]*string{}
	c := &cobra.Command{
		Use:   "set",
		Short: "Change limits, as an administrator",
		Long:  `set changes the limits that it names and leaves the others. "unlimited" allows any amount, and "default" takes back what was set.`,
		Example: `  cvlab limit set --everyone --gpus 4 --waiting 200
  cvlab limit set --user ana --gpus 8 --urgent yes
  cvlab limit set --project vision --gpus 16 --disk 2TB
  cvlab limit set --user ana --gpus default`,
		Args: cli.ExactArgs(0, "only flags"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.Limit, error) {
			change := q
			for _, name := range fsm.LimitFields() {
				if err := readLimit(&change, name, *values[name]); err != nil {
					return api.Limit{}, err
				}
			}
			return c.PatchLimit(ctx, change)
		}, func(ios *term.IO, now api.Limit) error { return printLimits(ios, []api.Limit{now}) }),
	}
	limitOf(c, &q)
	for name, what := range map[string]string{
		fsm.LimitGPUs:    "how many GPUs may be in use at once",
		fsm.LimitWaiting: "how many experiments may wait, held ones included",
		fsm.LimitDisk:    "how much disk space the files of runs may take, such as 500GB",
		fsm.LimitUrgent:  "yes or no: whether the person may use the priority urgent, and move experiments past those of others",
	} {
		values[name] = c.Flags().String(name, "", what)
	}
	return c
}

// readLimit reads the value of one flag of "limit set" into a change; an empty one changes nothing.
func readLimit(change *api.LimitPatch, name, value string) error {
	if value == "default" {
		change.Unset = append(change.Unset, name)
		return nil
	}
	if value == "" {
		return nil
	}
	if name == fsm.LimitUrgent {
		if value != "yes" && value != "no" {
			return exitcode.Usagef("--urgent takes yes, no or default")
		}
		change.Urgent = new(value == "yes")
		return nil
	}
	amount, err := int64(fsm.Unlimited), error(nil)
	switch {
	case value == "unlimited":
	case name == fsm.LimitDisk:
		if amount, err = spec.Size(value); err != nil {
			return exitcode.Usagef("--disk takes a size such as 500GB, unlimited or default")
		}
	default:
		if amount, err = strconv.ParseInt(value, 10, 64); err != nil || amount < 0 {
			return exitcode.Usagef("--%s takes a number, unlimited or default", name)
		}
	}
	*map[string]**int64{fsm.LimitGPUs: &change.GPUs, fsm.LimitWaiting: &change.Waiting, fsm.LimitDisk: &change.Disk}[name] = &amount
	return nil
}

func limitRemoveCommand(env *cli.Env) *cobra.Command {
	var q api.LimitPatch
	c := &cobra.Command{
		Use:   "rm",
		Short: "Remove all limits of a person or a project, or those for everyone",
		Args:  cli.ExactArgs(0, "only flags"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.MessageAnswer, error) {
			return c.RemoveLimit(ctx, q)
		}, cli.PrintMessage),
	}
	limitOf(c, &q)
	return c
}
