package datasets

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api/client"
)

// CompleteNames returns a function that completes the names of datasets.
func CompleteNames(env *cli.Env) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		var names []cobra.Completion
		for _, d := range cli.ForCompletion(env, cmd, (*client.Client).Datasets).Datasets {
			names = append(names, cobra.CompletionWithDesc(term.Plain(d.Ref), term.Plain(d.Node+":"+d.Path)))
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

// completeNameThen completes the first argument with datasets, and the others with rest.
func completeNameThen(env *cli.Env, rest cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return CompleteNames(env)(cmd, args, prefix)
		}
		return rest(cmd, args, prefix)
	}
}

// completeDirectory completes the second argument with directories.
func completeDirectory(_ *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
	if len(args) == 1 {
		return nil, cobra.ShellCompDirectiveFilterDirs
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}

func completeMachines(env *cli.Env, cmd *cobra.Command, except []string) ([]cobra.Completion, cobra.ShellCompDirective) {
	var names []cobra.Completion
	for _, m := range cli.ForCompletion(env, cmd, (*client.Client).Datasets).Machines {
		if !slices.Contains(except, m.Node) {
			names = append(names, term.Plain(m.Node))
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

// nodeFlag defines --machine for one machine.
func nodeFlag(env *cli.Env, cmd *cobra.Command, node *string, usage string) {
	cmd.Flags().StringVar(node, "machine", "", usage)
	completeNodeFlag(env, cmd)
}

// nodesFlag defines a repeatable --machine.
func nodesFlag(env *cli.Env, cmd *cobra.Command, nodes *[]string, usage string) {
	cmd.Flags().StringArrayVar(nodes, "machine", nil, usage)
	completeNodeFlag(env, cmd)
}

func completeNodeFlag(env *cli.Env, cmd *cobra.Command) {
	// Registration fails only if the flag is missing or already has a completion.
	_ = cmd.RegisterFlagCompletionFunc("machine", func(cmd *cobra.Command, _ []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		return completeMachines(env, cmd, nil)
	})
}
