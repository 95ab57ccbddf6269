package main

import (
	"errors"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/deveronica/cvlab/ui/api/client"
)

// program is one run of cvlab: where it reads and writes, and the flags every command takes.
type program struct {
	stdin          io.Reader
	stdout, stderr io.Writer

	json   bool
	server string
	data   string

	old *staleness
	// signedIn is the client that has used a login, nil for none.
	signedIn  *client.Client
	usedLogin savedLogin
}

func (p *program) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "cvlab",
		Short: "One experiment queue on all GPU machines of a lab, without a central server",
		Long: `cvlab runs experiments on the best idle GPU of any machine of your lab.

  cvlab up                       run this machine's node; it prints how others join
  cvlab join HOST                run this machine's node as a member of HOST's cluster
  cvlab run config.yaml          submit a cvlab-kit config, or:  cvlab run -- python train.py
  cvlab queue                    what runs and what waits, and why
  cvlab dev                      a whole cluster on this computer, to try it out`,
		Args:          cobra.ArbitraryArgs,
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return noCommand(cmd, args[0])
			}
			return p.queue(cmd, queueFlags{limit: queueLimit})
		},
	}
	root.SetIn(p.stdin)
	root.SetOut(p.stdout)
	root.SetErr(p.stderr)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return usage("%w; see %s --help", err, cmd.CommandPath())
	})
	f := root.PersistentFlags()
	f.BoolVar(&p.json, "json", false, "print JSON instead of tables")
	for _, s := range (&settings{}).table() {
		switch s.flag {
		case "server":
			f.StringVar(&p.server, s.flag, "", s.help())
		case "data":
			f.StringVar(&p.data, s.flag, "", s.help())
		}
	}
	root.AddGroup(
		&cobra.Group{ID: "node", Title: "This machine's node:"},
		&cobra.Group{ID: "queue", Title: "Experiments:"},
		&cobra.Group{ID: "cluster", Title: "The cluster:"},
	)
	add := func(group string, commands ...*cobra.Command) {
		for _, c := range commands {
			c.GroupID = group
			root.AddCommand(c)
		}
	}
	add("node", p.nodeCommands()...)
	add("node", exampleCommand())
	add("queue", p.runCommand(), p.mineCommand(), p.queueCommand(), p.waitCommand(), p.showCommand(), p.whyCommand(), p.logsCommand(), p.metricsCommand(), p.ckptCommand(),
		p.moveCommand(), p.projectsCommand(), p.readersCommand(), p.usageCommand(), p.importCommand(), p.filesCommand(), p.getCommand(), p.diffCommand(), p.rerunCommand())
	add("queue", p.sweepCommand(), p.searchCommand(), p.mediaCommand(), p.reportCommand(), p.savedViewCommand())
	add("queue", p.shellCommand(), p.forwardCommand())
	add("queue", p.actionCommands()...)
	add("queue", p.deleteCommand())
	add("cluster", p.devicesCommand(), p.topCommand(), p.timelineCommand(), p.reserveCommand(), p.unreserveCommand(), p.clusterCommand(), p.upgradeCommand(), p.doctorCommand(), p.drainCommand(), p.resumeCommand(), p.removeCommand(), p.killOrphanCommand(), p.tokenCommand(), p.userCommand(), p.limitCommand(), p.shareCommand(), p.schedulingCommand(), p.secretCommand(), p.notifyCommand(), p.mcpCommand(), p.loginCommand(), p.certificateCommand(), p.openCommand(), p.backupCommand())
	root.AddCommand(p.versionCommand(), p.openapiCommand())
	for _, c := range root.Commands() {
		c.SuggestFor = elsewhere()[c.Name()]
	}
	root.AddCommand(p.packagingCommands()...)
	p.completing(root)
	root.SetHelpCommand(p.helpCommand(root))
	root.InitDefaultCompletionCmd()
	if c, _, err := root.Find([]string{"completion"}); err == nil {
		c.Short = "Print what makes a shell complete commands, flags and experiments"
		c.Args = cobra.ArbitraryArgs
		c.RunE = func(*cobra.Command, []string) error { return usage("completion wants bash, zsh, fish or powershell") }
	}
	return root
}

// elsewhere has the words by which other queues call a command.
func elsewhere() map[string][]string {
	return map[string][]string{
		"run":     {"submit", "sbatch", "srun", "add"},
		"shell":   {"ssh", "salloc", "attach", "exec"},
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
		return usage("there is no command %q; did you mean %s?", word, strings.Join(near, " or "))
	}
	return usage("there is no command %q; see %s --help", word, cmd.CommandPath())
}

// exampleCommand only holds the help: run hands "example" to the trainer before flags are read.
func exampleCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "example [--config FILE --fast | train [flags] | config | python | client]",
		Short: "Train the built-in example, a small real model on real data",
		Long: `example is the trainer that "cvlab dev" and the documentation use. It trains a small network on handwritten digits and
writes logs, metrics and checkpoints the way cvlab-kit does.

  cvlab example config                     print a config that sweeps the example
  cvlab example train --epochs 5           train once, here and now
  cvlab example python > cvlab_run.py      a small Python file that gives your own scripts checkpoints and curves
  cvlab example client > cvlab_client.py   a Python file for notebooks: submit, wait, read curves and files
  cvlab up --kit-command "cvlab example"   let a node run configs by the example instead of cvlab-kit`,
		DisableFlagParsing: true,
	}
}

// terminal says whether a stream is a terminal that wants colour.
func terminal(w any) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// exactly is cobra's ExactArgs with our exit code and a sentence about what is missing.
func exactly(n int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != n {
			return wants(cmd, what)
		}
		return nil
	}
}

func atMostOne(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > 1 {
			return wants(cmd, what)
		}
		return nil
	}
}

func atLeastOne(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return wants(cmd, what)
		}
		return nil
	}
}

// wants says what a command must be given.
func wants(cmd *cobra.Command, what string) error {
	return usage("%s wants %s", strings.TrimPrefix(cmd.CommandPath(), "cvlab "), what)
}

var errNoTerminal = errors.New("no terminal to ask on")
