package results

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func tableCommand(env *cli.Env) *cobra.Command {
	var q api.TableQuery
	var sweeps, runs []string
	var digits int
	var output string
	c := &cobra.Command{
		Use:   "table [PROJECT | SWEEP | ID...] [FILTER]",
		Short: "Make a table of mean ± std over seeds: text, Markdown, CSV or LaTeX",
		Long: `Print the mean and sample standard deviation of metrics over seeds, with one row for each
combination of the other settings. By default, values are taken at the step where each
run's goal is best, and only completed runs are averaged.

One number selects a sweep. Several numbers or a range select those runs.`,
		Example: `  cvlab table paper                                # a project
  cvlab table 12 --by method --metric test_acc     # a sweep
  cvlab table paper 'lr<0.01' --at last
  cvlab table paper --percent --format latex -o results.tex`,
		Args: cobra.ArbitraryArgs,
	}
	var s *cli.Selection
	c.RunE = env.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		if err := selectTable(ctx, env, s, &q, args, sweeps, runs); err != nil {
			return err
		}
		hasScope := q.Project != "" || len(q.Sweeps)+len(q.IDs) > 0 || strings.Contains(q.Text, "project:")
		if !hasScope {
			var err error
			if q.Project, err = directoryProject(env.IO); err != nil {
				return err
			}
		}
		if c.Flags().Changed("digits") {
			q.Digits = &digits
		}
		if output == "-" {
			output = ""
		}
		if q.Format == "text" && output == "" {
			q.Format = ""
		}
		if q.Format == "json" && output == "" {
			q.Format = ""
			env.JSON = true
		}
		if output != "" {
			q.Format = cmp.Or(q.Format, strings.TrimPrefix(filepath.Ext(output), "."), api.FormatMarkdown)
		}
		t, err := cl.MeanTable(ctx, q)
		if err != nil {
			return err
		}
		return writeTable(env.IO, t, q, output)
	})
	f := c.Flags()
	f.StringArrayVar(&sweeps, "sweep", nil, "select sweeps by ID or name, such as 12 or 12,30")
	f.StringArrayVar(&runs, "runs", nil, "select runs by ID or name, such as 3,5-9")
	s = env.NewSelection(c)
	f.StringArrayVar(&q.By, "by", nil, "settings to group by, comma-separated, or none (default: all that differ, except seeds and labels)")
	f.StringArrayVarP(&q.Metrics, "metric", "m", nil, "metrics to show, comma-separated; last.NAME, min.NAME and max.NAME override --at (default: the main metrics)")
	f.StringVar(&q.At, "at", "", "which values to show: best (at the goal's best step), last, or each (each metric's own best) (default best)")
	f.StringVar(&q.Rank, "rank", "", "metric that determines the best step (default: the goal of the search or project)")
	f.StringVar(&q.Goal, "goal", "", "min or max for --rank (default: inferred from its name)")
	f.StringArrayVar(&q.Include, "include", nil, "also average runs that are failed, stopped, cancelled or unfinished")
	f.StringVar(&q.Sort, "sort", "", "sort rows by this metric, best first (default: by settings)")
	f.IntVar(&digits, "digits", 0, "number of decimals (default: chosen per column)")
	f.BoolVar(&q.Percent, "percent", false, "show scores between 0 and 1 as percentages")
	f.StringVar(&q.Format, "format", "", "text, markdown, csv or latex (default: text, or according to the extension of --output)")
	f.StringVar(&q.Language, "language", "", "language of the caption and notes: en or ko (default en)")
	f.StringVarP(&output, "output", "o", "", "write to this file")
	return c
}

