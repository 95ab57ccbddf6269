package main

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func (p *program) projectsCommand() *cobra.Command {
	var metric, goal, keep string
	c := &cobra.Command{
		Use:   "projects [NAME]",
		Short: "List the projects with counts and best values, or tell of one",
		Example: `  cvlab projects digits                                  one project, from its best experiment down
  cvlab projects digits --metric val_loss --goal min     say what is best in it, for everybody
  cvlab projects digits --keep 90d                       delete files 90 days after the end of a run, but those of the best one
  cvlab projects --keep 1y                               the same for all projects without a keep time of their own`,
		Args: atMostOne("at most the name of one project"),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case goal != "min" && goal != "max":
				return usage("--goal is min or max")
			case len(args) == 1:
				return p.project(cmd, args[0], patchOf(metric, goal, keep))
			case metric != "":
				return wants(cmd, "the name of the project whose best --metric tells")
			}
			if keep != "" {
				return asking(p, func(ctx context.Context, c *client.Client, _ []string) (api.KeepAnswer, error) {
					return c.PatchKeep(ctx, api.KeepPatch{Keep: keep})
				}, func(now api.KeepAnswer) error {
					_, err := fmt.Fprintf(p.stdout, "files are kept after the end of a run: %s\n", plain(now.Keep))
					return err
				})(cmd, args)
			}
			return asking(p, func(ctx context.Context, c *client.Client, _ []string) (api.ProjectsAnswer, error) {
				return c.Projects(ctx)
			}, p.printProjects)(cmd, args)
		},
	}
	c.Flags().StringVar(&metric, "metric", "", "compare the project's experiments by this metric from now on")
	c.Flags().StringVar(&goal, "goal", "max", "whether the most or the least of it is best: max or min")
	c.Flags().StringVar(&keep, "keep", "", "keep files so long after the end of a run: 90d, forever, or default")
	c.AddCommand(&cobra.Command{
		Use:   "reindex",
		Short: "Read the files of all runs on all nodes again, and say what was found",
		Args:  exactly(0, "no argument"),
		RunE: asking(p, func(ctx context.Context, c *client.Client, _ []string) (api.ReindexAnswer, error) {
			return c.Reindex(ctx)
		}, p.printReindexed),
	})
	return c
}

func (p *program) printProjects(found api.ProjectsAnswer) error {
	list := found.Projects
	t := newTable(p.stdout, "PROJECT", "EXPERIMENTS", "RUNNING", "PENDING", "COMPLETED", "FAILED", "BEST", "DISK", "USERS", "NEWEST")
	for _, x := range list {
		t.row(x.Name, fmt.Sprint(x.Experiments), fmt.Sprint(x.Counts[fsm.Running]), fmt.Sprint(x.Counts[fsm.Pending]),
			fmt.Sprint(x.Counts[fsm.Completed]), fmt.Sprint(x.Counts[fsm.Failed]), best(x), size(x.DiskBytes), strings.Join(x.Users, ", "), ago(x.LastAt, time.Now()))
	}
	if err := t.flush(); err != nil || len(list) == 0 {
		return err
	}
	p.next("one project's: cvlab projects %s; its experiments: cvlab queue --all --project %s", plain(list[0].Name), plain(list[0].Name))
	return nil
}

// best is a project's best value with its metric and whose it is.
func best(x api.Project) string {
	top := cmp.Or(x.Top, x.Best)
	if top == nil {
		return "-"
	}
	return fmt.Sprintf("%s %s (%d)", rankingOf(x).Metric, strconv.FormatFloat(top.Value, 'g', 5, 64), top.Experiment)
}

// rankingOf is empty for a project without one. An older node tells only what people chose.
func rankingOf(x api.Project) api.Ranking {
	return *cmp.Or(x.Ranking, &api.Ranking{Metric: x.Metric, Goal: x.Goal})
}

