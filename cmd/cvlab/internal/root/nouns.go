package root

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/access"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/capacity"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/machines"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/results"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/help"
)

// overview lists the top-level commands as "cvlab --help" shows them.
var overview = []struct {
	title, commands string
	namesOnly       bool
}{
	{"Get started", "dev install login doctor", false},
	{"Submit and follow runs", "run shell queue mine why logs top cancel", false},
	{"See results", "show sweep table get open", false},
	{"More commands", "dataset project report gpu machine cluster storage user token limit secret notify admin", false},
	{"Change runs", "rerun retry hold release priority move time-limit resumable rename tag delete", true},
	{"Inspect runs", "wait exec forward stack metrics files diff search", true},
	{"Other", "up join upgrade uninstall certificate ckpt completion example mcp openapi ssh-config version view", true},
}

// nouns returns the commands that group subcommands of several packages.
func nouns(env *cli.Env) []*cobra.Command {
	project := noun("project", "Choose a project; rank, export, import and restrict its runs")
	help.Group(project, "Commands", append(results.ProjectCommands(env), access.ReadersCommand(env))...)

	machine := noun("machine", "List, drain and remove machines")
	machine.Long = `List, drain and remove machines. To add one, run "cvlab token create --join".`
	help.Group(machine, "Any machine", machines.MachineCommands(env)...)
	help.Group(machine, "This machine", membershipCommands(env)...)

	gpu := noun("gpu", "See who uses the GPUs and when, and reserve them")
	gpu.Long = `See who uses the GPUs and when, and reserve them. To list them, run "cvlab machine list".`
	help.Group(gpu, "Commands", capacity.GPUCommands(env)...)

	admin := noun("admin", "Back up and recover the cluster; tune scheduling")
	help.Group(admin, "Commands", append([]*cobra.Command{capacity.SchedulingCommand(env), machines.BackupCommand(env)}, recoveryCommands(env)...)...)
	return []*cobra.Command{project, machine, gpu, admin}
}

func noun(name, short string) *cobra.Command {
	return &cobra.Command{
		Use: name + " COMMAND", Short: short, Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
}

// find returns the command with exactly this path below parent, or nil.
func find(parent *cobra.Command, path string) *cobra.Command {
	for name := range strings.FieldsSeq(path) {
		i := slices.IndexFunc(parent.Commands(), func(c *cobra.Command) bool { return c.Name() == name })
		if i < 0 {
			return nil
		}
		parent = parent.Commands()[i]
	}
	return parent
}
