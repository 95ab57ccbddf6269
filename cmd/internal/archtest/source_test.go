//go:build full

// Package archtest checks the repository's layout: the direction of imports, the owners of
// third-party libraries, and the determinism of fsm. It has tests only.
package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

const (
	module = "github.com/deveronica/cvlab/"
	root   = "../../.."
)

// source is a parsed Go file.
type source struct {
	pkg  string // directory relative to the module, such as "fsm/spec"
	name string // path relative to the module
	test bool
	file *ast.File
}

// imports returns the file's import paths.
func (s source) imports() []string {
	var paths []string
	for _, imp := range s.file.Imports {
		paths = append(paths, strings.Trim(imp.Path.Value, `"`))
	}
	return paths
}

// within reports whether the path p is dir or is below it.
func within(p, dir string) bool { return p == dir || strings.HasPrefix(p, dir+"/") }

var fileSet = token.NewFileSet()

var parseOnce = sync.OnceValues(func() ([]source, error) {
	var all []source
	err := filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		if err != nil || p == root {
			return err
		}
		skipped := []string{"testdata", "third_party", "node_modules"}
		if d.IsDir() && (strings.HasPrefix(d.Name(), ".") || slices.Contains(skipped, d.Name())) {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(p, ".go") {
			return nil
		}
		f, err := parser.ParseFile(fileSet, p, nil, parser.ParseComments)
		if err != nil {
			return err
		}
		name := strings.TrimPrefix(filepath.ToSlash(p), root+"/")
		all = append(all, source{path.Dir(name), name, strings.HasSuffix(p, "_test.go"), f})
		return nil
	})
	return all, err
})

// parseAll returns every Go file of the module, regardless of build constraints. Tests share the
// result, and must not modify it.
func parseAll(t *testing.T) (*token.FileSet, []source) {
	t.Helper()
	all, err := parseOnce()
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 50 {
		t.Fatalf("found only %d Go files below %s", len(all), root)
	}
	return fileSet, all
}
