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

// selection names the experiments that a command changes: by number, ID… and ranges such as 3-9, or by --project and --status.
type selection struct {
	project string
	status  []string
	sweep   uint64
}

func (s *selection) flags(c *cobra.Command) *cobra.Command {
	c.Flags().StringVar(&s.project, "project", "", "select all runs of this project")
	c.Flags().StringSliceVar(&s.status, "status", nil, "select all runs with this status")
	return c
}

// actionCommands do one thing to many experiments.
func actionCommands(env *cli.Env) []*cobra.Command {
	var list []*cobra.Command
	for _, a := range []struct{ verb, short, done, next string }{
		{"cancel", "Cancel pending or active runs", "cancelled:", "Requeue: cvlab retry %s"},
		{"retry", "Requeue failed or cancelled runs", "back in the queue:", "View the queue: cvlab queue"},
		{"hold", "Prevent pending runs from starting", "held:", "Undo: cvlab release %s"},
		{"release", "Return held runs to the queue", "released:", "View the queue: cvlab queue"},
	} {
		var s selection
		var current bool
		request := api.BulkRequest{Action: a.verb}
		c := s.flags(&cobra.Command{
			Use:   a.verb + " ID… | " + a.verb + " --project P --status S",
			Short: a.short,
			RunE: func(cmd *cobra.Command, args []string) error {
				if a.verb == "release" && s.sweep > 0 && len(s.status) == 0 {
					s.status = []string{string(fsm.Held)}
				}
				if current {
					return retryCurrent(env, cmd, request, args, s)
				}
				return bulk(env, cmd, request, args, s, a.done, a.next)
			},
		})
		c.Flags().Var(env.SweepFlag(&s.sweep), "sweep", "select all runs of a sweep, given by name or by the ID of its first run")
		if a.verb == "retry" {
			c.Flags().Var(limitFlag{&request.TimeLimit}, "time-limit", "new maximum run time, such as 12h, or none (default: unchanged)")
			c.Flags().StringVar(&request.Resume, "resume", "", "how later attempts start: in-place, with the files of the earlier ones, or clean (default: unchanged)")
			c.Flags().BoolVar(&current, "current", false, "use your current code and environment; this submits new runs, like rerun --current")
			retryFlags(c.Flags(), &request.RetryOptions)
		}
		list = append(list, c)
	}
	return append(list, priorityCommand(env), tagCommand(env))
}

// retryFlags defines the flags for the options of a submission that a retry can change.
func retryFlags(flags *pflag.FlagSet, o *api.RetryOptions) {
	help := func(key string) string { return message.New("option." + key).In(message.English) }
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

func tagCommand(env *cli.Env) *cobra.Command {
	var s selection
	var add, remove []string
	c := s.flags(&cobra.Command{
		Use:   "tag ID… --add TAG --remove TAG",
		Short: "Add or remove tags",
		Long: `Add or remove individual tags. Concurrent changes to other tags are preserved.

  cvlab tag 17 20-25 --add baseline,paper --remove todo
  cvlab queue --text tag:baseline`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(add)+len(remove) == 0 {
				return cli.UsageError(cmd, "Missing --add or --remove")
			}
			r := api.BulkRequest{Action: "patch", Patch: &api.Patch{}}
			if len(add) > 0 {
				r.Patch.AddTags = &add
			}
			if len(remove) > 0 {
				r.Patch.RemoveTags = &remove
			}
			return bulk(env, cmd, r, args, s, "tagged:", "Details: cvlab show %s")
		},
	})
	c.Flags().StringSliceVar(&add, "add", nil, "comma-separated tags to add")
	c.Flags().StringSliceVar(&remove, "remove", nil, "comma-separated tags to remove")
	return c
}

// addTo sets the experiments of r: numbers, or those that s selects.
func (s selection) addTo(env *cli.Env, cmd *cobra.Command, r *api.BulkRequest, numbers []string) error {
	var err error
	if r.IDs, err = env.ExperimentIDs(cmd.Context(), numbers); err != nil {
		return err
	}
	selected, err := cli.ParseStatuses(s.status)
	if err != nil {
		return err
	}
	some := s.project != "" || len(selected) > 0 || s.sweep > 0
	switch {
	case some && len(r.IDs) > 0:
		return exitcode.Usagef("Specify either run IDs or filters such as --project and --status, not both")
	case some:
		r.Select = &api.BulkSelect{Project: s.project, Status: selected, Sweep: s.sweep}
	case len(r.IDs) == 0:
		return cli.UsageError(cmd, "Missing run IDs, such as 3 5-9")
	}
	return nil
}

func bulk(env *cli.Env, cmd *cobra.Command, r api.BulkRequest, numbers []string, s selection, done, next string) error {
	if err := s.addTo(env, cmd, &r, numbers); err != nil {
		return err
	}
	missing := false
	err := cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.Changed, error) {
		changed, err := c.Bulk(ctx, r)
		missing = slices.ContainsFunc(changed.Unchanged, func(x api.Unchanged) bool { return x.Status == nil })
		if err == nil && r.Action == "retry" {
			submit.NoteRetried(ctx, env, c, changed.Experiments)
		}
		return changed, err
	}, func(ios *term.IO, changed api.Changed) error {
		display.PrintWarnings(ios, changed.Warnings)
		if changed.Message != "" {
			fmt.Fprintf(ios.Stderr, "%s\n", term.Plain(changed.Message))
		}
		fmt.Fprintf(ios.Stdout, "%s %s\n", done, display.Ranges(changed.Experiments))
		if len(changed.Experiments) > 0 {
			ios.Hint("%s", strings.Replace(next, "%s", strings.ReplaceAll(display.Ranges(changed.Experiments), ", ", " "), 1))
		}
		return nil
	})(cmd, nil)
	if err == nil && missing {
		err = &exitcode.Error{Code: exitcode.Partial}
	}
	return err
}

func priorityCommand(env *cli.Env) *cobra.Command {
	var s selection
	return s.flags(&cobra.Command{
		Use:   "priority ID… LEVEL | priority --project P --status S LEVEL",
		Short: "Set the priority of runs: low, normal, high or urgent",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 || len(args) == 1 && s.project == "" && len(s.status) == 0 {
				return cli.UsageError(cmd, "Missing run IDs or level (low, normal, high or urgent)")
			}
			level := args[len(args)-1]
			if _, err := fsm.ParsePriority(level); err != nil {
				return exitcode.Usagef("%w", err)
			}
			r := api.BulkRequest{Action: "patch", Patch: &api.Patch{Priority: &level}}
			return bulk(env, cmd, r, args[:len(args)-1], s, "now "+level+":", "View the queue: cvlab queue")
		},
	})
}
