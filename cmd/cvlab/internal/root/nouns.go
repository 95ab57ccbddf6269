package root

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/help"
)

// overview lists what "cvlab --help" shows. Every other top-level command is listed under a noun.
var overview = []struct{ title, commands string }{
	{"Get started", "dev install login doctor"},
	{"Submit and follow runs", "run shell queue mine why logs top cancel"},
	{"See results", "show sweep table get open"},
	{"More commands", "runs dataset project report gpu machine cluster storage user token limit secret notify admin"},
	{help.Inline, "certificate completion example mcp openapi ssh-config version view"},
}

// noun is a command that only groups top-level commands. They keep their top-level names, which
// scripts rely on.
type noun struct {
	name, short, long string
	aliases           []string
	groups            []verbs
}

// verbs is a titled part of a noun's help.
type verbs struct {
	title string
	// commands holds top-level commands, separated by commas, as [NEW=]PATH. NEW renames one. The
	// manual uses the form with the noun, unless the entry ends with an asterisk.
	commands string
}

var nouns = []noun{
	{
		name: "runs", aliases: []string{"experiment", "exp", "experiments"}, short: "Retry, hold, move, rename, diff, tag and delete runs",
		long: `Work with runs. The word "runs" is optional: "cvlab retry 17" is "cvlab runs retry 17".

Wherever a command takes an ID, it also takes a name that exactly one run has. A number is always an ID: for a run named 2024, write name:2024.`,
		groups: []verbs{
			{"Start", "run*, rerun*, shell*"},
			{"Follow", "list=queue*, show*, why*, logs*, wait*, exec*, forward*, stack*"},
			{"Change", "cancel*, retry*, hold*, release*, priority*, move*, time-limit*, resumable*, rename*, tag*, delete*"},
			{"Read results", "metrics*, files*, get*, media*, ckpt*, diff*, sweep*, search*, table*"},
		},
	},
	{
		name: "project", short: "Choose a project; rank, export, import and restrict its runs",
		groups: []verbs{{"Commands", "projects use, list=projects, show=projects, set=projects, readers, export, import, projects reindex"}},
	},
	{
		name: "machine", aliases: []string{"node"}, short: "List, start, join, drain and remove machines",
		groups: []verbs{
			{"Any machine", "list=devices, storage*, drain, resume, remove, kill-orphan"},
			{"This machine", "install*, uninstall*, up*, join*, leave, reset-identity"},
		},
	},
	{
		name: "gpu", short: "See who uses the GPUs and when, and reserve them",
		groups: []verbs{{"Commands", "list=devices*, timeline, usage, fair-share=share, reserve, unreserve"}},
	},
	{
		name: "admin", short: "Upgrade, back up and recover the cluster; tune scheduling",
		// Instructions for an upgrade must also work with the older binary.
		groups: []verbs{{"Commands", "scheduling, upgrade*, backup, restore, recover"}},
	},
}

// addNouns adds the nouns to root. A cobra command has one parent, so each noun gets its own
// instances of the top-level commands, with the same code, flags and completion. build returns a
// new instance of the named command, along with others that may be used later.
func addNouns(root *cobra.Command, build func(name string) []*cobra.Command) {
	spare := &cobra.Command{}
	take := func(path string) *cobra.Command {
		if name, _, _ := strings.Cut(path, " "); find(spare, name) == nil {
			spare.AddCommand(build(name)...)
		}
		c := find(spare, path)
		c.Parent().RemoveCommand(c)
		return c
	}
	for _, n := range nouns {
		parent := &cobra.Command{
			Use: n.name + " COMMAND", Aliases: n.aliases, Short: n.short, Long: n.long, Args: cli.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		}
		root.AddCommand(parent)
		for _, g := range n.groups {
			var group []*cobra.Command
			for entry := range strings.SplitSeq(g.commands, ", ") {
				entry, keepsName := strings.CutSuffix(entry, "*")
				name, path, renamed := strings.Cut(entry, "=")
				path = cmp.Or(path, name)
				c := take(path)
				if renamed {
					rename(c, name)
				}
				parent.AddCommand(c)
				group = append(group, c)
				if path == "projects" {
					narrowProjects(c)
				}
				if keepsName {
					help.Prefer(find(root, path), c)
				} else {
					help.Prefer(c, find(root, path))
				}
			}
			help.Group(parent, g.title, group...)
		}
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

func rename(c *cobra.Command, name string) {
	old := c.Name()
	c.Use = name + strings.ReplaceAll(strings.TrimPrefix(c.Use, old), " | "+old+" ", " | "+name+" ")
	c.Aliases = nil
	if name == "list" {
		c.Aliases = []string{"ls"}
	}
}

// narrowProjects restricts "projects", which lists, shows or configures depending on its arguments,
// to the action that its new name stands for.
func narrowProjects(c *cobra.Command) {
	c.RemoveCommand(c.Commands()...)
	switch c.Name() {
	case "list":
		c.Use = "list"
		c.Short = "List projects"
		c.Args = cli.NoArgs
	case "show":
		c.Use = "show [NAME]"
		c.Short = "Show a project, best runs first"
	default:
		c.Use = "set [NAME] [flags]"
		c.Short = "Set a project's ranking metric, reading rules, file retention or your defaults"
		c.Args = cobra.MatchAll(c.Args, func(cmd *cobra.Command, _ []string) error {
			if !slices.ContainsFunc([]string{"metric", "read", "unread", "keep", "python", "on-resume"}, cmd.Flags().Changed) {
				return cli.UsageError(cmd, "Missing --metric, --read, --unread or --keep, or a default: --python or --on-resume")
			}
			return nil
		})
		return
	}
	c.Example = ""
	c.ResetFlags()
}
