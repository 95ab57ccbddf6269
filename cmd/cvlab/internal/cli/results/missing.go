package results

import (
	"fmt"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

// addMissing adds the missing files of a page to all. They count as lost only if every page says
// so.
func addMissing(all *api.RunFiles, page api.RunFiles) {
	if len(page.Missing) > 0 && (len(all.Missing) == 0 || !page.Lost) {
		all.Lost = page.Lost
		all.MissingNote = page.MissingNote
		all.Codes.Set("missing_note", page.Codes.Of("missing_note", page.MissingNote))
	}
	all.Missing = append(all.Missing, page.Missing...)
}

// describeMissing says why files are missing, and names them.
func describeMissing(all api.RunFiles) string {
	lines := []string{term.Plain(all.MissingNote)}
	for _, f := range all.Missing {
		lines = append(lines, fmt.Sprintf("  %s (%s)", term.Plain(f.Path), term.Size(uint64(f.Size))))
	}
	return strings.Join(lines, "\n")
}
