//go:build full

package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// mutantVariable names the sync that an instrumented program skips.
const mutantVariable = "CVLAB_FSYNC_MUTANT"

// site is one place in the sources that makes something durable.
type site struct {
	// id is "FILE FUNCTION CALL", with "#2" and so on for repeated calls. It has no line number, so
	// that it survives edits.
	id         string
	file       string
	start, end int // offsets of the code
	// mutant replaces the code. It is a format string whose argument is the condition for skipping
	// the sync.
	mutant string
	// imports is the offset after the package clause.
	imports int
}

// isTestCode reports whether a directory holds only tests or their tools.
func isTestCode(dir string) bool {
	return slices.Contains([]string{"cmd/bench", "cmd/fsyncmutants", "cmd/internal/harness/lab", "executor/testlib/powerloss"}, dir) ||
		slices.Contains([]string{"testdata", "node_modules"}, path.Base(dir)) ||
		(dir != "." && strings.HasPrefix(path.Base(dir), "."))
}

type sourceFile struct {
	name   string
	source []byte
	syntax *ast.File
}

// findSites returns the syncs of the product below root, ordered by file and position.
func findSites(root string) ([]site, error) {
	fset := token.NewFileSet()
	var files []sourceFile
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && isTestCode(name):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		f := sourceFile{name: name}
		if f.source, err = os.ReadFile(filepath.Join(root, name)); err != nil {
			return err
		}
		f.syntax, err = parser.ParseFile(fset, name, f.source, parser.SkipObjectResolution)
		files = append(files, f)
		return err
	})
	if err != nil {
		return nil, err
	}
	// A function that syncs and is named sync... is a wrapper, and each call of it is a site too.
	wrappers := map[string]bool{}
	for _, f := range files {
		for _, d := range f.syntax.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if ok && strings.HasPrefix(strings.ToLower(fn.Name.Name), "sync") && len(f.sitesIn(fset, fn, nil)) > 0 {
				wrappers[path.Dir(f.name)+" "+fn.Name.Name] = true
			}
		}
	}
	var sites []site
	count := map[string]int{}
	for _, f := range files {
		for _, d := range f.syntax.Decls {
			for _, s := range f.sitesIn(fset, d, wrappers) {
				if count[s.id]++; count[s.id] > 1 {
					s.id += fmt.Sprint("#", count[s.id])
				}
				sites = append(sites, s)
			}
		}
	}
	return sites, nil
}

func (f sourceFile) sitesIn(fset *token.FileSet, d ast.Decl, wrappers map[string]bool) (sites []site) {
	function := "-"
	if fn, ok := d.(*ast.FuncDecl); ok {
		function = fn.Name.Name
	}
	offset := func(p token.Pos) int { return fset.Position(p).Offset }
	text := func(from, to token.Pos) string {
		return strings.ReplaceAll(string(f.source[offset(from):offset(to)]), "%", "%%")
	}
	add := func(name string, n ast.Node, mutant string) {
		sites = append(sites, site{
			id: f.name + " " + function + " " + name, file: f.name, start: offset(n.Pos()), end: offset(n.End()),
			mutant: mutant, imports: offset(f.syntax.Name.End()),
		})
	}
	unsynced := func(c *ast.CallExpr) (replacement string, isSync bool) {
		name := types.ExprString(c.Fun)
		last := name[strings.LastIndex(name, ".")+1:]
		if plain, ok := map[string]string{
			"atomicfile.Write": "atomicfile.WriteCached", "atomicfile.MkdirAll": "mutantos.MkdirAll", "atomicfile.Rename": "mutantos.Rename",
		}[name]; ok {
			return plain + text(c.Lparen, c.End()), true
		}
		primitives := []string{"Sync", "SyncDir", "SyncDisk", "SyncParents", "Fsync", "Fdatasync", "Syncfs", "SyncFileRange", "Msync"}
		return "nil", slices.Contains(primitives, last) || wrappers[path.Dir(f.name)+" "+last]
	}
	ast.Inspect(d, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.ExprStmt:
			if c, ok := n.X.(*ast.CallExpr); ok {
				if _, isSync := unsynced(c); isSync {
					add(types.ExprString(c.Fun), n, "if !(%s) { "+text(n.Pos(), n.End())+" }")
					return false
				}
			}
		case *ast.CallExpr:
			if replacement, isSync := unsynced(n); isSync {
				add(types.ExprString(n.Fun), n, "func() error { if %s { return "+replacement+" }; return "+text(n.Pos(), n.End())+" }()")
				return false
			}
		case *ast.KeyValueExpr: // bbolt's options
			if key := types.ExprString(n.Key); key == "NoSync" || key == "NoGrowSync" {
				add(key, n.Value, "%s || "+text(n.Value.Pos(), n.Value.End()))
			}
		case *ast.SelectorExpr:
			if n.Sel.Name == "O_SYNC" || n.Sel.Name == "O_DSYNC" {
				add(n.Sel.Name, n, "map[bool]int{false: "+text(n.Pos(), n.End())+"}[%s]")
			}
		}
		return true
	})
	return sites
}

// instrument returns a source in which mutantVariable can switch off each of the file's sites.
func instrument(source []byte, sites []site) []byte {
	at := sites[0].imports
	out := append(slices.Clone(source[:at]), `; import mutantos "os"`...)
	for _, s := range sites {
		out = append(out, source[at:s.start]...)
		out = fmt.Appendf(out, s.mutant, fmt.Sprintf("mutantos.Getenv(%q) == %q", mutantVariable, s.id))
		at = s.end
	}
	return append(out, source[at:]...)
}
