package submit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/output"
)

// maxListed is the number of an attempt's files above which they are not searched.
const maxListed = 500_000

var errTooManyFiles = errors.New("too many files")

// listing holds the files and symbolic links of a run. It maps the path of a link to its target,
// and that of a file to "".
type listing map[string]string

// add adds the files of an attempt, except for cvlab's own records and unchanged shipped code.
// It leaves out those that were written before since.
func (l listing) add(ctx context.Context, files runaccess.Files, a *fsm.Attempt, since time.Time) error {
	for cursor := ""; ; {
		page, err := files.List(ctx, runs.Of(a), cursor, output.MaxFiles)
		if errors.Is(err, fs.ErrNotExist) && a.StartedAt.IsZero() {
			return nil
		}
		if err != nil {
			return fmt.Errorf("list the files of attempt %d: %w", a.Number, err)
		}
		for _, f := range slices.Concat(page.Files, page.Missing) { // or another file would be chosen
			if !strings.HasPrefix(f.Path, runs.Records+"/") && !f.Input && !f.Modified.Before(since) {
				l[f.Path] = ""
			}
		}
		for _, link := range page.Links {
			l[link.Path] = link.Target
		}
		if len(l) > maxListed {
			return errTooManyFiles
		}
		cursor = page.Next
		if cursor == "" {
			return nil
		}
	}
}

// distinct returns the paths in order, without links to another one of them.
func (l listing) distinct(paths map[string]bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(paths)), func(p string) bool { return paths[l[p]] })
}

// isPattern reports whether a path contains a wildcard.
func isPattern(name string) bool { return strings.Contains(name, "*") }

// match returns the files and directories whose path ends with the pattern, in whole components.
// * matches within a component and ** across components. All other characters are literal, because
// brackets are common in checkpoint names. A directory stands for its contents.
func (l listing) match(pattern string) []string {
	// An exact path, also from the code directory, is never ambiguous.
	for _, exact := range []string{pattern, "code/" + pattern} {
		if _, ok := l[exact]; ok {
			return []string{exact}
		}
	}
	wildcards := strings.NewReplacer(`\*\*/`, `(?:.*/)?`, `\*\*`, `.*`, `\*`, `[^/]*`)
	re, err := regexp.Compile(`(?s)(?:^|/)` + wildcards.Replace(regexp.QuoteMeta(pattern)) + `$`)
	if err != nil { // too large to be a path
		return nil
	}
	found, dirs := map[string]bool{}, map[string]string{".": ""}
	// outermost returns the outermost match among name and its parents, or "".
	var outermost func(name string) string
	outermost = func(name string) string {
		dir := path.Dir(name)
		above, known := dirs[dir]
		if !known {
			above = outermost(dir)
			dirs[dir] = above
		}
		if above == "" && re.MatchString(name) {
			return name
		}
		return above
	}
	for name := range l {
		if m := outermost(name); m != "" {
			found[m] = true
		}
	}
	return l.distinct(found)
}

// maxCandidates is the number of paths that an error lists.
const maxCandidates = 12

// candidates formats paths for an error message.
func candidates(paths []string) string {
	if more := len(paths) - maxCandidates; more > 0 {
		return fmt.Sprintf("%s, … (+%d)", strings.Join(paths[:maxCandidates], ", "), more)
	}
	return strings.Join(paths, ", ")
}
