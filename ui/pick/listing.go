package pick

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

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// MaxListed is the number of an attempt's files above which they are not searched.
const MaxListed = 500_000

// pageSize is the number of files that are listed at once.
const pageSize = 10_000

// ErrTooManyFiles is returned for an attempt with more than MaxListed files.
var ErrTooManyFiles = errors.New("too many files")

// Listing holds the files and symbolic links of a run. It maps the path of a link to its target,
// and that of a file to "".
type Listing map[string]string

// Add adds the files of an attempt, except for cvlab's own records and unchanged shipped code.
// If keep is not nil, it selects among them.
func (l Listing) Add(ctx context.Context, files runaccess.Files, a *fsm.Attempt, keep func(runs.File) bool) error {
	if keep == nil {
		keep = func(runs.File) bool { return true }
	}
	for cursor := ""; ; {
		page, err := files.List(ctx, runs.Of(a), cursor, pageSize)
		if errors.Is(err, fs.ErrNotExist) && a.StartedAt.IsZero() {
			return nil
		}
		if err != nil {
			return fmt.Errorf("list the files of attempt %d: %w", a.Number, err)
		}
		for _, f := range slices.Concat(page.Files, page.Missing) { // or another file would be chosen
			if !strings.HasPrefix(f.Path, runs.Records+"/") && !f.Input && keep(f) {
				l[f.Path] = ""
			}
		}
		for _, link := range page.Links {
			if keep(link.File) {
				l[link.Path] = link.Target
			}
		}
		if len(l) > MaxListed {
			return ErrTooManyFiles
		}
		cursor = page.Next
		if cursor == "" {
			return nil
		}
	}
}

// addSaved is like Add, but includes the checkpoints that were deleted or not copied. Without them,
// another one would silently become the best or the last.
func (l Listing) addSaved(ctx context.Context, files runaccess.Files, a *fsm.Attempt, keep func(runs.File) bool) error {
	err := l.Add(ctx, files, a, func(f runs.File) bool {
		checkpoint, suffix := runs.Uncopied(f.Path)
		if suffix == "" {
			return keep(f)
		}
		if f.Path = checkpoint; keep(f) {
			l[checkpoint] = ""
		}
		return false
	})
	if err != nil {
		return err
	}
	for _, f := range a.Deleted {
		if keep(runs.File{Path: f.Path, Size: f.Size, Modified: f.Modified, Final: true}) {
			l[f.Path] = f.Target
		}
	}
	return nil
}

// Deleted returns the checkpoints that were deleted from a run.
func Deleted(v fsm.View, e *fsm.Experiment) Listing {
	l := Listing{}
	for a := range v.Attempts(e.ID) {
		for _, f := range a.Deleted {
			l[f.Path] = ""
		}
	}
	return l
}

// distinct returns the paths in order, without links to another one of them.
func (l Listing) distinct(paths map[string]bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(paths)), func(p string) bool { return paths[l[p]] })
}

// IsPattern reports whether a path contains a wildcard.
func IsPattern(name string) bool { return strings.Contains(name, "*") }

// Match returns the files and directories whose path ends with the pattern, in whole components.
// * matches within a component and ** across components. All other characters are literal, because
// brackets are common in checkpoint names. A directory stands for its contents.
func (l Listing) Match(pattern string) []string {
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
	found := map[string]bool{}
	dirs := map[string]string{".": ""}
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

// Candidates formats paths for an error message.
func Candidates(paths []string) string {
	if more := len(paths) - maxCandidates; more > 0 {
		return fmt.Sprintf("%s, … (+%d)", strings.Join(paths[:maxCandidates], ", "), more)
	}
	return strings.Join(paths, ", ")
}
