//go:build full

package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// firstRelease is the commit whose files are exempt from the rules below, as they are from linters.
const firstRelease = "c9d313b"

// maxOperands is the length up to which a condition that mixes && and || is read at a glance.
const maxOperands = 4

// densityRules reject code that needs a second reading. bad and good are statements.
var densityRules = []struct {
	advice    string
	rejects   func(ast.Node) bool
	bad, good []string
}{{
	advice:  "&& next to ||: name a part, or add parentheses",
	rejects: mixesOperators,
	bad:     []string{"_ = a && b || c", "_ = a || b && c"},
	good:    []string{"_ = (a && b) || c", "_ = a && (b || c)"},
}, {
	advice:  "long condition with both && and ||: name its parts",
	rejects: isLongMixedCondition,
	bad:     []string{"_ = (a && b) || (c && d) || e"},
	good:    []string{"_ = (a && b) || (c && d)", "_ = a || b || c || d || e"},
}, {
	advice:  "several values in one assignment: put each on its own line",
	rejects: assignsUnrelatedValues,
	bad:     []string{"a, b := f(), 1", "a, b, c = 0, 0, 0", "x.a, x.b = y.a, y.b"},
	good:    []string{"a, b = b, a", "a, b := f(1), f(2)", "a, b = x[:i], x[i:]", "for i, n := 0, f(); i < n; i++ {}"},
}, {
	advice:  "map[bool] as a conditional expression: use if",
	rejects: indexesBoolMap,
	bad:     []string{"_ = map[bool]int{true: 1}[a]"},
	good:    []string{"for range map[bool]int{true: 1} {}"},
}, {
	advice:  "cmp.Or evaluates all its arguments: check each error, or use errors.Join to run every step",
	rejects: hidesSideEffect,
	bad:     []string{"_ = cmp.Or(err, f.Close())", "_ = cmp.Or(os.Remove(a), link(a))"},
	good:    []string{"_ = cmp.Or(err, ctx.Err())", "_ = cmp.Or(a, os.Getenv(b))", "_ = cmp.Or(a, name(b))"},
}}

func TestNewCodeIsNotDense(t *testing.T) {
	needs.Slow(t)
	fset, all := parseAll(t)
	isOld := filesOfFirstRelease(t)
	for _, s := range all {
		if isOld[s.name] {
			continue
		}
		for n := range ast.Preorder(s.file) {
			for _, rule := range densityRules {
				if rule.rejects(n) {
					t.Errorf("%s: %s", fset.Position(n.Pos()), rule.advice)
				}
			}
		}
	}
}

func TestDensityRules(t *testing.T) {
	for _, rule := range densityRules {
		for _, statement := range slices.Concat(rule.bad, rule.good) {
			f, err := parser.ParseExpr("func() {" + statement + "}")
			if err != nil {
				t.Fatal(err)
			}
			got := slices.ContainsFunc(slices.Collect(ast.Preorder(f)), rule.rejects)
			if want := slices.Contains(rule.bad, statement); got != want {
				t.Errorf("%q: rejected is %t, want %t", statement, got, want)
			}
		}
	}
}

// filesOfFirstRelease returns the current names of the Go files that the first release had. It
// detects renames as .ci/lint does.
func filesOfFirstRelease(t *testing.T) map[string]bool {
	t.Helper()
	git := func(args ...string) []string {
		out, err := exec.Command("git", append([]string{"-C", root}, args...)...).Output()
		if err != nil {
			needs.Missing(t, "this clone has no history back to %s: clone all of it", firstRelease)
		}
		return strings.Fields(string(out))
	}
	isOld := map[string]bool{}
	for _, name := range git("ls-files", "*.go") {
		isOld[name] = true
	}
	for _, name := range git("diff", "-l0", "--name-only", "--find-renames=30%", "--diff-filter=A", firstRelease, "--", "*.go") {
		delete(isOld, name)
	}
	return isOld
}