// project tells of one project, and lists its experiments from the best one down where it is known what is good.
func (p *program) project(cmd *cobra.Command, name string, patch api.ProjectPatch) error {
	c, err := p.connect()
	if err != nil {
		return err
	}
	var x api.Project
	if patch == (api.ProjectPatch{}) {
		x, err = c.Project(cmd.Context(), name)
	} else {
		x, err = c.PatchProject(cmd.Context(), name, patch)
	}
	if err != nil {
		return err
	}
	if p.json {
		return p.printJSON(x)
	}
	fmt.Fprintf(p.stdout, "%s: %d experiments of %s\n", plain(x.Name), x.Experiments, plain(strings.Join(x.Users, ", ")))
	p.printCounts(x.Counts)
	for _, line := range []struct{ name, text string }{
		{"best", best(x)}, {"metrics", strings.Join(x.Metrics, ", ")}, {"tags", strings.Join(x.Tags, ", ")}, {"notes", x.Notes},
		{"files", filesOfProject(x)}, {"readers", readersText(x.Private, x.Readers)},
	} {
		if line.text != "" && line.text != "-" {
			fmt.Fprintf(p.stdout, "%-8s %s\n", line.name, plain(line.text))
		}
	}
	q := api.QueueQuery{Project: name, Limit: 10}
	by := rankingOf(x)
	if by.Metric != "" {
		q.Sort = map[string]string{"min": "min.", "max": "-max."}[by.Goal] + by.Metric
	}
	page, err := c.Queue(cmd.Context(), q)
	if err != nil {
		return err
	}
	fmt.Fprintln(p.stdout)
	t := newTable(p.stdout, "ID", "NAME", "STATUS", cmp.Or(strings.ToUpper(by.Metric), "BEST"), "PARAMS")
	for _, e := range page.Experiments {
		value := "-"
		if v, known := e.Metrics[by.Metric]; known {
			value = strconv.FormatFloat(float64(map[bool]api.Number{true: v.Min, false: v.Max}[by.Goal == "min"]), 'g', 5, 64)
		}
		t.row(fmt.Sprint(e.ID), e.Name, string(e.Status), value, params(e.Params))
	}
	if err := t.flush(); err != nil {
		return err
	}
	if by.Guessed {
		p.next("%s is a guess; say which is best: cvlab projects %s --metric %s --goal %s", plain(by.Metric), plain(name), plain(by.Metric), by.Goal)
		return nil
	}
	if x.Metric == "" && len(x.Metrics) > 0 {
		p.next("say which is best: cvlab projects %s --metric %s --goal max", plain(name), plain(x.Metrics[0]))
		return nil
	}
	p.next("all of them: cvlab queue --all --project %s", plain(name))
	return nil
}

func patchOf(metric, goal, keep string) (patch api.ProjectPatch) {
	if metric != "" {
		patch.Metric, patch.Goal = &metric, &goal
	}
	if keep != "" {
		patch.Keep = &keep
	}
	return patch
}

// filesOfProject says how much a project's files take, how long they are kept, and what goes next.
func filesOfProject(x api.Project) string {
	text := size(x.DiskBytes)
	if keep := cmp.Or(x.Keep, x.KeepDefault); keep != string(fsm.KeepForever) {
		text += ", kept for " + keep + " after the end of a run"
	}
	if next := x.Expiring; next != nil {
		text += fmt.Sprintf("; from %s on %s of %s go", next.At.Local().Format(time.DateOnly), size(next.Bytes), counted(next.Runs, "run"))
	}
	return text
}

func (p *program) printReindexed(found api.ReindexAnswer) error {
	t := newTable(p.stdout, "NODE", "RUNS", "SERIES", "CHANGED", "FILES GONE", "UNKNOWN RUNS", "TROUBLE")
	for _, n := range found.Nodes {
		if n.Away {
			n.Error = cmp.Or(n.Error, "is away; its runs were read from copies")
		}
		t.row(n.Name, fmt.Sprint(n.Runs), fmt.Sprint(n.Series), fmt.Sprint(n.Changed), fmt.Sprint(n.Missing), fmt.Sprint(n.Strangers), cmp.Or(n.Error, "-"))
	}
	return t.flush()
}

// moveCommand changes the order of what waits.
func (p *program) moveCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "move ID… up|down|top|bottom|before=ID",
		Short: "Let waiting experiments start earlier or later than others of their priority",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) < 2 {
				return wants(cmd, "the numbers of experiments and a place, such as 3 5-9 top, or 3 before=2")
			}
			numbers, err := ids(args[:len(args)-1])
			if err != nil {
				return err
			}
			m := api.MoveRequest{To: args[len(args)-1]}
			if other, is := strings.CutPrefix(m.To, "before="); is {
				m.To = ""
				if m.Before, err = strconv.ParseUint(other, 10, 64); err != nil || m.Before == 0 {
					return usage("before= takes the number of an experiment")
				}
			}
			return asking(p, func(ctx context.Context, c *client.Client, _ []string) (api.Moved, error) {
				return c.Move(ctx, api.BulkRequest{Action: "move", IDs: numbers, Move: &m})
			}, p.printMoved)(cmd, nil)
		},
	}
}
