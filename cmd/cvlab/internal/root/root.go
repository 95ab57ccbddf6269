// Package root assembles the command tree, with its help and shell completion.
package root

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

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
	"github.com/deveronica/cvlab/cmd/cvlab/internal/help"
)

// New returns the root command. It binds the global flags to env.
func New(env *cli.Env) *cobra.Command {
	var version bool
	root := &cobra.Command{
		Use:   "cvlab COMMAND [--json] [--server URL] | cvlab --version",
		Short: "One queue for all of a lab's GPU machines, without a central server",
		Long:  "cvlab starts your runs on the best idle GPU of any machine in your lab. Without a command, it lists the queue.",
		Example: `  cvlab dev                      # try cvlab with a local demo cluster
  sudo ./cvlab install           # set up a lab's first machine
  cvlab run -- python train.py   # submit a command
  cvlab run config.yaml          # submit a cvlab-kit config
  cvlab help                     # list the pages of the manual`,
		Args:              cobra.ArbitraryArgs,
		SilenceUsage:      true,
		SilenceErrors:     true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error { return cli.ResolveFlags(cmd) },
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) > 0:
				return cli.UnknownCommand(cmd, args)
			case version:
				return printVersion(env.IO)
			}
			return queue.Default(env, cmd)
		},
	}
	root.SetIn(env.Stdin)
	root.SetOut(env.Stdout)
	root.SetErr(env.Stderr)
	root.SetFlagErrorFunc(cli.FlagError)
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		write := help.Write
		if help.WantsShort(args) {
			write = help.WriteShort
		}
		if err := write(env.Stdout, cmd); err != nil {
			cmd.PrintErrln("cvlab:", err)
		}
	})
	root.Flags().BoolVar(&version, "version", false, "print the version")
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
	data := *f.Lookup("data")
	f.Lookup("data").Hidden = true
	ckpt := results.CkptCommand()
	ckpt.AddCommand(ckptDoneCommand())
	root.AddCommand(slices.Concat(
		submit.Commands(env), queue.Commands(env), results.Commands(env), access.Commands(env), machines.Commands(env),
		integration.Commands(env), nodeCommands(env), nouns(env), packagingCommands(),
	)...)
	root.AddCommand(ckpt, capacity.LimitCommand(env), datasets.Command(env), exampleCommand(), versionCommand(env.IO))
	equip(env, root, data)
	root.SetHelpCommand(helpCommand(env.IO, root))
	root.InitDefaultCompletionCmd()
	completion := find(root, "completion")
	completion.Short = "Generate a shell completion script"
	completion.Args = cobra.ArbitraryArgs
	completion.RunE = func(*cobra.Command, []string) error {
		return exitcode.Usagef("Expected a shell: bash, zsh, fish or powershell. Usage: cvlab completion SHELL")
	}
	for _, g := range overview {
		var group []*cobra.Command
		for name := range strings.FieldsSeq(g.commands) {
			group = append(group, find(root, name))
		}
		help.Group(root, g.title, group...)
		if g.namesOnly {
			help.NamesOnly(root, g.title)
		}
	}
	return root
}

// equip adds suggestions, flag groups and completion to the commands below parent. data is the
// visible form of the global flag --data.
func equip(env *cli.Env, parent *cobra.Command, data pflag.Flag) {
	for _, c := range parent.Commands() {
		path := strings.TrimPrefix(c.CommandPath(), "cvlab ")
		c.SuggestFor = otherTools[path]
		if slices.Contains(localCommands, path) {
			c.Flags().AddFlag(new(data))
		}
		if c.Flags().Lookup("local-data") != nil {
			explainDataFlag(env, c)
		}
		if !c.Hidden { // the stubs for other systems have no flags
			help.Everyday(c, everydayFlags[path])
		}
		help.GroupFlags(c, flagGroups[path])
		completing(env, c, path)
		equip(env, c, data)
	}
}

// otherTools holds the words that other tools use for a command, by its path.
var otherTools = map[string][]string{
	"run":          {"submit", "sbatch", "srun", "add", "launch"},
	"shell":        {"ssh", "salloc", "attach"},
	"forward":      {"tunnel", "port-forward"},
	"queue":        {"ps", "squeue", "sacct", "jobs", "status"},
	"show":         {"describe", "inspect", "info"},
	"rerun":        {"clone"},
	"logs":         {"tail", "output"},
	"get":          {"download", "pull"},
	"open":         {"ui", "web", "browse", "dashboard"},
	"cancel":       {"stop", "kill", "scancel"},
	"retry":        {"restart", "requeue"},
	"delete":       {"rm"},
	"machine list": {"sinfo", "gpus", "machines"},
	"gpu usage":    {"sreport", "hours"},
	"storage":      {"df", "du", "disk"},
	"install":      {"init", "setup"},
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
