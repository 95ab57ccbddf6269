package results

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/access"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func projectListCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List projects", Args: cli.NoArgs,
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.ProjectsAnswer, error) {
			return c.Projects(ctx)
		}, printProjects),
	}
}

func projectShowCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "show [NAME]", Short: "Show a project, best runs first", Args: cli.MaxArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			args, err := withDirectoryProject(env.IO, args)
			if err != nil {
				return err
			}
			if err := cli.ExactArgs(1, "project name\nList projects with: cvlab project list")(cmd, args); err != nil {
				return err
			}
			return showProject(env, cmd, args[0], api.ProjectPatch{}, nil)
		},
	}
}

func projectSetCommand(env *cli.Env) *cobra.Command {
	var metric, goal, keep, onResume, environment string
	var read, unread []string
	var dryRun, shareCode bool
	c := &cobra.Command{
		Use:   "set [NAME] [flags]",
		Short: "Set a project's ranking metric, reading rules, file retention or your defaults",
		Example: `  cvlab project set digits --metric val_loss   # set its ranking metric for all users
  cvlab project set digits --read 'mAP@all = {val/mAP}'   # read a metric from printed lines
  cvlab project set digits --share-code        # let others read and rerun your code
  cvlab project set digits --keep 90d          # delete files 90 days after a run, except the best run's
  cvlab project set --keep 1y                  # default for projects without their own retention period`,
		Args: cli.MaxArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !slices.ContainsFunc([]string{"metric", "goal", "read", "unread", "keep", "python", "on-resume", "share-code"}, cmd.Flags().Changed) {
				return cli.UsageError(cmd, "Missing --metric, --read, --unread, --keep or --share-code, or a default: --python or --on-resume")
			}
			args, err := withDirectoryProject(env.IO, args)
			if err != nil {
				return err
			}
			switch {
			case goal != "" && goal != "min" && goal != "max":
				return exitcode.Usagef("Invalid --goal: expected min or max")
			case dryRun && len(read) == 0:
				return cli.UsageError(cmd, "Missing --read for --dry-run")
			case len(read)+len(unread) > 0 && len(args) == 0:
				return cli.UsageError(cmd, "Missing project name for --read or --unread")
			case dryRun:
				return previewRules(env, cmd, args[0], read)
			case len(args) == 1:
				if metric != "" && goal == "" && metricname.GuessGoal(metric) == "" {
					fmt.Fprintf(env.Stderr, "Assuming that higher %s is better. If lower is better, add --goal min.\n", term.Plain(metric))
				}
				patch := patchOf(metric, goal, keep)
				if cmd.Flags().Changed("on-resume") {
					patch.OnResume = &onResume
				}
				if cmd.Flags().Changed("python") {
					patch.Environment = &environment
				}
				if cmd.Flags().Changed("share-code") {
					patch.ShareCode = &shareCode
				}
				if len(read) > 0 {
					patch.AddRules = &read
				}
				return showProject(env, cmd, args[0], patch, unread)
			case cmd.Flags().Changed("python"):
				return cli.UsageError(cmd, "Missing project name for --python")
			case cmd.Flags().Changed("on-resume"):
				return cli.UsageError(cmd, "Missing project name for --on-resume")
			case cmd.Flags().Changed("share-code"):
				return cli.UsageError(cmd, "Missing project name for --share-code")
			case metric != "":
				return cli.UsageError(cmd, "Missing project name for --metric")
			case goal != "":
				return cli.UsageError(cmd, "Missing project name for --goal")
			case keep == "":
				return exitcode.Usagef("Invalid --keep: expected a time such as 90d, forever or default")
			}
			return cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.KeepAnswer, error) {
				return c.PatchKeep(ctx, api.KeepPatch{Keep: keep})
			}, func(ios *term.IO, now api.KeepAnswer) error {
				_, err := fmt.Fprintf(ios.Stdout, "Default file retention after a run finishes: %s\n", term.Plain(now.Keep))
				return err
			})(cmd, args)
		},
	}
	c.Flags().StringVar(&metric, "metric", "", "rank the project's runs by this metric")
	c.Flags().StringVar(&goal, "goal", "", "whether higher or lower values are better: max or min; by default it follows from the metric's name, or else is max")
	c.Flags().StringArrayVar(&read, "read", nil, "add a rule that reads metrics from the output: a piece of a line with {NAME} for each number, {epoch} or {step} for its position, {} to skip a number, ... to skip text and \\n to continue in a later line")
	c.Flags().StringArrayVar(&unread, "unread", nil, "remove the rule with this number or text, or all")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "show what --read would match, and change nothing")
	c.Flags().StringVar(&onResume, "on-resume", "", "your own default of cvlab run --on-resume in this project; auto removes it")
	c.Flags().StringVar(&environment, "python", "", "your own default of cvlab run --python in this project, such as gpu1:~/envs/vision; auto removes it")
	c.Flags().BoolVar(&shareCode, "share-code", false, "let the project's readers read and rerun the code of all your runs in it, except for credential files; --share-code=false ends that")
	c.Flags().StringVar(&keep, "keep", "", "how long to retain files after a run finishes: 90d, forever or default")
	return c
}

func reindexCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "reindex",
		Short: "Rescan the files of all runs on all machines",
		Args:  cli.NoArgs,
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.ReindexAnswer, error) {
			return c.Reindex(ctx)
		}, printReindexed),
	}
}

func printProjects(ios *term.IO, found api.ProjectsAnswer) error {
	list := found.Projects
	t := term.NewTable(ios.Stdout, "PROJECT", "RUNS", "RUNNING", "PENDING", "COMPLETED", "FAILED", "BEST", "DISK", "USERS", "LATEST")
	t.Optional("USERS", "COMPLETED", "DISK", "LATEST", "FAILED", "PENDING").Truncated("USERS")
	for _, x := range list {
		t.Row(x.Name, fmt.Sprint(x.Experiments), fmt.Sprint(x.Counts[fsm.Running]), fmt.Sprint(x.Counts[fsm.Pending]),
			fmt.Sprint(x.Counts[fsm.Completed]), fmt.Sprint(x.Counts[fsm.Failed]), bestText(x), term.Size(x.DiskBytes), strings.Join(x.Users, ", "), term.Ago(x.LastAt, time.Now()))
	}
	if err := t.Flush(); err != nil || len(list) == 0 {
		return err
	}
	for _, x := range list {
		noteFallback(ios, "project "+x.Name, x.Ranking)
	}
	ios.Hint("Details: cvlab project show %s\nRuns: cvlab queue --all --project %s", term.Plain(list[0].Name), term.Plain(list[0].Name))
	return nil
}

// bestText returns a project's best value with its metric and its run.
func bestText(x api.Project) string {
	top := cmp.Or(x.Top, x.Best)
	if top == nil {
		return "-"
	}
	return fmt.Sprintf("%s %s (%s)", rankingOf(x).Metric, display.Number(api.Number(top.Value)), display.BestRun(top.Experiment, top.Failed))
}

// rankingOf returns a project's ranking, which may be empty.
func rankingOf(x api.Project) api.Ranking {
	return *cmp.Or(x.Ranking, &api.Ranking{})
}

