package queue

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/ui/api"
)

func tagCommand(env *cli.Env) *cobra.Command {
	var add, remove []string
	c := &cobra.Command{
		Use:   "tag ID… TAG | tag ID… --add TAG --remove TAG",
		Short: "Add or remove tags",
		Long: `Add or remove individual tags. Concurrent changes to other tags are preserved.

  cvlab tag 17 baseline
  cvlab tag 17 20-25 --add baseline,paper --remove todo
  cvlab queue tag:baseline

` + selectorsHelp,
	}
	s := env.NewChange(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if !cmd.Flags().Changed("add") && !cmd.Flags().Changed("remove") && endsInTags(args, s.Given()) {
			add = strings.Split(args[len(args)-1], ",")
			args = args[:len(args)-1]
		}
		if len(add)+len(remove) == 0 {
			return cli.UsageError(cmd, "Missing --add or --remove, with the tags separated by commas")
		}
		var p api.Patch
		if len(add) > 0 {
			p.AddTags = &add
		}
		if len(remove) > 0 {
			p.RemoveTags = &remove
		}
		return change{request: patch(p), done: "tagged:", next: detailsHint}.apply(env, cmd, s, args)
	}
	c.Flags().StringSliceVar(&add, "add", nil, "comma-separated tags to add")
	c.Flags().StringSliceVar(&remove, "remove", nil, "comma-separated tags to remove")
	return c
}

// endsInTags reports whether the last argument, and no other, can only be a list of tags. In
// "tag 17 a b", a could be a tag or the name of a run.
func endsInTags(args []string, hasSelector bool) bool {
	if !hasSelector && len(args) > 0 {
		args = args[1:] // it selects the runs
	}
	isWord := func(arg string) bool { return cli.IsName(arg) && !cli.IsFilter(arg) }
	return len(args) > 0 && slices.IndexFunc(args, isWord) == len(args)-1
}
