package root

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/datasets"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/queue"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// completeTime is how long somebody who has pressed Tab waits for a server.
const completeTime = 2 * time.Second

// completing lets a shell complete what a command is about: the numbers of experiments, or the names of machines.
func completing(env *cli.Env, root *cobra.Command) {
	waiting := []fsm.Status{fsm.Running, fsm.Pending, fsm.Held}
	for _, c := range root.Commands() {
		if c.Flags().Lookup("dataset") != nil {
			// Registration fails only if the flag is missing or already has a completion.
			_ = c.RegisterFlagCompletionFunc("dataset", datasets.CompleteNames(env))
		}
		switch c.Name() {
		case "show", "why", "logs", "metrics", "files", "get", "diff", "rerun", "tag":
			c.ValidArgsFunction = completeExperiments(env, nil)
		case "delete":
			c.ValidArgsFunction = completeExperiments(env, []fsm.Status{fsm.Completed, fsm.Failed, fsm.Cancelled})
		case "retry":
			c.ValidArgsFunction = completeExperiments(env, []fsm.Status{fsm.Failed, fsm.Cancelled})
		case "cancel", "hold", "priority", "time-limit", "move", "wait":
			c.ValidArgsFunction = completeExperiments(env, waiting)
		case "exec":
			c.ValidArgsFunction = completeExperiments(env, []fsm.Status{fsm.Running})
		case "release":
			c.ValidArgsFunction = completeExperiments(env, []fsm.Status{fsm.Held})
		case "drain", "resume", "remove":
			c.ValidArgsFunction = completeMachines(env)
		}
	}
}

// completeExperiments gives the newest ones with these statuses, each with its name. Where no server answers there is nothing to complete.
func completeExperiments(env *cli.Env, s []fsm.Status) cobra.CompletionFunc {
	return func(cmd *cobra.Command, given []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmd.Context(), completeTime)
		defer cancel()
		c, err := env.Connect()
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		page, _ := c.Queue(ctx, api.QueueQuery{Status: s, Limit: queue.DefaultLimit})
		var found []cobra.Completion
		for _, e := range page.Experiments {
			if !slices.Contains(given, term.ID(e.ID)) {
				found = append(found, cobra.CompletionWithDesc(term.ID(e.ID), term.Plain(display.Name(e)+", "+display.Status(e))))
			}
		}
		return found, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveKeepOrder
	}
}

func completeMachines(env *cli.Env) cobra.CompletionFunc {
	return func(cmd *cobra.Command, given []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmd.Context(), completeTime)
		defer cancel()
		c, err := env.Connect()
		if err != nil || len(given) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		list, _ := c.Devices(ctx)
		var found []cobra.Completion
		for _, d := range list {
			found = append(found, term.Plain(d.Name))
		}
		return found, cobra.ShellCompDirectiveNoFileComp
	}
}
