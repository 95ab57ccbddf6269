//go:build full

package archtest

import (
	"go/ast"
	"go/types"
	"strings"
	"testing"
)

// Components are wired explicitly, and only a main package exits the process.
func TestNoInitAndNoExit(t *testing.T) {
	fset, all := parseAll(t)
	for _, s := range all {
		if s.test {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if n.Name.Name == "init" && n.Recv == nil {
					t.Errorf("%s: init function: wire it explicitly", fset.Position(n.Pos()))
				}
			case *ast.CallExpr:
				name := types.ExprString(n.Fun)
				// fsm panics on a log entry that it cannot apply, because skipping it would make
				// replicas diverge.
				exits := name == "os.Exit" || strings.HasPrefix(name, "log.Fatal") ||
					(name == "panic" && s.pkg != "fsm")
				if exits && s.file.Name.Name != "main" {
					t.Errorf("%s: %s outside main: return an error", fset.Position(n.Pos()), name)
				}
			}
			return true
		})
	}
}

// Messages and shell commands may mention /proc, and lists of system directories may contain it.
func TestOnePackageReadsProc(t *testing.T) {
	fset, all := parseAll(t)
	for _, s := range all {
		if s.test || s.pkg == "executor/lib/proc" {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			found := false
			switch n := n.(type) {
			case *ast.BasicLit:
				found = strings.HasPrefix(n.Value[1:], "/proc/")
			case *ast.CallExpr:
				found = len(n.Args) > 0 && types.ExprString(n.Args[0]) == `"/proc"`
			}
			if found {
				t.Errorf("%s: path in /proc: use executor/lib/proc", fset.Position(n.Pos()))
			}
			return true
		})
	}
}

func TestFilesAreShort(t *testing.T) {
	fset, all := parseAll(t)
	for _, s := range all {
		if lines := fset.File(s.file.Pos()).LineCount(); !s.test && lines > 600 {
			t.Errorf("%s has %d lines: split it by responsibility", s.name, lines)
		}
	}
}

func TestPackagesHaveComments(t *testing.T) {
	_, all := parseAll(t)
	commented := map[string]bool{}
	for _, s := range all {
		if !s.test {
			commented[s.pkg] = commented[s.pkg] || s.file.Doc != nil
		}
	}
	for pkg, ok := range commented {
		if !ok {
			t.Errorf("package %s has no package comment", pkg)
		}
	}
}
