package results

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func reportCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "report COMMAND", Short: "Manage Markdown reports with live charts, tables and images", Args: cli.NoArgs,
		Long: "A report is a Markdown document with blocks that display runs. Every machine serves it\nat /reports/ID. Learn more: cvlab help reports",
		Example: `  cvlab table 17-20 -o week-12.md    # start with a table of some runs
  cvlab report save week-12.md       # create a report; the first heading is its title
  cvlab report export 3              # export one HTML file to email or print
  cvlab report show 3 > week-12.md   # download its Markdown
  cvlab report save week-12.md --id 3`,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	c.AddCommand(reportListCommand(env), reportSaveCommand(env), reportExportCommand(env),
		numberedCommand(env, "report", "show ID", "Print a report's Markdown", (*client.Client).Report, printReport),
		numberedCommand(env, "report", "rm ID", "Delete a report (restorable for 30 days)", (*client.Client).DeleteReport, cli.PrintMessage),
		numberedCommand(env, "report", "restore ID", "Restore a deleted report", (*client.Client).RestoreReport, cli.PrintMessage))
	return c
}

// numberedCommand returns a command whose argument is the ID of a report or saved view.
func numberedCommand[T any](env *cli.Env, thing, use, short string, ask func(*client.Client, context.Context, uint64) (T, error), render func(*term.IO, T) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: cli.ExactArgs(1, fmt.Sprintf("%s ID\nList %[1]ss with: cvlab %[1]s list", thing)),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, args []string) (none T, _ error) {
			id, err := numberOfSaved(thing, args[0])
			if err != nil {
				return none, err
			}
			return ask(c, ctx, id)
		}, render),
	}
}

func numberOfSaved(thing, text string) (uint64, error) {
	id, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, exitcode.Usagef("Invalid %[2]s ID %[1]q. List %[2]ss with: cvlab %[2]s list", text, thing)
	}
	return id, nil
}

func reportListCommand(env *cli.Env) *cobra.Command {
	var project string
	var deleted bool
	c := &cobra.Command{
		Use: "list", Short: "List reports, most recently edited first", Args: cli.NoArgs,
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.ReportsAnswer, error) {
			return c.Reports(ctx, project, deleted)
		}, func(ios *term.IO, found api.ReportsAnswer) error {
			if len(found.Reports) == 0 {
				return ios.Done(found, "No reports. Create one under Reports in the web UI, or with: cvlab report save FILE.md")
			}
			t := term.NewTable(ios.Stdout, "ID", "AUTHOR", "PROJECT", "REVISION", "EDITED", "BY", "TITLE")
			t.Optional("BY", "REVISION", "PROJECT")
			for _, r := range found.Reports {
				t.Row(term.ID(r.ID), r.Author, cmp.Or(r.Project, "-"), term.ID(r.Revision), term.Ago(r.EditedAt, time.Now()), r.EditedBy, r.Title)
			}
			return t.Flush()
		}),
	}
	c.Flags().StringVar(&project, "project", "", "filter by project")
	c.Flags().BoolVar(&deleted, "deleted", false, "list deleted reports that you can restore")
	return c
}

// printReport prints a report in the format that "report save" reads.
func printReport(ios *term.IO, r api.Report) error {
	text := "# " + r.Title + "\n\n" + r.Text
	if term.IsTerminal(ios.Stdout) {
		text = term.PlainLines(text)
	}
	if _, err := io.WriteString(ios.Stdout, text); err != nil {
		return err
	}
	_, err := fmt.Fprintf(ios.Stderr, "Revision %d by %s. Save changes with: cvlab report save FILE --id %d --revision %[1]d\n", r.Revision, term.Plain(r.EditedBy), r.ID)
	return err
}