// selectTable adds the experiments that the arguments and the flags select to q. Unlike other
// commands, table reads a word as a project and a single number as a sweep.
func selectTable(ctx context.Context, env *cli.Env, s *cli.Selection, q *api.TableQuery, args, sweeps, runs []string) error {
	selected, err := s.Resolve(ctx, runs)
	if err != nil {
		return err
	}
	q.Project = selected.Project
	q.User = selected.User
	q.Status = selected.Status
	q.Text = selected.Text
	q.Zone = cli.LocalZone()
	var numbers []string
	for _, arg := range args {
		switch {
		case arg != "" && !cli.IsName(arg):
			numbers = append(numbers, arg)
		case strings.ContainsAny(arg, ":<>="):
			q.Text = strings.TrimSpace(q.Text + " " + arg)
		case q.Project == "":
			q.Project = arg
		default:
			return exitcode.Usagef("Unexpected argument %q after the project %q. Separate the values of --by and --metric with commas, and filter with --text", arg, q.Project)
		}
	}
	if len(numbers) == 1 && !strings.ContainsAny(numbers[0], ",-") {
		sweeps = append(slices.Clone(sweeps), numbers[0])
		numbers = nil
	}
	if q.Sweeps, err = env.SweepIDs(ctx, sweeps); err != nil {
		return err
	}
	ids, err := cli.ParseIDs(numbers)
	q.IDs = slices.Concat(selected.IDs, ids)
	return err
}

// writeTable writes t to the file output, or prints it if that is empty.
func writeTable(ios *term.IO, t api.MeanTable, q api.TableQuery, output string) error {
	language := message.Language(cmp.Or(q.Language, "en"))
	if output != "" {
		if err := os.WriteFile(output, []byte(t.Text), 0o644); err != nil { //nolint:gosec // an ordinary document
			return fmt.Errorf("write the table: %w", err)
		}
	}
	var err error
	switch {
	case ios.JSON:
		return ios.PrintJSON(t)
	case q.Format == "":
		err = printTable(ios.Stdout, t, language)
		if r := t.Ranking; t.At == api.AtBest && r != nil && r.Guessed {
			ios.Hint("The goal %s is a guess. Choose another with --rank, or set it: cvlab project set PROJECT --metric NAME", term.Plain(r.Metric))
		}
		return err
	case output != "":
		err = ios.Done(t, "Wrote %s", output)
	default:
		_, err = io.WriteString(ios.Stdout, t.Text)
	}
	// Notes must reach the user even if the table goes to a file unread.
	if err == nil && (output != "" || !term.IsTerminal(ios.Stdout) || strings.EqualFold(q.Format, api.FormatCSV)) {
		printSentences(ios.Stderr, t, language, "notes", t.Notes)
	}
	return err
}

func printTable(w io.Writer, t api.MeanTable, l message.Language) error {
	header := append(slices.Clone(t.By), "n")
	for _, c := range t.Columns {
		header = append(header, c.Title)
	}
	out := term.NewTable(w, header...)
	marked := false
	out.Keys = max(len(t.By), 1)
	for _, row := range t.Rows {
		cells := append(slices.Clone(row.Labels), row.Codes.In(l, "count", row.Count)+interruptedMark(row.Interrupted))
		for _, cell := range row.Cells {
			if cell.Best {
				cell.Text += " *"
				marked = true
			}
			cells = append(cells, cell.Text)
		}
		out.Row(cells...)
	}
	if err := out.Flush(); err != nil {
		return err
	}
	legend := "\n"
	if marked {
		legend += "* best in its column\n"
	}
	if _, err := io.WriteString(w, legend); err != nil {
		return err
	}
	printSentences(w, t, l, "caption", t.Caption)
	printSentences(w, t, l, "notes", t.Notes)
	return nil
}

// interruptedMark follows the count of a group of runs.
func interruptedMark(ids []uint64) string {
	if len(ids) == 0 {
		return ""
	}
	return fmt.Sprintf(" (%d interrupted)", len(ids))
}

func printSentences(w io.Writer, t api.MeanTable, l message.Language, field string, texts []string) {
	for i, text := range texts {
		term.PrintText(w, "", t.Codes.In(l, field+"."+strconv.Itoa(i), text))
	}
}
