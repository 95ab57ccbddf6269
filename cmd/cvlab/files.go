package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func (p *program) filesCommand() *cobra.Command {
	var attempt, rank int
	c := &cobra.Command{
		Use:   "files ID",
		Short: "List what an experiment has written, from any machine",
		Args:  exactly(1, "the number of one experiment"),
		RunE: numbered(func(cmd *cobra.Command, id uint64, args []string) error {
			c, err := p.connect()
			if err != nil {
				return err
			}
			return p.listFiles(cmd.Context(), c, client.FilesQuery{ID: id, Attempt: attempt, Rank: rank})
		}),
	}
	runFlags(c, &attempt, &rank)
	return c
}

func runFlags(c *cobra.Command, attempt, rank *int) {
	c.Flags().IntVar(attempt, "attempt", 0, "of this attempt (default: the newest)")
	c.Flags().IntVar(rank, "rank", 0, "of this machine of a gang, counted from 0")
}

// filesShown is how many files a terminal gets; scripts get all.
const filesShown = 1000

func (p *program) listFiles(ctx context.Context, c *client.Client, q client.FilesQuery) error {
	all := api.RunFiles{Files: []api.RunFile{}}
	for {
		page, err := c.Files(ctx, q)
		if err != nil {
			return err
		}
		page.Files, page.Passed, page.Copies = append(all.Files, page.Files...), all.Passed+page.Passed, all.Copies+page.Copies
		all = page
		if q.Cursor = page.Next; q.Cursor == "" || !p.json && len(all.Files) >= filesShown {
			break
		}
	}
	switch {
	case p.json:
		return p.printJSON(all)
	case len(all.Files) == 0:
		fmt.Fprintln(p.stdout, plain(first(all.Note, "it has written nothing")))
		return nil
	}
	t := newTable(p.stdout, "PATH", "KIND", "SIZE", "CHANGED")
	for _, f := range all.Files {
		kind := f.Kind
		if kind == "other" {
			kind = first(f.View, kind)
		}
		t.row(f.Path, kind, size(uint64(f.Size)), f.ModifiedAt.Local().Format(time.DateTime))
	}
	if err := t.flush(); err != nil {
		return err
	}
	if all.Next == "" {
		sum := uint64(0)
		for _, f := range all.Files {
			sum += uint64(f.Size)
		}
		fmt.Fprintf(p.stdout, "%s, %s\n", counted(len(all.Files), "file"), size(sum))
	}
	if all.Next != "" {
		fmt.Fprintf(p.stderr, "these are the first %d files, and there are more; --json lists all\n", len(all.Files))
	}
	if all.Passed > 0 {
		fmt.Fprintf(p.stderr, "%d links, pipes or devices are not shown\n", all.Passed)
	}
	f := all.Files[0]
	if all.Source != f.Node {
		fmt.Fprintf(p.stderr, "%s is away; these are the copies on %s\n", plain(f.Node), plain(all.Source))
	}
	copies := "not copied yet"
	if all.Copies > 0 {
		copies = fmt.Sprintf("copies: %d", all.Copies)
	}
	p.next("written by attempt %d on %s (%s); fetch them with: cvlab get %d [PATH]", f.Attempt, plain(f.Node), copies, q.ID)
	return nil
}
