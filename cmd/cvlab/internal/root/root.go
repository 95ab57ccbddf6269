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
				return cli.UnknownCommand(cmd, args[0])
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
	sourceOf := map[string]source{}
	for _, s := range sources {
		for _, c := range s.build(env, data) {
			root.AddCommand(c)
			sourceOf[c.Name()] = s
		}
	}
	addNouns(root, func(name string) []*cobra.Command { return sourceOf[name].build(env, data) })
	hideReplaced(root)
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
	}
	return root
}

// A source creates new instances of some top-level commands.
type source func(env *cli.Env) []*cobra.Command

var sources = []source{
	submit.Commands, queue.Commands, results.Commands, capacity.Commands, access.Commands, machines.Commands,
	nodeCommands, integration.Commands,
	func(env *cli.Env) []*cobra.Command {
		ckpt := results.CkptCommand(env)
		ckpt.AddCommand(ckptDoneCommand())
		return append(packagingCommands(), ckpt, datasets.Command(env), exampleCommand(), versionCommand(env.IO))
	},
}

// build returns the commands of s with their suggestions, flag groups and completion. data is the
// visible form of the global flag --data.
func (s source) build(env *cli.Env, data pflag.Flag) []*cobra.Command {
	commands := s(env)
	for _, c := range commands {
		c.SuggestFor = otherTools[c.Name()]
		if slices.Contains(localCommands, c.Name()) {
			c.Flags().AddFlag(new(data))
		} else { // a machine's --environment is another flag
			renameFlags(c)
		}
		if c.Flag("local-data") != nil {
			explainDataFlag(env, c)
		}
		if !c.Hidden { // the stubs for other systems have no flags
			help.Everyday(c, everydayFlags[c.Name()])
		}
		help.GroupFlags(c, flagGroups[c.Name()])
	}
	completing(env, commands)
	return commands
}

// otherTools holds the words that other tools use for a command.
var otherTools = map[string][]string{
	"run":     {"submit", "sbatch", "srun", "add", "launch"},
	"shell":   {"ssh", "salloc", "attach"},
	"forward": {"tunnel", "port-forward"},
	"queue":   {"ps", "squeue", "sacct", "jobs"},
	"show":    {"describe", "inspect", "info"},
	"rerun":   {"clone"},
	"logs":    {"tail", "output"},
	"get":     {"download", "pull"},
	"open":    {"ui", "web", "browse", "dashboard"},
	"cancel":  {"stop", "kill", "scancel"},
	"retry":   {"restart", "requeue"},
	"delete":  {"rm"},
	"devices": {"sinfo", "gpus", "machines"},
	"usage":   {"sreport", "hours"},
	"storage": {"df", "du", "disk"},
	"install": {"init", "setup"},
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
