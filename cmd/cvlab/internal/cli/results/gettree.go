package results

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/ui/api"
)

// treeDownload fetches the files at or below one path of an attempt.
type treeDownload struct {
	*getter
	wanted        string // the path as the user named it, or "" for all files
	source        string // wanted, once a link to a directory in it is resolved
	withAuxiliary bool

	absent   api.RunFiles
	outdated string          // says from when the files are, if the run's machine may have newer ones
	ranks    int             // as in api.RunFiles
	claimed  map[string]bool // the paths that were selected so far
	shadowed int             // files whose path a lower rank has claimed
}

// fetchRank fetches the files of the machine that the query names.
func (t *treeDownload) fetchRank(ctx context.Context) error {
	linked := "" // if wanted leads through a link to a directory, a second pass lists that
	for q := t.query; ; q.Attempt = t.query.Attempt {
		page, err := t.client.Files(ctx, q)
		refusal, isRefused := errors.AsType[*api.Error](err)
		neverStarted := t.ranks > 0 && q.Rank > 0 && isRefused && refusal.Status == http.StatusNotFound
		if neverStarted && q.Cursor == "" {
			return nil
		}
		if err != nil {
			return err
		}
		if err := t.fetchPage(ctx, page); err != nil {
			return err
		}
		for link, target := range page.DirLinks {
			if subpath.Within(t.wanted, link) && t.source == t.wanted {
				linked = target + t.wanted[len(link):]
			}
		}
		q.Cursor = page.Next
		if q.Cursor != "" {
			continue
		}
		if linked == "" {
			return nil
		}
		t.source = linked
		linked = ""
	}
}

// fetchOtherRanks adds the files that only the other machines of the attempt have in a directory,
// such as their shards of a checkpoint.
func (t *treeDownload) fetchOtherRanks(ctx context.Context, ios *term.IO) error {
	isDirectory := len(t.claimed) > 0 && !t.claimed[t.source]
	if !isDirectory {
		return nil
	}
	for rank := 1; rank < t.ranks; rank++ {
		t.query.Rank = rank
		if err := t.fetchRank(ctx); err != nil {
			return fmt.Errorf("the download lacks files of rank %d: %w", rank, err)
		}
	}
	if t.shadowed > 0 && !ios.JSON {
		t.bar.Hide()
		fmt.Fprintf(ios.Stderr, "note: left out %s whose path a machine of lower rank has too; to get those of one machine, pass --rank\n",
			term.Count(t.shadowed, "file"))
	}
	return nil
}

func (t *treeDownload) fetchPage(ctx context.Context, page api.RunFiles) error {
	t.ranks = page.Ranks
	t.outdated = cmp.Or(t.outdated, page.Conditions.Worst().Text(time.Now()))
	if listed := len(page.Files); t.wanted == "" && !t.withAuxiliary {
		page.Files = slices.DeleteFunc(page.Files, isAuxiliary)
		t.skipped += listed - len(page.Files)
	}
	page.Files = t.claim(page.Files)
	page.Missing = t.claim(page.Missing)
	for _, f := range page.Files {
		t.bar.Expect(f.Size)
	}
	for _, f := range page.Files {
		t.query.Attempt = f.Attempt // a newer attempt may begin meanwhile
		name, _ := placed(f.Path, t.source, t.wanted)
		if err := t.file(ctx, f, name); err != nil {
			return fmt.Errorf("%s: %w", term.Plain(f.Path), err)
		}
	}
	addMissing(&t.absent, page)
	t.passed += page.Passed
	t.environments = union(t.environments, page.Environments)
	return nil
}

// claim returns those of the files that are wanted, and that no lower rank has supplied.
func (t *treeDownload) claim(files []api.RunFile) []api.RunFile {
	return slices.DeleteFunc(files, func(f api.RunFile) bool {
		if _, isWanted := placed(f.Path, t.source, t.wanted); !isWanted {
			return true
		}
		if t.claimed[f.Path] {
			t.shadowed++
			return true
		}
		t.claimed[f.Path] = true
		return false
	})
}
