package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// selection names the experiments that a command changes: by number, ID… and ranges such as 3-9, or by --project and --status.
type selection struct {
	project string
	status  []string
}

func (s *selection) flags(c *cobra.Command) *cobra.Command {
	c.Flags().StringVar(&s.project, "project", "", "all of this project")
	c.Flags().StringSliceVar(&s.status, "status", nil, "all with this status")
	return c
}

// actionCommands do one thing to many experiments.
func (p *program) actionCommands() []*cobra.Command {
	var list []*cobra.Command
	for _, a := range []struct{ verb, short, done, next string }{
		{"cancel", "End experiments, waiting or running", "cancelled:", "send them back: cvlab retry %s"},
		{"retry", "Send failed or cancelled experiments back to the queue", "back in the queue:", "watch them with: cvlab queue"},
		{"hold", "Keep waiting experiments from starting", "held:", "let them run again: cvlab release %s"},
		{"release", "Let held experiments wait for their turn again", "released:", "watch them with: cvlab queue"},
	} {
		var s selection
		list = append(list, s.flags(&cobra.Command{
			Use:   a.verb + " ID… | " + a.verb + " --project P --status S",
			Short: a.short,
			RunE: func(cmd *cobra.Command, args []string) error {
				return p.bulk(cmd, api.BulkRequest{Action: a.verb}, args, s, a.done, a.next)
			},
		}))
	}
	return append(list, p.priorityCommand(), p.tagCommand())
}

func (p *program) tagCommand() *cobra.Command {
	var s selection
	var add, remove []string
	c := s.flags(&cobra.Command{
		Use:   "tag ID… --add TAG --remove TAG",
		Short: "Give experiments tags, or take some away",
		Long: `tag changes single tags. Those that others add or remove at the same time stay as they are.

  cvlab tag 17 20-25 --add baseline,paper --remove todo
  cvlab queue --text tag:baseline`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(add)+len(remove) == 0 {
				return wants(cmd, "--add or --remove with tags")
			}
			r := api.BulkRequest{Action: "patch", Patch: &api.Patch{}}
			if len(add) > 0 {
				r.Patch.AddTags = &add
			}
			if len(remove) > 0 {
				r.Patch.RemoveTags = &remove
			}
			return p.bulk(cmd, r, args, s, "tagged:", "see them with: cvlab show %s")
		},
	})
	c.Flags().StringSliceVar(&add, "add", nil, "tags to give, separated by commas")
	c.Flags().StringSliceVar(&remove, "remove", nil, "tags to take away")
	return c
}

func (p *program) bulk(cmd *cobra.Command, r api.BulkRequest, numbers []string, s selection, done, next string) error {
	var err error
	if r.IDs, err = ids(numbers); err != nil {
		return err
	}
	selected, err := statuses(s.status)
	if err != nil {
		return err
	}
	some := s.project != "" || len(selected) > 0
	switch {
	case some && len(r.IDs) > 0:
		return usage("name experiments by number, or by --project and --status, not both")
	case some:
		r.Select = &api.BulkSelect{Project: s.project, Status: selected}
	case len(r.IDs) == 0:
		return wants(cmd, "the numbers of experiments, such as 3 5-9")
	}
	missing := false
	err = asking(p, func(ctx context.Context, c *client.Client, _ []string) (api.Changed, error) {
		changed, err := c.Bulk(ctx, r)
		missing = slices.ContainsFunc(changed.Unchanged, func(x api.Unchanged) bool { return x.Status == nil })
		return changed, err
	}, func(changed api.Changed) error {
		p.warn(changed.Warnings)
		if changed.Message != "" {
			fmt.Fprintf(p.stderr, "%s\n", plain(changed.Message))
		}
		fmt.Fprintf(p.stdout, "%s %s\n", done, ranges(changed.Experiments))
		if len(changed.Experiments) > 0 {
			p.next("%s", strings.Replace(next, "%s", strings.ReplaceAll(ranges(changed.Experiments), ", ", " "), 1))
		}
		return nil
	})(cmd, nil)
	if err == nil && missing {
		err = &exitError{code: exitPartly}
	}
	return err
}

// ranges writes numbers as people do: 3-5, 8.
func ranges(list []uint64) string {
	if len(list) == 0 {
		return "nothing"
	}
	var words []string
	for i := 0; i < len(list); {
		j := i
		for j+1 < len(list) && list[j+1] == list[j]+1 {
			j++
		}
		w := word(list[i])
		if j > i {
			w += "-" + word(list[j])
		}
		words = append(words, w)
		i = j + 1
	}
	return strings.Join(words, ", ")
}

func (p *program) priorityCommand() *cobra.Command {
	var s selection
	return s.flags(&cobra.Command{
		Use:   "priority ID… LEVEL | priority --project P --status S LEVEL",
		Short: "Change the priority of experiments to low, normal, high or urgent",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 || len(args) == 1 && s.project == "" && len(s.status) == 0 {
				return wants(cmd, "numbers of experiments, then low, normal, high or urgent")
			}
			level := args[len(args)-1]
			if _, err := fsm.ParsePriority(level); err != nil {
				return usage("%w", err)
			}
			r := api.BulkRequest{Action: "patch", Patch: &api.Patch{Priority: &level}}
			return p.bulk(cmd, r, args[:len(args)-1], s, "now "+level+":", "watch them with: cvlab queue")
		},
	})
}

// maxRange is how many experiments one range may name; larger selections are made by --project and --status.
const maxRange = 10_000

// ids reads experiment numbers and ranges such as 3 5-9 or 3,5-9.
func ids(args []string) ([]uint64, error) {
	var list []uint64
	for _, arg := range args {
		for word := range strings.SplitSeq(arg, ",") {
			from, to, isRange := strings.Cut(word, "-")
			a, err := number(from)
			if err != nil {
				return nil, err
			}
			b := a
			if isRange {
				if b, err = number(to); err != nil {
					return nil, err
				}
			}
			if b < a || b-a >= maxRange {
				return nil, usage("%q: want a range of at most %d experiments, such as 3-9", word, maxRange)
			}
			for i := range b - a + 1 {
				list = append(list, a+i)
			}
		}
	}
	return list, nil
}

func number(word string) (uint64, error) {
	id, err := strconv.ParseUint(strings.TrimPrefix(word, "#"), 10, 64)
	if err != nil || id == 0 {
		return 0, usage("%q is not the number of an experiment; cvlab queue lists them", word)
	}
	return id, nil
}

// statuses reads status words, comma-separated.
func statuses(list []string) ([]fsm.Status, error) {
	var found []fsm.Status
	for _, arg := range list {
		for word := range strings.SplitSeq(arg, ",") {
			if !slices.Contains(fsm.Statuses(), fsm.Status(word)) {
				return nil, usage("status %q is not one of pending, running, completed, failed, cancelled, held", word)
			}
			found = append(found, fsm.Status(word))
		}
	}
	return found, nil
}