func reportSaveCommand(env *cli.Env) *cobra.Command {
	var id, revision uint64
	var title, project string
	var shared, dryRun bool
	c := &cobra.Command{
		Use: "save FILE", Short: "Save a Markdown file as a new report or a new revision", Args: cli.ExactArgs(1, "Markdown file, or - for standard input"),
		Long: `Save a Markdown file as a report. A first line of the form "# Title" sets the title. Errors in
blocks are printed with their line numbers, but do not prevent saving; use --dry-run to only
check.

With --id, replace the text of an existing report. If another user saved it last, also pass the
--revision that your file is based on.`,
	}
	c.RunE = env.Connected(func(ctx context.Context, conn *client.Client, args []string) error {
		whole, err := readMarkdown(env.IO, args[0])
		if err != nil {
			return err
		}
		heading, text := splitTitle(whole)
		skipped := strings.Count(whole[:len(whole)-len(text)], "\n")
		if dryRun {
			return checkReport(ctx, env.IO, conn, args[0], text, skipped)
		}
		q := api.ReportRequest{Text: &text, Revision: revision}
		title = cmp.Or(title, heading)
		if title == "" && id == 0 && args[0] != "-" {
			title = strings.TrimSuffix(filepath.Base(args[0]), filepath.Ext(args[0]))
		}
		if title != "" {
			q.Title = &title
		}
		if c.Flags().Changed("project") {
			q.Project = &project
		}
		if c.Flags().Changed("shared") {
			q.Shared = &shared
		}
		saved, err := conn.SaveReport(ctx, id, q)
		if refusal, is := errors.AsType[*api.Error](err); is && refusal.Status == http.StatusPreconditionFailed {
			refusal.Hint = fmt.Sprintf("Get the latest text and the --revision to use: cvlab report show %d", id)
		}
		if err != nil {
			return err
		}
		return printSavedReport(env.IO, saved, args[0], skipped)
	})
	c.Flags().Uint64Var(&id, "id", 0, "ID of the report to update (default: create a new one)")
	c.Flags().Uint64Var(&revision, "revision", 0, "revision that the file is based on")
	c.Flags().StringVar(&title, "title", "", "title (default: the first heading, or the file name)")
	c.Flags().StringVar(&project, "project", "", "project of the report; in a private project, only its readers can see the report")
	c.Flags().BoolVar(&shared, "shared", false, "allow every member who can read the report to edit it")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "only check the file, and fail if it has errors")
	return c
}

func printSavedReport(ios *term.IO, saved api.Report, file string, skipped int) error {
	notes := problemLines(file, saved.Content.Problems, skipped)
	if private := saved.Content.PrivateProjects; len(private) > 0 && !saved.Private {
		notes += fmt.Sprintf("warning: this report refers to the private project %s, but all users can read its text; to restrict it, save it with --id %d --project %[1]q\n", term.Plain(private[0]), saved.ID)
	}
	if _, err := io.WriteString(ios.Stderr, notes); err != nil {
		return err
	}
	return ios.Done(saved, "Saved report %d, revision %d: %s (/reports/%[1]d)", saved.ID, saved.Revision, saved.Title)
}

func checkReport(ctx context.Context, ios *term.IO, c *client.Client, file, text string, skipped int) error {
	content, err := c.PreviewReport(ctx, text)
	if err != nil {
		return err
	}
	if len(content.Problems) > 0 {
		return exitcode.Usagef("%s%s; nothing was saved", problemLines(file, content.Problems, skipped), term.Count(len(content.Problems), "error"))
	}
	return ios.Done(content, "No errors in %s; nothing was saved", term.Count(len(content.Blocks), "block"))
}

// problemLines formats problems with the file's line numbers, which include the skipped lines
// before the report's text.
func problemLines(file string, problems []api.Problem, skipped int) string {
	var b strings.Builder
	for _, problem := range problems {
		fmt.Fprintf(&b, "%s:%d: %s\n", term.Plain(file), problem.Line+skipped, term.Plain(problem.Message))
	}
	return b.String()
}

