package results

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func filesCommand(env *cli.Env) *cobra.Command {
	var q client.FilesQuery
	var all bool
	c := &cobra.Command{
		Use:   "files ID…",
		Short: "List a run's files, checkpoints and media",
		Example: `  cvlab files 17
  cvlab files --sweep 12
  cvlab files 17 --dir samples --step 12
  cvlab files 17 --table predictions.csv`,
	}
	media := addMediaFlags(c)
	s := env.NewSelection(c)
	list := func(ctx context.Context, env *cli.Env, id uint64) error {
		c, err := env.Connect()
		if err != nil {
			return err
		}
		q.ID = id
		if media.given() {
			return media.show(ctx, env.IO, c, q)
		}
		return listContents(ctx, env.IO, c, q, all)
	}
	c.RunE = func(cmd *cobra.Command, args []string) error { return listSelected(cmd.Context(), env, s, args, list) }
	runFlags(c, &q.Attempt, &q.Rank)
	c.Flags().BoolVar(&all, "all", false, allFilesUsage+" (default unless the output is a terminal)")
	return c
}

// listSelected calls list for one run, or for several under a heading each. The form of the
// arguments decides, so that a script gets one format however many runs match.
func listSelected(ctx context.Context, env *cli.Env, s *cli.Selection, args []string, list func(context.Context, *cli.Env, uint64) error) error {
	if len(args) == 1 && !s.Given() {
		id, err := env.ExperimentID(ctx, args[0])
		if err == nil {
			return list(ctx, env, id)
		}
	}
	ids, err := runsWithFiles(ctx, env, s, args)
	if err != nil {
		return err
	}
	return forEachRun(ctx, env, ids, func(env *cli.Env, id uint64) error {
		if !env.JSON {
			if id != ids[0] {
				fmt.Fprintln(env.Stdout)
			}
			fmt.Fprintln(env.Stdout, term.Paint(env.Stdout, term.Bold, fmt.Sprintf("Run %d:", id)))
		}
		return list(ctx, env, id)
	})
}

// contents is what a run has written.
type contents struct {
	api.RunFiles
	// Checkpoints holds the latest published checkpoints, and Unpublished the others among the files.
	Checkpoints []api.Checkpoint `json:"checkpoints"`
	Unpublished []api.Checkpoint `json:"unpublished"`
	Media       api.Media        `json:"media"`
}

// listContents prints a run's files, followed by the checkpoints and media that the server can
// report. Only a terminal gets a shortened list of files.
func listContents(ctx context.Context, ios *term.IO, c *client.Client, q client.FilesQuery, auxiliary bool) error {
	limit := filesShown
	if ios.JSON || !term.IsTerminal(ios.Stdout) {
		limit = math.MaxInt
		auxiliary = true
	}
	files, skipped, err := fetchFiles(ctx, c, q, limit, auxiliary)
	if errors.Is(err, api.ErrUnreachable) {
		return err
	}
	// Published checkpoints are known even while the files are offline.
	published, _ := c.Checkpoints(ctx, q.ID)
	if err != nil && len(published.Checkpoints) == 0 {
		return err
	}
	found := contents{RunFiles: files, Checkpoints: api.NonNil(published.Checkpoints), Unpublished: unpublishedSaves(files.Files, published.Checkpoints)}
	found.Media, _ = allMedia(ctx, c, q)
	if ios.JSON {
		return errors.Join(err, ios.PrintJSON(found))
	}
	if err == nil {
		err = printFiles(ios, q, files, skipped)
	}
	err = errors.Join(err, printCheckpoints(ios, q.ID, found))
	if len(found.Media.Series) == 0 {
		return err
	}
	fmt.Fprintln(ios.Stdout, "\nMedia:")
	return errors.Join(err, listSeries(ios, found.Media))
}

const allFilesUsage = "include writes to environments, __pycache__ and, while the run is active, its shipped code and other inputs"

func isAuxiliary(f api.RunFile) bool { return f.Auxiliary }

func noteAuxiliary(ios *term.IO, count int) {
	if count > 0 && !ios.JSON {
		fmt.Fprintf(ios.Stderr, "note: left out %s of shipped code, other inputs, writes to environments and __pycache__; to include them, pass --all\n", term.Count(count, "file"))
	}
}

func runFlags(c *cobra.Command, attempt, rank *int) {
	c.Flags().IntVar(attempt, "attempt", 0, "attempt number (default: the latest)")
	c.Flags().IntVar(rank, "rank", 0, "rank of the machine in a multi-machine run, starting at 0")
}

// filesShown is how many files a terminal gets; scripts get all.
const filesShown = 1000

