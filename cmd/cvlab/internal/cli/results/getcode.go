package results

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// getShipped downloads the files of a snapshot that were at or below a path of the run. It returns
// errNoSuchFile if there are none.
func (d download) getShipped(ctx context.Context, ios *term.IO, c *client.Client, digest string, files []api.CodeFile, wanted string) error {
	root, err := os.OpenRoot(d.dir)
	if err != nil {
		return fmt.Errorf("open the directory: %w", err)
	}
	defer root.Close()
	g := &getter{client: c, query: d.query, into: root, replacer: d.replacer, bar: term.NewTransfer(ios.Stderr, "Downloading", 0)}
	defer g.bar.Clear()
	for _, f := range files {
		name, isWanted := placed("code/"+f.Path, wanted, wanted)
		if !isWanted || f.Link != "" || strings.Contains("/"+f.Path, "/.cvlab") {
			continue
		}
		if err := g.shippedFile(ctx, digest, f, localName(name)); err != nil {
			return fmt.Errorf("%s: %w", term.Plain(f.Path), err)
		}
	}
	return d.report(ios, g, api.RunFiles{}, wanted)
}

// shippedFile is like file for one of a snapshot, whose checksum is known.
func (g *getter) shippedFile(ctx context.Context, digest string, f api.CodeFile, name string) error {
	isIntact := func(content []byte) bool { return fmt.Sprintf("%x", sha256.Sum256(content)) == f.SHA256 }
	if info, err := g.into.Stat(name); err == nil && info.Size() == f.Size {
		if have, err := g.into.ReadFile(name); err == nil && isIntact(have) {
			g.had++
			return nil
		}
	}
	if allowed, err := g.mayWrite(ctx, name); !allowed {
		return err
	}
	body, err := g.client.OpenCodeFile(ctx, digest, f.Path)
	if err != nil {
		return err
	}
	defer body.Close()
	content, err := io.ReadAll(body) // all code has at most api.MaxCode bytes
	if err != nil {
		return err
	}
	if !isIntact(content) {
		return errors.New("the download was damaged; run the command again")
	}
	mode := fs.FileMode(0o644)
	if f.Executable {
		mode = 0o755
	}
	part := path.Join(path.Dir(name), api.PartialPrefix+f.SHA256[:16])
	if err := errors.Join(g.into.MkdirAll(path.Dir(name), 0o755), g.into.WriteFile(part, content, mode)); err != nil {
		return err
	}
	g.got++
	g.bytes += f.Size
	return g.into.Rename(part, name)
}