func isOperation(n ast.Node, op token.Token) bool {
	b, ok := n.(*ast.BinaryExpr)
	return ok && b.Op == op
}

func mixesOperators(n ast.Node) bool {
	if !isOperation(n, token.LOR) {
		return false
	}
	b := n.(*ast.BinaryExpr)
	return isOperation(b.X, token.LAND) || isOperation(b.Y, token.LAND)
}

func isLongMixedCondition(n ast.Node) bool {
	b, ok := n.(*ast.BinaryExpr)
	if !ok {
		return false
	}
	ands, ors := countOperators(b, token.LAND), countOperators(b, token.LOR)
	return ands > 0 && ors > 0 && ands+ors >= maxOperands
}

// countOperators counts op in a condition, but not inside its operands.
func countOperators(e ast.Expr, op token.Token) int {
	e = ast.Unparen(e)
	if !isOperation(e, token.LAND) && !isOperation(e, token.LOR) {
		return 0
	}
	b := e.(*ast.BinaryExpr)
	count := countOperators(b.X, op) + countOperators(b.Y, op)
	if b.Op == op {
		count++
	}
	return count
}

// assignsUnrelatedValues looks at the statements of a block or a case, because the header of an if
// or a for has room for only one statement.
func assignsUnrelatedValues(n ast.Node) bool {
	var statements []ast.Stmt
	switch n := n.(type) {
	case *ast.BlockStmt:
		statements = n.List
	case *ast.CaseClause:
		statements = n.Body
	case *ast.CommClause:
		statements = n.Body
	}
	return slices.ContainsFunc(statements, func(s ast.Stmt) bool {
		a, ok := s.(*ast.AssignStmt)
		if !ok || len(a.Rhs) < 2 {
			return false
		}
		isPair := len(a.Rhs) == 2 && origin(a.Rhs[0]) == origin(a.Rhs[1])
		return !isPair && !readsEarlierTarget(a)
	})
}

// origin returns the function that computes a value, the collection that holds it, or else the
// value.
func origin(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.CallExpr:
		return types.ExprString(e.Fun) + "()"
	case *ast.IndexExpr:
		return types.ExprString(e.X) + "[]"
	case *ast.SliceExpr:
		return types.ExprString(e.X) + "[]"
	}
	return types.ExprString(e)
}

// readsEarlierTarget reports whether an assignment must be simultaneous, as a swap must.
func readsEarlierTarget(a *ast.AssignStmt) bool {
	for i, target := range a.Lhs {
		name := types.ExprString(target)
		for _, value := range a.Rhs[i+1:] {
			for n := range ast.Preorder(value) {
				if e, ok := n.(ast.Expr); ok && types.ExprString(e) == name {
					return true
				}
			}
		}
	}
	return false
}

func indexesBoolMap(n ast.Node) bool {
	index, ok := n.(*ast.IndexExpr)
	return ok && strings.HasPrefix(types.ExprString(index.X), "map[bool]")
}

// hidesSideEffect reports whether a cmp.Or of errors calls a function after its first argument. It
// has no types, and recognizes errors by their names and by system calls.
func hidesSideEffect(n ast.Node) bool {
	or, ok := n.(*ast.CallExpr)
	if !ok || types.ExprString(or.Fun) != "cmp.Or" {
		return false
	}
	harmless := []string{"ctx.Err()", "context.Cause()", "errors.New()", "fmt.Errorf()", "os.Getenv()"}
	acts := func(arg ast.Expr) bool {
		_, isCall := arg.(*ast.CallExpr)
		return isCall && !slices.Contains(harmless, origin(arg))
	}
	isError := func(arg ast.Expr) bool {
		name := origin(arg)
		isSystem := strings.HasPrefix(name, "os.") || strings.HasPrefix(name, "unix.")
		return strings.HasSuffix(strings.ToLower(name), "err") || (isSystem && acts(arg))
	}
	return slices.ContainsFunc(or.Args, isError) && slices.ContainsFunc(or.Args[1:], acts)
}
