package capacity

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec/units"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// LimitCommand returns "cvlab limit".
func LimitCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "limit",
		Short: "Show or change the limits of users and projects",
		Long: `Show the limits and current usage of each user and project: GPUs, queued runs and disk
space. HIGH shows who may use high priority. URGENT shows who may also use urgent priority and move
runs ahead of other users'.`,
		Args: cli.NoArgs,
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.LimitsAnswer, error) {
			return c.Limits(ctx)
		}, func(ios *term.IO, found api.LimitsAnswer) error { return printLimits(ios, found.Limits) }),
	}
	c.AddCommand(limitSetCommand(env), limitRemoveCommand(env))
	return c
}

func printLimits(ios *term.IO, limits []api.Limit) error {
	t := term.NewTable(ios.Stdout, "SCOPE", "GPUS", "QUEUED", "DISK", "URGENT", "HIGH")
	count := func(n int64) string { return strconv.FormatInt(n, 10) }
	bytes := func(n int64) string { return term.Size(uint64(n)) }
	allowed := func(is bool) string {
		if is {
			return "yes"
		}
		return "no"
	}
	limited := func(l api.LimitOf, amount func(int64) string) string {
		if l.Limit == nil && l.Used != nil {
			return amount(*l.Used) + " of ∞"
		}
		return formatLimit(l, amount)
	}
	for _, l := range limits {
		whose := cmp.Or(l.User, "everyone")
		urgent := allowed(l.Urgent)
		high := allowed(l.High)
		if l.Project != "" {
			whose = "project " + l.Project
			urgent = "-"
			high = "-"
		}
		t.Row(whose, limited(l.GPUs, count), limited(l.Waiting, count), limited(l.Disk, bytes), urgent, high)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	return printDiskParts(ios, limits)
}

// printDiskParts breaks down the disk usage of the users who have more than run files.
func printDiskParts(ios *term.IO, limits []api.Limit) error {
	var t *term.Table
	for _, l := range limits {
		d := l.DiskParts
		if l.User == "" || (d.Code <= fsm.SmallCode && d.Environments+d.Datasets == 0) {
			continue
		}
		if t == nil {
			fmt.Fprintln(ios.Stdout)
			t = term.NewTable(ios.Stdout, "DISK OF", "RUN FILES", "CODE", "ENVIRONMENTS", "DATASETS")
		}
		t.Row(l.User, term.Size(d.Runs), term.Size(d.Code), term.Size(d.Environments), term.Size(d.Datasets))
	}
	if t == nil {
		return nil
	}
	return t.Flush()
}

// formatLimit formats a limit and its usage.
func formatLimit(l api.LimitOf, amount func(int64) string) string {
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

// limitOf adds the flags that select whose limits to operate on.
func limitOf(c *cobra.Command, q *api.LimitPatch) {
	c.Flags().StringVar(&q.User, "user", "", "apply to this user")
	c.Flags().StringVar(&q.Project, "project", "", "apply to all runs of this project combined, regardless of who submits them")
	c.Flags().BoolVar(&q.Everyone, "everyone", false, "apply to each user who has no limits of their own")
	c.MarkFlagsMutuallyExclusive("user", "project", "everyone")
	c.MarkFlagsOneRequired("user", "project", "everyone")
}

func limitSetCommand(env *cli.Env) *cobra.Command {
	var q api.LimitPatch
	values := map[string]*string{}
	c := &cobra.Command{
		Use:   "set",
		Short: "Set limits (administrators only)",
		Long: `Set the specified limits and leave the others unchanged. Use "unlimited" to allow any amount, or
"default" to unset a limit.`,
		Example: `  cvlab limit set --everyone --gpus 4 --waiting 200
  cvlab limit set --user ana --gpus 8 --urgent yes
  cvlab limit set --everyone --high no
  cvlab limit set --project vision --gpus 16 --disk 2TB
  cvlab limit set --user ana --gpus default`,
		Args: cli.NoArgs,
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.Limit, error) {
			change := q
			for _, name := range fsm.LimitFields() {
				if err := readLimit(&change, name, *values[name]); err != nil {
					return api.Limit{}, err
				}
			}
			return c.PatchLimit(ctx, change)
		}, func(ios *term.IO, now api.Limit) error {
			if choice, _ := api.ParseChoice(*values[fsm.LimitHigh]); choice == api.No && now.High {
				fmt.Fprintln(ios.Stderr, "warning: administrators and users who may use urgent can still use high. To revoke urgent, add --urgent no")
			}
			return printLimits(ios, []api.Limit{now})
		}),
	}
	limitOf(c, &q)
	for name, what := range map[string]string{
		fsm.LimitGPUs:    "maximum number of GPUs in use at a time",
		fsm.LimitWaiting: "maximum number of queued runs, including held ones",
		fsm.LimitDisk:    "maximum disk space for the files of runs, such as 500GB",
		fsm.LimitUrgent:  "allow urgent priority and moving runs ahead of other users': yes or no",
		fsm.LimitHigh:    "allow high priority: yes or no",
	} {
		values[name] = c.Flags().String(name, "", what)
	}
	return c
}

// readLimit parses one flag of "limit set" into change. An empty value changes nothing.
func readLimit(change *api.LimitPatch, name, value string) error {
	if value == "default" {
		change.Unset = append(change.Unset, name)
		return nil
	}
	if value == "" {
		return nil
	}
	if right := map[string]**bool{fsm.LimitUrgent: &change.Urgent, fsm.LimitHigh: &change.High}[name]; right != nil {
		choice, err := api.ParseChoice(value)
		if err != nil || choice == api.Auto {
			return exitcode.Usagef("Invalid --%s: expected yes, no or default", name)
		}
		*right = new(choice == api.Yes)
		return nil
	}
	amount := int64(fsm.Unlimited)
	err := error(nil)
	switch {
	case value == "unlimited":
	case name == fsm.LimitDisk:
		if amount, err = units.ParseSize(value); err != nil {
			return exitcode.Usagef("Invalid --disk: expected a size such as 500GB, unlimited or default")
		}
	default:
		amount, err = strconv.ParseInt(value, 10, 64)
		if err != nil || amount < 0 {
			return exitcode.Usagef("Invalid --%s: expected a number, unlimited or default", name)
		}
	}
	*map[string]**int64{fsm.LimitGPUs: &change.GPUs, fsm.LimitWaiting: &change.Waiting, fsm.LimitDisk: &change.Disk}[name] = &amount
	return nil
}

func limitRemoveCommand(env *cli.Env) *cobra.Command {
	var q api.LimitPatch
	c := &cobra.Command{
		Use:   "rm",
		Short: "Remove all limits of a user or project, or the limits for everyone",
		Args:  cli.NoArgs,
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.MessageAnswer, error) {
			return c.RemoveLimit(ctx, q)
		}, cli.PrintMessage),
	}
	limitOf(c, &q)
	return c
}
