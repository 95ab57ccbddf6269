package results

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// getWrites puts what a run has written into a dataset directly into a directory, as its program
// would have done. Unlike get, it follows the directory's own links, and creates those of the run.
func (d download) getWrites(ctx context.Context, ios *term.IO, c *client.Client, from string) error {
	g := &getter{client: c, query: d.query, replacer: d.replacer, bar: term.NewTransfer(ios.Stderr, "Downloading", 0)}
	defer g.bar.Clear()
	// put calls do with g.into set to the destination's directory for a file.
	put := func(file string, do func(base string) error) (err error) {
		name, wanted := subpath.Rel(file, from)
		if !wanted || !fs.ValidPath(name) || !filepath.IsLocal(localName(name)) {
			return nil
		}
		dir := filepath.Join(d.dir, localName(path.Dir(name)))
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		if g.into, err = os.OpenRoot(dir); err != nil {
			return err
		}
		defer g.into.Close()
		if err := do(path.Base(name)); err != nil {
			return fmt.Errorf("%s: %w", term.Plain(file), err)
		}
		return nil
	}
	var absent api.RunFiles
	links := map[string]string{}
	for more := true; more; more = g.query.Cursor != "" {
		page, err := c.Files(ctx, g.query)
		if err != nil {
			return err
		}
		maps.Copy(links, page.Symlinks)
		for _, f := range page.Files {
			g.query.Attempt = f.Attempt // a newer one may begin meanwhile
			if links[f.Path] != "" {
				continue
			}
			err := put(f.Path, func(base string) error {
				g.bar.Expect(f.Size)
				return g.file(ctx, f, base)
			})
			if err != nil {
				return err
			}
		}
		page.Missing = slices.DeleteFunc(page.Missing, func(f api.RunFile) bool { return !subpath.Within(f.Path, from) })
		addMissing(&absent, page)
		g.query.Cursor = page.Next
	}
	// Links come last, and the inner ones first, so that nothing is written through one.
	for _, link := range slices.Backward(slices.Sorted(maps.Keys(links))) {
		if err := put(link, func(base string) error { return g.symlink(ctx, localName(base), localName(links[link])) }); err != nil {
			return err
		}
	}
	return d.report(ios, g, absent, from)
}

// symlink creates a symbolic link, or replaces one.
func (g *getter) symlink(ctx context.Context, name, target string) error {
	if old, err := g.into.Readlink(name); err == nil {
		if old != target {
			if allowed, err := g.mayWrite(ctx, name); !allowed {
				return err
			}
		}
		_ = g.into.Remove(name) // Symlink reports a failure
	}
	g.got++
	return g.into.Symlink(target, name)
}
