package output

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// pagedFiles lists files of which those that end in .py are inputs.
type pagedFiles struct {
	runaccess.Source
	names []string
}

func (p pagedFiles) List(_ context.Context, _ runs.Ref, after string, limit int) (page runs.Page, _ error) {
	from, _ := strconv.Atoi(after)
	for _, name := range p.names[from:min(from+limit, len(p.names))] {
		page.Files = append(page.Files, runs.File{Path: name, Input: strings.HasSuffix(name, ".py")})
	}
	if from+limit < len(p.names) {
		page.Next = strconv.Itoa(from + limit)
	}
	return page, nil
}

func TestResultsComeFirstAtAnyPageSize(t *testing.T) {
	from := pagedFiles{names: strings.Fields("a.log code/__pycache__/a.pyc code/a.py code/b.py code/best.pt code/c.py z.csv")}
	want := strings.Fields("a.log code/best.pt z.csv code/__pycache__/a.pyc code/a.py code/b.py code/c.py")
	for limit := 1; limit <= len(want); limit++ {
		var got []string
		for cursor, more := "", true; more; more = cursor != "" {
			page, err := listResultsFirst(t.Context(), from, runs.Ref{}, cursor, limit)
			if err != nil || len(page.Files) > limit {
				t.Fatalf("limit %d: %d files, %v", limit, len(page.Files), err)
			}
			for _, f := range page.Files {
				got = append(got, f.Path)
			}
			cursor = page.Next
		}
		if !slices.Equal(got, want) {
			t.Errorf("limit %d: listed %q, want %q", limit, got, want)
		}
	}
}