// fetchFiles joins pages until it has limit files. It also counts the auxiliary ones that it omits.
func fetchFiles(ctx context.Context, c *client.Client, q client.FilesQuery, limit int, auxiliary bool) (all api.RunFiles, skipped int, err error) {
	all = api.RunFiles{Files: []api.RunFile{}}
	symlinks := map[string]string{}
	dirLinks := map[string]string{}
	for {
		page, err := c.Files(ctx, q)
		if err != nil {
			return all, skipped, err
		}
		if listed := len(page.Files); !auxiliary {
			page.Files = slices.DeleteFunc(page.Files, isAuxiliary)
			skipped += listed - len(page.Files)
		}
		page.Files = append(all.Files, page.Files...)
		page.Passed = all.Passed + page.Passed
		page.Copies = all.Copies + page.Copies
		maps.Copy(dirLinks, page.DirLinks)
		addMissing(&all, page)
		page.Missing = all.Missing
		page.Lost = all.Lost
		page.MissingNote = all.MissingNote
		page.Codes.Set("missing_note", all.Codes.Of("missing_note", all.MissingNote))
		page.Environments = union(all.Environments, page.Environments)
		maps.Copy(symlinks, page.Symlinks)
		all = page
		all.Symlinks = symlinks
		all.DirLinks = dirLinks
		q.Cursor = page.Next
		if q.Cursor == "" || len(all.Files) >= limit {
			return all, skipped, nil
		}
	}
}

func printFiles(ios *term.IO, q client.FilesQuery, all api.RunFiles, skipped int) error {
	defer noteAuxiliary(ios, skipped)
	defer noteEnvironments(ios, all.Environments)
	defer noteOutside(ios, all)
	defer noteRanks(ios, q.Rank, all.Ranks)
	switch {
	case len(all.Files) == 0 && len(all.Missing) > 0:
		return errors.New(describeMissing(all))
	case len(all.Files) == 0:
		fmt.Fprintln(ios.Stdout, term.Plain(cmp.Or(all.Note, "No files yet")))
		return nil
	}
	t := term.NewTable(ios.Stdout, "PATH", "KIND", "SIZE", "MODIFIED")
	for _, f := range all.Files {
		kind := f.Kind
		if kind == "other" {
			kind = cmp.Or(f.View, kind)
		}
		if f.Link != "" {
			f.Path += " -> " + f.Link
		}
		t.Row(f.Path, kind, term.Size(uint64(f.Size)), f.ModifiedAt.Local().Format(time.DateTime))
	}
	for _, name := range slices.Sorted(maps.Keys(all.DirLinks)) {
		t.Row(name+" -> "+all.DirLinks[name]+"/", "link", "", "")
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if all.Next == "" {
		sum := uint64(0)
		for _, f := range all.Files {
			if f.Link == "" {
				sum += uint64(f.Size)
			}
		}
		fmt.Fprintf(ios.Stdout, "%s, %s\n", term.Count(len(all.Files), "file"), term.Size(sum))
	}
	if all.Next != "" {
		fmt.Fprintf(ios.Stderr, "Showing the first %d files. Use --json to list all\n", len(all.Files))
	}
	if all.Passed > 0 {
		fmt.Fprintf(ios.Stderr, "Not shown: %d pipes, devices or links that leave the run\n", all.Passed)
	}
	f := all.Files[0]
	if len(all.Conditions) > 0 {
		fmt.Fprintf(ios.Stderr, "warning: %s\n", term.Plain(all.Conditions.Worst().Text(time.Now())))
	}
	if all.Source != f.Node && !all.Lost {
		fmt.Fprintf(ios.Stderr, "%s is offline; showing the copies on %s\n", term.Plain(f.Node), term.Plain(all.Source))
	}
	copies := "not replicated yet"
	if len(all.Missing) > 0 {
		fmt.Fprintf(ios.Stderr, "cvlab: %s\n", describeMissing(all))
		copies = "incomplete"
	} else if all.Copies > 0 {
		copies = fmt.Sprintf("copies: %d", all.Copies)
	}
	ios.Hint("Written by attempt %d on %s (%s). Download: cvlab get %d [PATH]", f.Attempt, term.Plain(f.Node), copies, q.ID)
	return nil
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

func noteRanks(ios *term.IO, rank, ranks int) {
	if ranks > 1 && !ios.JSON {
		fmt.Fprintf(ios.Stderr, "note: the run has %d machines, and these are the files of rank %d; for another, pass --rank\n", ranks, rank)
	}
}

func noteEnvironments(ios *term.IO, dirs []string) {
	if len(dirs) > 0 && !ios.JSON {
		fmt.Fprintf(ios.Stderr, "note: left out the Python environments that the run built in: %s\n", term.Plain(strings.Join(dirs, ", ")))
	}
}

// noteOutside names the files that a run has left on its machines.
func noteOutside(ios *term.IO, files api.RunFiles) {
	note := func(verb string, paths []string) {
		if len(paths) > 0 && !ios.JSON {
			fmt.Fprintf(ios.Stderr, "note: it %s written to %s, outside its run directory; cvlab keeps only the checkpoints there\n", verb, term.Plain(strings.Join(paths, ", ")))
		}
	}
	note("has also", files.Outside)
	note("may also have", files.OutsideGuessed)
}
