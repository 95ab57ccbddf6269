//go:build full

package archtest

import (
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

const guide = "ui/docs/dev/code.md"

// entry is a name in the layout diagram of the code guide.
type entry struct {
	dir     string
	subtree bool // written as dir/*
	row     int  // counted from the top
}

type diagram []entry

// readDiagram parses the rows "│ tree │ entries │ remark" of the layout diagram. An empty first
// cell continues the tree above it.
func readDiagram(t *testing.T) diagram {
	t.Helper()
	page, err := os.ReadFile(path.Join(root, guide))
	if err != nil {
		t.Fatal(err)
	}
	var (
		d    diagram
		tree string
	)
	for row, line := range strings.Split(string(page), "\n") {
		cells := strings.Split(line, "│")
		if len(cells) != 4 {
			continue
		}
		if name := strings.TrimSpace(cells[1]); name != "" {
			tree = name
		}
		for name := range strings.FieldsSeq(cells[2]) {
			dir, subtree := strings.CutSuffix(name, "/*")
			d = append(d, entry{path.Join(tree, dir), subtree, row})
		}
	}
	return d
}

// find returns the most specific entry that covers pkg.
func (d diagram) find(pkg string) (found entry, ok bool) {
	for _, e := range d {
		if (e.dir == pkg || (e.subtree && within(pkg, e.dir))) && len(e.dir) > len(found.dir) {
			found = e
			ok = true
		}
	}
	return found, ok
}

// allows reports whether the package from may import the package to.
func (d diagram) allows(from, to string) bool {
	a, okA := d.find(from)
	b, okB := d.find(to)
	return okA && okB && (a == b || a.row < b.row)
}

func TestDiagramCoversEveryPackage(t *testing.T) {
	d := readDiagram(t)
	_, all := parseAll(t)
	used := map[entry]bool{}
	seen := map[string]bool{}
	for _, s := range all {
		e, ok := d.find(s.pkg)
		if !ok && !seen[s.pkg] {
			t.Errorf("package %s is missing from the diagram in %s", s.pkg, guide)
		}
		used[e], seen[s.pkg] = true, true
	}
	for _, e := range d {
		if !used[e] {
			t.Errorf("the diagram in %s names %s, which matches no package", guide, e.dir)
		}
	}
}

func treeOf(pkg string) string {
	tree, _, _ := strings.Cut(pkg, "/")
	return tree
}

func TestImportsFollowTheDiagram(t *testing.T) {
	d := readDiagram(t)
	if d.allows("fsm", "node") || d.allows("fsm/spec", "fsm/sched") || !d.allows("node", "fsm") {
		t.Fatalf("the diagram in %s was not read as layers", guide)
	}
	_, all := parseAll(t)
	for _, s := range all {
		for _, p := range s.imports() {
			to, ours := strings.CutPrefix(p, module)
			// Tests may use their own tree and the test helpers. Browser tests start whole nodes.
			helper := to == "executor/testlib/needs" || to == "executor/testlib/leaks"
			exempt := s.test && (treeOf(to) == treeOf(s.pkg) || helper || s.pkg == "ui/browser")
			if ours && !exempt && !d.allows(s.pkg, to) {
				t.Errorf("%s imports %s, which is not below it in %s", s.name, to, guide)
			}
		}
	}
}

func TestPackagesOfOneTreeAreInternal(t *testing.T) {
	_, all := parseAll(t)
	shared := map[string]bool{} // of each imported package
	for _, s := range all {
		for _, p := range s.imports() {
			if to, ours := strings.CutPrefix(p, module); ours && to != s.pkg {
				shared[to] = shared[to] || treeOf(to) != treeOf(s.pkg)
			}
		}
	}
	for pkg, isShared := range shared {
		if !isShared && !strings.Contains(pkg, "/internal/") {
			t.Errorf("only %s imports %s: move it under internal", treeOf(pkg), pkg)
		}
	}
}

// owners lists the directories that may import a library outside tests. The benchmarks use raft
// directly to measure the bare library.
var owners = map[string][]string{
	"github.com/hashicorp/raft":        {"cluster/internal/consensus", "cluster/raftlog", "cmd/bench"},
	"github.com/hashicorp/raft-boltdb": {"cluster/raftlog", "cmd/bench"},
	"github.com/hashicorp/memberlist":  {"cluster/membership"},
	"github.com/opencontainers":        {"executor/cgroup"},
	"github.com/tidwall/btree":         {"fsm"},
	"github.com/ncruces/go-sqlite3":    {"cluster/runs/metrics/mlflowdb"},
	"github.com/gorilla/mux":           {"ui/server"},
	"github.com/NVIDIA/go-nvml":        {"node/internal/gpu"},
	"github.com/evanw/esbuild":         {"ui/build"},
	"github.com/yuin/goldmark":         {"ui/docs"},
	"github.com/chromedp":              {"cmd/animation"},
	"github.com/klauspost/compress":    {"cluster/archive/internal/store", "cluster/archive/treesync", "fsm"},
	"lukechampine.com/blake3":          {"cluster/archive/internal/store"},
	"github.com/wneessen/go-mail":      {"node/internal/notify"},
	"github.com/modelcontextprotocol":  {"ui/assistant"},
	"github.com/c-bata/goptuna":        {"ui/analysis/search"},
	"github.com/jedib0t/go-pretty":     {"cmd/cvlab/internal/term"},
	"mvdan.cc/sh":                      {"fsm/spec/cmdline"},
	"go.uber.org/goleak":               {"executor/testlib/leaks"},
	"github.com/spf13/cobra":           {"cmd"},
}

func TestLibrariesHaveOwners(t *testing.T) {
	_, all := parseAll(t)
	for _, s := range all {
		owns := func(dir string) bool { return within(s.pkg, dir) }
		for _, p := range s.imports() {
			for library, dirs := range owners {
				if !s.test && within(p, library) && !slices.ContainsFunc(dirs, owns) {
					t.Errorf("%s imports %s, which only %v may import", s.name, p, dirs)
				}
			}
		}
	}
}