// showProject applies a patch, if there is one, and prints the project. If it has a ranking, its
// best experiments come first.
func showProject(env *cli.Env, cmd *cobra.Command, name string, patch api.ProjectPatch, unread []string) error {
	c, err := env.Connect()
	if err != nil {
		return err
	}
	if len(unread) > 0 {
		rules, err := findRules(cmd.Context(), c, name, unread)
		if err != nil {
			return err
		}
		patch.RemoveRules = new(api.NonNil(rules))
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
	if patch.AddRules != nil || patch.RemoveRules != nil || patch.Metric != nil {
		noteWhoseRuns(env.IO, x, patch)
		x = awaitRereading(cmd.Context(), c, x)
		if x.Rereading > 0 {
			fmt.Fprintf(env.Stderr, "The results of %s are still being updated.\n", term.Count(x.Rereading, "run"))
		}
	}
	if env.JSON {
		return env.PrintJSON(x)
	}
	if x.Preview != nil {
		if err := printPreview(env.IO, x.Preview); err != nil {
			return err
		}
	}
	display.PrintWarnings(env.IO, x.Warnings)
	code := ""
	if x.SharesCode || x.Private {
		code = "shared with the project's readers"
	} else if patch.ShareCode != nil {
		code = "only you and administrators"
	}
	if x.Experiments == 0 {
		fmt.Fprintf(env.Stdout, "%s: no runs yet\n", term.Plain(x.Name))
		display.PrintField(env.IO, "environment", cmp.Or(x.Environment, "auto"))
		display.PrintField(env.IO, "on-resume", cmp.Or(x.OnResume, "auto"))
		display.PrintField(env.IO, "your code", cmp.Or(code, "only you and administrators"))
		printRules(env.IO, x)
		return nil
	}
	fmt.Fprintf(env.Stdout, "%s: %s by %s\n", term.Plain(x.Name), term.Count(x.Experiments, "run"), term.Plain(strings.Join(x.Users, ", ")))
	display.PrintCounts(env.IO, x.Counts, 0)
	for _, line := range []struct{ name, text string }{
		{"best", bestText(x)}, {"metrics", strings.Join(x.Metrics, ", ")}, {"tags", strings.Join(x.Tags, ", ")}, {"notes", x.Notes},
		{"environment", x.Environment}, {"on-resume", x.OnResume}, {"files", filesOfProject(x)}, {"readers", access.ReadersText(x.Private, x.Readers)}, {"your code", code},
	} {
		if line.text != "" && line.text != "-" {
			display.PrintField(env.IO, line.name, line.text)
		}
	}
	printRules(env.IO, x)
	q := api.QueueQuery{Project: name, Limit: 10}
	ranking := rankingOf(x)
	if ranking.Metric != "" {
		q.Sort = map[string]string{"min": "min.", "max": "-max."}[ranking.Goal] + ranking.Metric
	}
	page, err := c.Queue(cmd.Context(), q)
	if err != nil {
		return err
	}
	addDifferingParams(cmd.Context(), c, page.Experiments)
	fmt.Fprintln(env.Stdout)
	t := term.NewTable(env.Stdout, "ID", "NAME", "STATUS", strings.TrimSpace("BEST "+strings.ToUpper(ranking.Metric)), "PARAMS")
	t.Optional("PARAMS").Truncated("NAME")
	var tied []uint64
	for _, e := range page.Experiments {
		value := "-"
		if v, known := e.Metric(ranking.Metric); known {
			reached := map[string]api.Number{"min": v.Min, "max": v.Max}[ranking.Goal]
			value = display.Number(reached)
			if x.Top != nil && float64(reached) == x.Top.Value {
				tied = append(tied, e.ID)
			}
		}
		if e.Result != nil && e.Result.Diverged {
			value = "diverged"
		}
		t.Row(fmt.Sprint(e.ID), cmp.Or(e.Label, e.Name), string(e.Status), value, display.Params(e.Params))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	display.PrintCaveats(env.IO, &ranking)
	if len(tied) > 1 {
		slices.Sort(tied)
		fmt.Fprintf(env.Stderr, "Tied for the best %s: %s\n", term.Plain(ranking.Metric), display.IDs(tied))
	}
	if ranking.Guessed {
		env.Hint("The ranking metric %s is a guess. Set it: cvlab project set %s --metric %s --goal %s", term.Plain(ranking.Metric), term.Plain(name), term.Plain(ranking.Metric), ranking.Goal)
		return nil
	}
	if x.Metric == "" && len(x.Metrics) > 0 {
		env.Hint("Set the ranking metric: cvlab project set %s --metric %s --goal max", term.Plain(name), term.Plain(x.Metrics[0]))
		return nil
	}
	env.Hint("List all runs: cvlab queue --all --project %s", term.Plain(name))
	return nil
}

func patchOf(metric, goal, keep string) (patch api.ProjectPatch) {
	if metric != "" {
		patch.Metric = &metric
		goal = cmp.Or(goal, string(metricname.GuessGoal(metric)), string(fsm.Max))
	}
	if goal != "" {
		patch.Goal = &goal
	}
	if keep != "" {
		patch.Keep = &keep
	}
	return patch
}

// filesOfProject describes the size of a project's files, their retention and the next deletion.
func filesOfProject(x api.Project) string {
	text := term.Size(x.DiskBytes)
	if keep := cmp.Or(x.Keep, x.KeepDefault); keep != string(fsm.KeepForever) {
		text += ", retained for " + keep + " after a run finishes"
	}
	if next := x.Expiring; next != nil {
		text += fmt.Sprintf("; starting %s, %s from %s will be deleted", next.At.Local().Format(time.DateOnly), term.Size(next.Bytes), term.Count(next.Runs, "run"))
	}
	return text
}

func printReindexed(ios *term.IO, found api.ReindexAnswer) error {
	t := term.NewTable(ios.Stdout, "MACHINE", "RUNS", "SERIES", "CHANGED", "MISSING FILES", "UNKNOWN RUNS", "ERROR")
	for _, n := range found.Nodes {
		if n.Away {
			n.Error = cmp.Or(n.Error, "offline; its runs were read from copies")
		}
		t.Row(n.Name, fmt.Sprint(n.Runs), fmt.Sprint(n.Series), fmt.Sprint(n.Changed), fmt.Sprint(n.Missing), fmt.Sprint(n.Strangers), cmp.Or(n.Error, "-"))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	display.PrintWarnings(ios, found.Warnings)
	return nil
}

// addDifferingParams adds the parameters in which runs differ to their swept values.
func addDifferingParams(ctx context.Context, c *client.Client, runs []api.Experiment) {
	query := url.Values{}
	for _, e := range runs {
		query.Add("id", fmt.Sprint(e.ID))
	}
	table, _ := client.Get[api.ResultTable](ctx, c, "/api/results", query) // the list is useful without them
	for _, row := range table.Runs {
		i := slices.IndexFunc(runs, func(e api.Experiment) bool { return e.ID == row.ID })
		for _, p := range row.Settings {
			isLabel := slices.Contains(table.Keys, api.SettingKey{Key: p.Key, Role: "label"})
			sameKey := func(swept fsm.Param) bool { return swept.Key == p.Key }
			if i >= 0 && !isLabel && !slices.ContainsFunc(runs[i].Params, sameKey) {
				runs[i].Params = append(runs[i].Params, p)
			}
		}
	}
}
