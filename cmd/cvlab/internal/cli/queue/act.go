package queue

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/submit"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// change is an action on the selected runs, with the texts that report it.
type change struct {
	request api.BulkRequest
	// statuses are those that the action applies to, or none for all.
	statuses []fsm.Status
	// done precedes the changed IDs. next is a hint in which they replace %s.
	done, next string
}

const (
	queueHint   = "View the queue: cvlab queue"
	detailsHint = "Details: cvlab show %s"
)

// selectorsHelp ends the help of the commands that change several runs.
const selectorsHelp = `Instead of IDs, use selectors such as --mine and --sweep, or a filter such as 'lr>0.1'. A run must
match all of them. Learn more: cvlab help selecting`

func retriableStatuses() []fsm.Status { return []fsm.Status{fsm.Failed, fsm.Cancelled} }

// notCompleted returns the statuses of the runs that can still have another attempt.
func notCompleted() []fsm.Status { return append(cli.Unfinished(), retriableStatuses()...) }

// actionCommands do one thing to many experiments.
func actionCommands(env *cli.Env) []*cobra.Command {
	var list []*cobra.Command
	for _, a := range []struct {
		verb, short string
		change
	}{
		{"cancel", "Cancel pending or active runs", change{statuses: cli.Unfinished(), done: "cancelled:", next: "Requeue: cvlab retry %s"}},
		{"hold", "Prevent pending runs from starting", change{statuses: []fsm.Status{fsm.Pending}, done: "held:", next: "Undo: cvlab release %s"}},
		{"release", "Return held runs to the queue", change{statuses: []fsm.Status{fsm.Held}, done: "released:", next: queueHint}},
	} {
		c, s := actionCommand(env, a.verb, a.short)
		a.request.Action = a.verb
		c.RunE = func(cmd *cobra.Command, args []string) error { return a.apply(env, cmd, s, args) }
		list = append(list, c)
	}
	return append(list, retryCommand(env), priorityCommand(env), tagCommand(env))
}

func actionCommand(env *cli.Env, verb, short string) (*cobra.Command, *cli.Selection) {
	c := &cobra.Command{
		Use:   verb + " ID… | " + verb + " --mine | " + verb + " FILTER",
		Short: short,
		Long:  short + ".\n\n" + selectorsHelp,
	}
	return c, env.NewChange(c)
}

func retryCommand(env *cli.Env) *cobra.Command {
	c, s := actionCommand(env, "retry", "Requeue failed or cancelled runs")
	var current bool
	request := api.BulkRequest{Action: "retry"}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if current {
			return retryCurrent(env, cmd, request, args, s)
		}
		retry := change{request: request, statuses: retriableStatuses(), done: "back in the queue:", next: queueHint}
		if request.Datasets != nil {
			retry.statuses = append(retry.statuses, fsm.Pending, fsm.Held)
		}
		return retry.apply(env, cmd, s, args)
	}
	c.Flags().Var(limitFlag{&request.TimeLimit}, "time-limit", "new maximum run time, such as 12h, or none (default: unchanged)")
	c.Flags().StringVar(&request.Resume, "resume", "", "how later attempts start: in-place, with the files of the earlier ones, or clean (default: unchanged)")
	c.Flags().BoolVar(&current, "current", false, "use your current code and environment; this submits new runs, like rerun --current")
	retryFlags(c.Flags(), &request.RetryOptions)
	adviseContinue(env, c)
	return c
}

// retryFlags defines the flags for the options of a submission that a retry can change.
func retryFlags(flags *pflag.FlagSet, o *api.RetryOptions) {
	help := func(key string) string { return message.New("option." + key).String() }
	number := func(name string, to **int) {
		flags.Func(name, help(name), func(text string) error {
			n, err := strconv.Atoi(text)
			*to = &n
			return err
		})
	}
	flags.StringVar(&o.OnResume, "on-resume", "", help("on_resume"))
	flags.StringVar(&o.Device, "device", "", help("device"))
	flags.StringVar(&o.GPUMemory, "gpu-memory", "", help("gpu_memory"))
	flags.StringVar(&o.Memory, "memory", "", help("memory"))
	flags.IntVar(&o.Nodes, "machines", 0, help("nodes"))
	number("gpus", &o.GPUs)
	number("cpus", &o.CPUs)
	flags.Func("dataset", "continue with the current version of dataset `NAME`, or with NAME@VERSION; NAME=DIR adds one at DIR; also for pending and held runs (repeatable)", func(text string) error {
		o.Datasets = cmp.Or(o.Datasets, &[]string{})
		*o.Datasets = append(*o.Datasets, text)
		return nil
	})
	flags.Func("where", help("where")+" (repeatable)", func(text string) error {
		more, err := cli.ParsePairs("where", []string{text})
		o.Where = cmp.Or(o.Where, &map[string]string{})
		maps.Copy(*o.Where, more)
		return err
	})
}

// apply changes the runs that s and args select.
func (a change) apply(env *cli.Env, cmd *cobra.Command, s *cli.Selection, args []string) error {
	runs, err := s.Confirmed(cmd.Context(), args, a.statuses...)
	if err != nil {
		return err
	}
	a.request.IDs, a.request.Select = runs.Target()
	missing := false
	err = cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.Changed, error) {
		changed, err := c.Bulk(ctx, a.request)
		missing = slices.ContainsFunc(changed.Unchanged, func(x api.Unchanged) bool { return x.Status == nil })
		if err == nil && a.request.Action == "retry" {
			submit.NoteRetried(ctx, env, c, changed.Experiments)
		}
		return changed, err
	}, a.print)(cmd, nil)
	switch {
	case api.CauseOf(err) == api.CauseNoneSelected && len(a.statuses) > 0:
		return fmt.Errorf("%w\n%s applies to runs that are %s. List yours with: cvlab queue --mine --all", err, cmd.Name(), anyOf(a.statuses))
	case err == nil && missing:
		return &exitcode.Error{Code: exitcode.Partial}
	}
	return err
}

func (a change) print(ios *term.IO, changed api.Changed) error {
	display.PrintWarnings(ios, changed.Warnings)
	if changed.Message != "" {
		fmt.Fprintf(ios.Stderr, "%s\n", term.Plain(changed.Message))
	}
	fmt.Fprintf(ios.Stdout, "%s %s\n", a.done, display.Ranges(changed.Experiments))
	if len(changed.Experiments) > 0 {
		ios.Hint("%s", strings.Replace(a.next, "%s", strings.ReplaceAll(display.Ranges(changed.Experiments), ", ", " "), 1))
	}
	return nil
}

// anyOf joins statuses, as in "running, pending or held".
func anyOf(statuses []fsm.Status) string {
	text := string(statuses[0])
	for i, status := range statuses[1:] {
		separator := ", "
		if i == len(statuses)-2 {
			separator = " or "
		}
		text += separator + string(status)
	}
	return text
}

func patch(p api.Patch) api.BulkRequest { return api.BulkRequest{Action: "patch", Patch: &p} }

func priorityCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "priority ID… LEVEL | priority --mine LEVEL",
		Short: "Set the priority of runs: low, normal, high or urgent",
	}
	c.Long = c.Short + ".\n\n" + selectorsHelp
	s := env.NewChange(c)
	c.Args = s.RunsThen("run IDs or level (low, normal, high or urgent)")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		level := args[len(args)-1]
		if _, err := fsm.ParsePriority(level); err != nil {
			return exitcode.Usagef("%w", err)
		}
		set := change{request: patch(api.Patch{Priority: &level}), done: "now " + level + ":", next: queueHint}
		return set.apply(env, cmd, s, args[:len(args)-1])
	}
	return c
}
