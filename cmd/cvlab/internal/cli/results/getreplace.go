package results

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
)

// replacer decides whether a download replaces local files that differ from the run's.
type replacer struct {
	ios *term.IO
	// yes is set by --yes, and by the answer "all".
	yes bool
}

// mayWrite reports whether g may write name, which is absent or differs from the run's file. On a
// terminal it asks before replacing one. Otherwise it replaces it and says so.
func (g *getter) mayWrite(ctx context.Context, name string) (bool, error) {
	r := g.replacer
	if _, err := g.into.Lstat(name); err != nil || r.yes {
		return true, nil //nolint:nilerr // the write reports a problem other than its absence
	}
	shown := term.Plain(filepath.Join(g.into.Name(), name))
	g.bar.Hide()
	if !r.ios.CanAsk() {
		fmt.Fprintf(r.ios.Stderr, "note: %s differs from the file of run %d, and is replaced\n", shown, g.query.ID)
		return true, nil
	}
	answer, err := r.ios.Ask(ctx, fmt.Sprintf("%s differs from the file of run %d. Replace it? [y/N/all]", shown, g.query.ID))
	if err != nil {
		return false, err
	}
	r.yes = answer == "a" || answer == "all"
	if r.yes || strings.HasPrefix(answer, "y") {
		return true, nil
	}
	g.kept++
	return false, nil
}

// keptError reports a download that is incomplete because the user has kept local files.
func (g *getter) keptError(dir string) error {
	have := g.got + g.had
	return fmt.Errorf("downloaded %d of %s to %s, and kept your own version of the rest\nTo have both, download into another directory with: -o DIR",
		have, term.Count(have+g.kept, "file"), dir)
}
