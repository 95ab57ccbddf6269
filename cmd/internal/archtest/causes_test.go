//go:build full

package archtest

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strconv"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm/message"
)

// A decision that inspects a message breaks unnoticed when the message is split or replaced.
func TestDecisionsDoNotInspectMessages(t *testing.T) {
	needs.Slow(t)
	const advice = "return a typed cause with the message, or decode it with message.Causes"
	fset, all := parseAll(t)
	for _, s := range all {
		if s.test || s.pkg == "fsm/message" {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CallExpr:
				if method, ok := n.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "Code" && len(n.Args) == 0 {
					t.Errorf("%s: use of a message's code: %s", fset.Position(n.Pos()), advice)
				}
			case *ast.BinaryExpr:
				if isNewMessage(n.X) || isNewMessage(n.Y) {
					t.Errorf("%s: comparison with a new message: %s", fset.Position(n.Pos()), advice)
				}
			}
			return true
		})
	}
}

func isNewMessage(x ast.Expr) bool {
	call, ok := x.(*ast.CallExpr)
	return ok && types.ExprString(call.Fun) == "message.New"
}

// Every code in a message.Causes is in the catalog, and the program still creates it. Replacing a
// message thus fails here until its decoders know the new one.
func TestDecodedMessagesExist(t *testing.T) {
	onlyInReleases := []string{"layer.discarded", "resume.file_reverted", "resume.file_left_out"}
	catalog, err := message.Source(message.English)
	if err != nil {
		t.Fatal(err)
	}
	fset, all := parseAll(t)
	var keys []ast.Expr
	created := map[string]bool{} // also has the codes that are passed through a variable
	for _, s := range all {
		if s.test {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if table, ok := n.(*ast.CompositeLit); ok && isCauses(table.Type) {
				for _, entry := range table.Elts {
					keys = append(keys, entry.(*ast.KeyValueExpr).Key)
				}
				return false
			}
			created[stringOf(n)] = true
			return true
		})
	}
	if len(keys) == 0 {
		t.Fatal("found no message.Causes")
	}
	for _, key := range keys {
		where := fset.Position(key.Pos())
		switch code := stringOf(key); {
		case catalog[code] == "":
			t.Errorf("%s: %s is not a literal code from fsm/message/en", where, types.ExprString(key))
		case !created[code] && !slices.Contains(onlyInReleases, code):
			t.Errorf("%s: nothing creates %s: decode its successor too, and list it in onlyInReleases", where, code)
		}
	}
}

func isCauses(typ ast.Expr) bool {
	generic, ok := typ.(*ast.IndexExpr)
	return ok && types.ExprString(generic.X) == "message.Causes"
}

// stringOf returns the value of a string literal, or "" for any other node.
func stringOf(n ast.Node) string {
	literal, ok := n.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return ""
	}
	text, _ := strconv.Unquote(literal.Value) // the parser has checked it
	return text
}