// readMarkdown accepts UTF-8, and the UTF-16 that PowerShell redirection writes.
func readMarkdown(ios *term.IO, file string) (string, error) {
	in := ios.Stdin
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", exitcode.Usagef("Cannot read the report: %v", err)
		}
		defer func() { _ = f.Close() }()
		in = f
	}
	// The node enforces the exact limit, after converting line endings and encoding.
	const most = 3 * fsm.MaxReportText
	data, err := io.ReadAll(io.LimitReader(transform.NewReader(in, unicode.BOMOverride(transform.Nop)), most+1))
	switch {
	case err != nil:
		return "", exitcode.Usagef("Cannot read the report: %v", err)
	case len(data) > most:
		return "", exitcode.Usagef("%s exceeds the report size limit of %d KiB. Split it into several reports", file, fsm.MaxReportText>>10)
	}
	for i, line := range bytes.Split(data, []byte("\n")) {
		if !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0 {
			return "", exitcode.Usagef("%s:%d: invalid UTF-8. Save the file as UTF-8", file, i+1)
		}
	}
	return string(data), nil
}

// splitTitle splits a leading "# Title" line, and the blank lines around it, from the text.
func splitTitle(whole string) (title, text string) {
	line, rest, _ := strings.Cut(strings.TrimLeft(whole, "\r\n"), "\n")
	if title, is := strings.CutPrefix(line, "# "); is && !strings.Contains(strings.TrimSpace(title), "\r") {
		return strings.TrimSpace(title), strings.TrimLeft(rest, "\r\n")
	}
	return "", whole
}

func reportExportCommand(env *cli.Env) *cobra.Command {
	var output, lang string
	var includePrivate bool
	c := &cobra.Command{
		Use: "export ID", Short: "Export a report as a self-contained HTML file",
		Args: cli.ExactArgs(1, "report ID\nList reports with: cvlab report list"),
		RunE: env.Connected(func(ctx context.Context, c *client.Client, args []string) error {
			id, err := numberOfSaved("report", args[0])
			if err != nil {
				return err
			}
			export := c.ExportWholeReport
			if !includePrivate {
				export = c.ExportReport
				if err := notePrivateRuns(ctx, env.IO, c, id); err != nil {
					return err
				}
			}
			body, err := export(ctx, id, cmp.Or(lang, string(cli.Language())))
			if err != nil {
				return err
			}
			defer func() { _ = body.Close() }()
			// Read it all first, so a failed transfer keeps the old file.
			page, err := io.ReadAll(body)
			if err != nil {
				return fmt.Errorf("read the report: %w", err)
			}
			if output == "-" {
				_, err := env.Stdout.Write(page)
				return err
			}
			file := cmp.Or(output, fmt.Sprintf("report-%d.html", id))
			if err := os.WriteFile(file, page, 0o666); err != nil {
				return fmt.Errorf("write the report: %w", err)
			}
			return env.Done(map[string]any{"file": file, "bytes": len(page)}, "Wrote %s (%s)", file, term.Size(uint64(len(page))))
		}),
	}
	c.Flags().StringVarP(&output, "output", "o", "", "output file, or - for standard output (default: report-ID.html)")
	c.Flags().StringVar(&lang, "language", "", "language of the generated labels: en or ko (default: the terminal's language)")
	c.Flags().BoolVar(&includePrivate, "include-private", false, "also export the runs of private projects other than the report's own (author and administrators only)")
	return c
}

// notePrivateRuns tells the user which of the runs that they see in a report its export omits.
func notePrivateRuns(ctx context.Context, ios *term.IO, c *client.Client, id uint64) error {
	r, err := c.Report(ctx, id)
	if err != nil {
		return err
	}
	omitted := slices.DeleteFunc(r.Content.PrivateProjects, func(project string) bool { return project == r.Project })
	if len(omitted) == 0 {
		return nil
	}
	remedy := "Only its author can include them"
	if r.MayManage {
		remedy = "To include them, add --include-private"
	}
	_, err = fmt.Fprintf(ios.Stderr, "The export omits the private runs of %s. %s\n", term.Plain(strings.Join(omitted, ", ")), remedy)
	return err
}
