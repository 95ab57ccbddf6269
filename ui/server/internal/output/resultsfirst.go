package output

import (
	"context"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// Machines list files by path, so a listing that has auxiliary files and several pages takes two
// passes. A prefix of the cursor, which base64 cannot contain, holds the state.
const (
	auxiliaryFollows = "r." // in the first pass, which has skipped auxiliary files
	auxiliaryPass    = "a."
)

// maxEmptyPages is the number of pages without a file to list that one request skips.
const maxEmptyPages = 50

// isAuxiliary reports whether a file is unlikely to be a result of its run.
func isAuxiliary(f runs.File) bool {
	return f.Input || strings.Contains("/"+f.Path, "/__pycache__/") || strings.HasPrefix(f.Path, runs.EnvironmentWrites)
}

// splitCursor returns the prefix of a cursor, if any, and the machine's cursor.
func splitCursor(cursor string) (pass, after string) {
	for _, pass := range []string{auxiliaryFollows, auxiliaryPass} {
		if after, ok := strings.CutPrefix(cursor, pass); ok {
			return pass, after
		}
	}
	return "", cursor
}

// listResultsFirst returns a page of a listing in which the auxiliary files follow all others.
func listResultsFirst(ctx context.Context, from runaccess.Source, run runs.Ref, cursor string, limit int) (page runs.Page, err error) {
	for range maxEmptyPages {
		page, err = pageOfPass(ctx, from, run, cursor, limit)
		listed := len(page.Files) + len(page.Links) + len(page.Missing) + len(page.Environments) + page.Omitted
		if err != nil || listed > 0 || page.Next == "" {
			break
		}
		cursor = page.Next
	}
	return page, err
}

func pageOfPass(ctx context.Context, from runaccess.Source, run runs.Ref, cursor string, limit int) (runs.Page, error) {
	pass, after := splitCursor(cursor)
	page, err := from.List(ctx, run, after, limit)
	if err != nil {
		return page, err
	}
	results := slices.DeleteFunc(slices.Clone(page.Files), isAuxiliary)
	auxiliary := slices.DeleteFunc(slices.Clone(page.Files), func(f runs.File) bool { return !isAuxiliary(f) })
	switch {
	case pass == auxiliaryPass:
		page = runs.Page{Files: auxiliary, Source: page.Source, Next: page.Next}
		if page.Next != "" {
			page.Next = auxiliaryPass + page.Next
		}
	case pass == "" && (page.Next == "" || len(auxiliary) == 0):
		page.Files = append(results, auxiliary...)
	case page.Next == "":
		page.Files = results
		page.Next = auxiliaryPass
	default:
		page.Files = results
		page.Next = auxiliaryFollows + page.Next
	}
	return page, nil
}
