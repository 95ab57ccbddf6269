package results

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// previewRules prints what rules would find, without storing them.
func previewRules(env *cli.Env, cmd *cobra.Command, project string, rules []string) error {
	return cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.RulesPreview, error) {
		preview, err := c.PreviewRules(ctx, api.RulesRequest{Project: project, Rules: rules})
		if err == nil && preview.Problem != nil {
			err = exitcode.Usagef("%s", term.Plain(preview.Problem.String()))
		}
		return preview, err
	}, func(ios *term.IO, preview api.RulesPreview) error {
		if err := printPreview(ios, &preview); err != nil {
			return err
		}
		if preview.Metric != "" {
			fmt.Fprintf(ios.Stdout, "%s would become the goal.\n", term.Plain(preview.Metric))
		}
		_, err := fmt.Fprintln(ios.Stdout, "Nothing was changed.")
		return err
	})(cmd, nil)
}

func printPreview(ios *term.IO, preview *api.RulesPreview) error {
	for _, rule := range preview.Rules {
		if rule.Matches == 0 {
			continue
		}
		fmt.Fprintf(ios.Stdout, "%s matches %s in %s\n", term.Plain(rule.Rule), term.Count(rule.Matches, "line"), term.Count(preview.Runs, "searched run"))
		t := term.NewTable(ios.Stdout, "ID", "LINE", "VALUES", "TEXT")
		t.Truncated("TEXT")
		for _, s := range rule.Samples {
			var values []string
			for _, name := range slices.Sorted(maps.Keys(s.Values)) {
				values = append(values, name+"="+strconv.FormatFloat(float64(s.Values[name]), 'g', 10, 64))
			}
			t.Row(fmt.Sprint(s.Experiment), fmt.Sprint(s.Line), strings.Join(values, " "), s.Text)
		}
		if err := t.Flush(); err != nil {
			return err
		}
		fmt.Fprintln(ios.Stdout)
	}
	display.PrintWarnings(ios, preview.Warnings)
	return nil
}

// findRules returns the rules that the arguments of --unread name by number, by text or as "all".
func findRules(ctx context.Context, c *client.Client, project string, args []string) (rules []string, err error) {
	x, err := c.Project(ctx, project)
	if err != nil {
		return nil, err
	}
	for _, arg := range args {
		switch n, _ := strconv.Atoi(arg); {
		case arg == "all":
			rules = append(rules, x.Rules...)
		case n >= 1 && n <= len(x.Rules):
			rules = append(rules, x.Rules[n-1])
		case slices.Contains(x.Rules, arg):
			rules = append(rules, arg)
		default:
			return nil, exitcode.Usagef("Project %s has no rule %q. List its rules with: cvlab project show %[1]s", term.Plain(project), arg)
		}
	}
	return rules, nil
}

// rereadWait is how long a change of rules waits for the new results.
const rereadWait = 10 * time.Second

// awaitRereading returns a project once its results reflect its rules, or as it is after
// rereadWait.
func awaitRereading(ctx context.Context, c *client.Client, x api.Project) api.Project {
	ctx, cancel := context.WithTimeout(ctx, rereadWait)
	defer cancel()
	for x.Rereading > 0 && backoff.Sleep(ctx, 200*time.Millisecond) == nil {
		now, err := c.Project(ctx, x.Name)
		if err != nil {
			break // the change itself has succeeded
		}
		now.Preview = x.Preview
		x = now
	}
	return x
}

// printRules prints a project's rules with the numbers that --unread accepts.
func printRules(ios *term.IO, x api.Project) {
	for i, rule := range x.Rules {
		display.PrintField(ios, fmt.Sprint("rule ", i+1), strings.ReplaceAll(rule, "\n", `\n`))
	}
}
