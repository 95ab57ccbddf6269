//go:build full

package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strconv"
	"testing"
)

// floor is fsm.Floor, the lowest state version at which a node does more than raise it.
const floor = 19

var (
	versionConstant = regexp.MustCompile(`^fsm\.Version(\d+)$`)
	stateVersion    = regexp.MustCompile(`\.Version\(\)$|\bStateVersion(\(\))?$`)
)

// isOldGate reports whether a node names a state version up to the floor, or compares with one.
func isOldGate(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.SelectorExpr:
		name := types.ExprString(n)
		m := versionConstant.FindStringSubmatch(name)
		return name == "fsm.Oldest" || (m != nil && upToFloor(m[1]))
	case *ast.BinaryExpr:
		compares := slices.Contains([]token.Token{token.EQL, token.NEQ, token.LSS, token.LEQ, token.GTR, token.GEQ}, n.Op)
		x, y := types.ExprString(ast.Unparen(n.X)), types.ExprString(ast.Unparen(n.Y))
		isGate := (stateVersion.MatchString(x) && upToFloor(y)) || (stateVersion.MatchString(y) && upToFloor(x))
		return compares && isGate
	}
	return false
}

func upToFloor(literal string) bool {
	n, err := strconv.Atoi(literal)
	return err == nil && n <= floor
}

// Only fsm, which replays old logs, may depend on the versions up to the floor.
func TestNoOldVersionsOutsideFSM(t *testing.T) {
	fset, all := parseAll(t)
	for _, s := range all {
		for n := range ast.Preorder(s.file) {
			if !within(s.pkg, "fsm") && isOldGate(n) {
				t.Errorf("%s: %s: the state version is at least fsm.Floor here; delete the gate", fset.Position(n.Pos()), types.ExprString(n.(ast.Expr)))
			}
		}
	}
}

func TestOldVersionsAreDetected(t *testing.T) {
	for sample, want := range map[string]bool{
		"fsm.Version2":                 true,
		"f(fsm.Version19)":             true,
		"fsm.Oldest":                   true,
		"n.View().Version() >= 19":     true,
		"17 > (status.StateVersion)":   true,
		"c.StateVersion() == 11":       true,
		"v.Version() < fsm.Floor":      false,
		"v.Version() >= fsm.Version20": false,
		"status.StateVersion < 20":     false,
		"v.Version() + 1":              false,
		"manifest.Version == 1":        false,
	} {
		x, err := parser.ParseExpr(sample)
		if err != nil {
			t.Fatal(err)
		}
		if got := slices.ContainsFunc(slices.Collect(ast.Preorder(x)), isOldGate); got != want {
			t.Errorf("%s: detected %t, want %t", sample, got, want)
		}
	}
}
