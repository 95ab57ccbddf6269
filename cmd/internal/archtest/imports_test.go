package archtest

import (
	"slices"
	"strings"
	"testing"
)

// trees lists the top-level directories in dependency order, highest first.
var trees = []string{"cmd", "node", "ui", "cluster", "executor", "fsm"}

func treeOf(pkg string) int {
	return slices.IndexFunc(trees, func(tree string) bool { return within(pkg, tree) })
}

func TestImportsPointDown(t *testing.T) {
	_, all := parseAll(t)
	for _, s := range all {
		for _, p := range s.imports() {
			to, ours := strings.CutPrefix(p, module)
			if ours && !s.test && treeOf(to) < treeOf(s.pkg) {
				t.Errorf("%s imports %s, which is above it", s.name, to)
			}
		}
	}
}
