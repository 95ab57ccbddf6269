package root

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/datasets"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/queue"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// completing adds the completion of experiments, machines and datasets to the command with the given path.
func completing(env *cli.Env, c *cobra.Command, path string) {
	unfinished := []fsm.Status{fsm.Running, fsm.Pending, fsm.Held}
	anyExperiment := completeExperiments(env, nil)
	for flag, complete := range map[string]cobra.CompletionFunc{
		"dataset": datasets.CompleteNames(env), "like": anyExperiment, "sweep": anyExperiment, "runs": anyExperiment,
		"after": anyExperiment, "after-any": anyExperiment, "after-failure": anyExperiment,
	} {
		if c.Flags().Lookup(flag) != nil {
			// Registration fails only if the flag is missing or already has a completion.
			_ = c.RegisterFlagCompletionFunc(flag, complete)
		}
	}
	switch path {
	case "show", "why", "logs", "metrics", "files", "get", "diff", "rerun", "tag", "open", "stack", "sweep", "search", "resumable", "rename", "move":
		c.ValidArgsFunction = anyExperiment
	case "delete":
		c.ValidArgsFunction = completeExperiments(env, []fsm.Status{fsm.Completed, fsm.Failed, fsm.Cancelled})
	case "retry":
		c.ValidArgsFunction = completeExperiments(env, []fsm.Status{fsm.Failed, fsm.Cancelled})
	case "cancel", "hold", "priority", "time-limit", "wait":
		c.ValidArgsFunction = completeExperiments(env, unfinished)
	case "exec", "forward":
		c.ValidArgsFunction = completeExperiments(env, []fsm.Status{fsm.Running})
	case "release":
		c.ValidArgsFunction = completeExperiments(env, []fsm.Status{fsm.Held})
	case "machine drain", "machine resume", "machine remove":
		c.ValidArgsFunction = completeMachines(env)
	}
}

// completeExperiments completes the newest experiments with these statuses: their IDs, or their
// names once the user has typed the start of one. Without a server there is nothing to complete.
func completeExperiments(env *cli.Env, s []fsm.Status) cobra.CompletionFunc {
	return func(cmd *cobra.Command, given []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		q := api.QueueQuery{Status: s, Limit: queue.DefaultLimit}
		byName := cli.IsName(typed)
		if byName {
			q.Text = cli.NameSearch(typed)
		}
		page := cli.ForCompletion(env, cmd, func(c *client.Client, ctx context.Context) (api.Queue, error) { return c.Queue(ctx, q) })
		var found []cobra.Completion
		taken := slices.Clone(given)
		for _, e := range page.Experiments {
			word := term.ID(e.ID)
			about := display.Label(e)
			if byName {
				word, about = term.Plain(e.Name), "#"+word
			}
			if !slices.Contains(taken, word) && (!byName || strings.HasPrefix(word, typed)) {
				taken = append(taken, word)
				found = append(found, cobra.CompletionWithDesc(word, term.Plain(about+", "+display.Status(e))))
			}
		}
		return found, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveKeepOrder
	}
}

func completeMachines(env *cli.Env) cobra.CompletionFunc {
	return func(cmd *cobra.Command, given []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if len(given) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		var found []cobra.Completion
		for _, d := range cli.ForCompletion(env, cmd, (*client.Client).Devices) {
			found = append(found, term.Plain(d.Name))
		}
		return found, cobra.ShellCompDirectiveNoFileComp
	}
}
