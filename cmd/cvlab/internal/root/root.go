// Package root assembles the command tree, with its help and shell completion.
package root

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/access"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/capacity"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/datasets"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/integration"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/machines"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/queue"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/results"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/submit"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
)

// New returns the root command. It binds the global flags to env.
func New(env *cli.Env) *cobra.Command {
	root := &cobra.Command{
		Use:   "cvlab",
		Short: "One experiment queue for all of a lab's GPU machines, without a central server",
		Long: `cvlab runs experiments on the best idle GPU of any machine in your lab.

  cvlab up                Start a node; it prints the command for other machines to join
  cvlab join HOST         Start a node and join HOST's cluster
  cvlab run config.yaml   Submit a cvlab-kit config, or a command: cvlab run -- python train.py
  cvlab queue             List running and queued experiments
  cvlab dev               Try cvlab with a local demo cluster`,
		Args:              cobra.ArbitraryArgs,
		SilenceUsage:      true,
		SilenceErrors:     true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error { return cli.ResolveFlags(cmd) },
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return noCommand(cmd, args[0])
			}
			return queue.Default(env, cmd)
		},
	}
	root.SetIn(env.Stdin)
	root.SetOut(env.Stdout)
	root.SetErr(env.Stderr)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return exitcode.Usagef("%w. See %s --help", err, cmd.CommandPath())
	})
	f := root.PersistentFlags()
	f.BoolVar(&env.JSON, "json", false, "print JSON instead of tables")
	for _, s := range (&config.Settings{}).Table() {
		switch s.Flag {
		case "server":
			f.StringVar(&env.Server, s.Flag, "", s.Help())
		case "data":
			f.StringVar(&env.Data, s.Flag, "", s.Help())
		}
	}
	add := func(id, title string, commands []*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: id, Title: title})
		for _, c := range commands {
			c.GroupID = id
			root.AddCommand(c)
		}
	}
	add("submit", "Run experiments:", append(submit.Commands(env), datasets.Command(env), exampleCommand()))
	add("queue", "Manage the queue:", queue.Commands(env))
	ckpt := results.CkptCommand(env)
	ckpt.AddCommand(ckptDoneCommand())
	add("results", "Inspect results:", append(results.Commands(env), ckpt))
	add("capacity", "Share GPUs:", capacity.Commands(env))
	add("access", "Manage access:", access.Commands(env))
	add("cluster", "Manage the cluster:", machines.Commands(env))
	add("node", "Run a node on this machine:", nodeCommands(env))
	add("integration", "Connect other tools:", integration.Commands(env))
	root.AddCommand(versionCommand(env.IO))
	for _, c := range root.Commands() {
		c.SuggestFor = elsewhere()[c.Name()]
	}
	root.AddCommand(packagingCommands()...)
	completing(env, root)
	root.SetHelpCommand(helpCommand(env.IO, root))
	root.InitDefaultCompletionCmd()
	if c, _, err := root.Find([]string{"completion"}); err == nil {
		c.Short = "Generate a shell completion script"
		c.Args = cobra.ArbitraryArgs
		c.RunE = func(*cobra.Command, []string) error {
			return exitcode.Usagef("Expected a shell: bash, zsh, fish or powershell. Usage: cvlab completion SHELL")
		}
	}
	return root
}

// elsewhere has the words by which other queues call a command.
func elsewhere() map[string][]string {
	return map[string][]string{
		"run":     {"submit", "sbatch", "srun", "add"},
		"shell":   {"ssh", "salloc", "attach"},
		"forward": {"tunnel", "port-forward"},
		"queue":   {"ps", "squeue", "sacct", "jobs"},
		"cancel":  {"stop", "kill", "scancel"},
		"delete":  {"rm", "prune", "clean"},
		"devices": {"nodes", "sinfo", "gpus"},
		"usage":   {"sreport", "hours"},
	}
}

// noCommand says that a word is no command, and which one was probably meant.
func noCommand(cmd *cobra.Command, word string) error {
	cmd.SuggestionsMinimumDistance = 2
	if near := cmd.SuggestionsFor(word); len(near) > 0 {
		return exitcode.Usagef("Unknown command %q. Did you mean %s?", word, strings.Join(near, " or "))
	}
	return exitcode.Usagef("Unknown command %q. See %s --help", word, cmd.CommandPath())
}

// exampleCommand only holds the help: run hands "example" to the trainer before flags are read.
func exampleCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "example [--config FILE --fast | train [flags] | config | python | client]",
		Short: "Train the built-in example model, or print its helper files",
		Long: `The built-in example trains a small network on handwritten digits, and writes logs, metrics and
checkpoints like cvlab-kit. "cvlab dev" and the manual use it.

  cvlab example config                     # print a sweep config for the example
  cvlab example train --epochs 5           # train once, locally
  cvlab example python > cvlab_run.py      # checkpoint and metrics helpers for your scripts
  cvlab example client > cvlab_client.py   # a Python client to submit, wait and read results
  cvlab up --kit-command "cvlab example"   # run configs with the example instead of cvlab-kit`,
		DisableFlagParsing: true,
	}
}
