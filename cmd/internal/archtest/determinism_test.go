//go:build full

package archtest

import (
	"go/ast"
	"go/build"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestFSMIsDeterministic keeps everything out of fsm/… that could make two replicas differ.
func TestFSMIsDeterministic(t *testing.T) {
	fset, all := parseAll(t)
	byPackage := map[string][]*ast.File{}
	for _, s := range all {
		if s.test || s.pkg != "fsm" && !strings.HasPrefix(s.pkg, "fsm/") {
			continue
		}
		if built, err := build.Default.MatchFile(filepath.Join(root, s.pkg), path.Base(s.name)); err != nil || !built {
			continue // it belongs to a program that only tests build
		}
		byPackage[s.pkg] = append(byPackage[s.pkg], s.file)
		for _, imp := range s.file.Imports {
			p := strings.Trim(imp.Path.Value, `"`)
			if slices.Contains([]string{"os", "net", "math/rand", "math/rand/v2", "crypto/rand", "log/slog", "runtime", "unsafe", "syscall"}, p) || strings.HasPrefix(p, "os/") || strings.HasPrefix(p, "net/") && p != "net/url" && p != "net/netip" {
				t.Errorf("%s imports %s: fsm has no clock, randomness or I/O; pass such values in the command", s.name, p)
			}
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if g, ok := n.(*ast.GoStmt); ok {
				t.Errorf("%s: fsm starts no goroutines", fset.Position(g.Pos()))
			}
			if sel, ok := n.(*ast.SelectorExpr); ok {
				switch types.ExprString(sel) {
				case "time.Now", "time.Since", "time.Until", "time.Sleep", "time.After", "time.AfterFunc", "time.NewTimer", "time.NewTicker", "time.Local":
					t.Errorf("%s: %s: time comes from the command", fset.Position(sel.Pos()), types.ExprString(sel))
				}
			}
			return true
		})
	}
	if len(byPackage) < 3 {
		t.Fatalf("found only %d packages below fsm", len(byPackage))
	}
	imp := exportImporter(t, fset)
	for pkg, files := range byPackage {
		checkMapOrder(t, fset, imp, pkg, files)
	}
}

// checkMapOrder wants every walk over a map to be sorted, or to say why its order does not matter.
func checkMapOrder(t *testing.T, fset *token.FileSet, imp types.Importer, pkg string, files []*ast.File) {
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
	conf := types.Config{Importer: imp}
	if _, err := conf.Check(module+pkg, fset, files, info); err != nil {
		t.Fatalf("type-check %s: %v", pkg, err)
	}
	for _, f := range files {
		reasons := map[int]bool{}
		for _, g := range f.Comments {
			if strings.Contains(strings.ToLower(g.Text()), "any order") {
				reasons[fset.Position(g.End()).Line] = true
			}
		}
		sorted := map[ast.Node]bool{}
		ast.Inspect(f, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CallExpr:
				name := types.ExprString(n.Fun)
				if strings.HasPrefix(name, "slices.Sorted") {
					sorted[n.Args[0]] = true
				}
				if (name == "maps.Keys" || name == "maps.Values" || name == "maps.All") && !sorted[n] {
					t.Errorf("%s: %s without slices.Sorted: replicas would differ", fset.Position(n.Pos()), name)
				}
			case *ast.RangeStmt:
				if _, isMap := info.Types[n.X].Type.Underlying().(*types.Map); isMap {
					line := fset.Position(n.Pos()).Line
					if !reasons[line] && !reasons[line-1] {
						t.Errorf("%s: range over a map: sort its keys, or explain in a comment why any order is fine", fset.Position(n.Pos()))
					}
				}
			}
			return true
		})
	}
}

// exportImporter reads the types of dependencies from the compiler's own export data.
func exportImporter(t *testing.T, fset *token.FileSet) types.Importer {
	t.Helper()
	cmd := exec.Command("go", "list", "-export", "-deps", "-f", "{{.ImportPath}}\t{{.Export}}", "./fsm/...")
	cmd.Dir = root
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("list export data: %v", err)
	}
	exports := map[string]string{}
	for line := range strings.Lines(string(out)) {
		if p, file, ok := strings.Cut(strings.TrimSpace(line), "\t"); ok {
			exports[p] = file
		}
	}
	return importer.ForCompiler(fset, "gc", func(p string) (io.ReadCloser, error) { return os.Open(exports[p]) })
}
