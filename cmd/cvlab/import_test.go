//go:build full

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/ui/api"
)

// A node is killed while it takes in a thousand runs. The next import brings what is missing: each run is there once, with its files.
func TestImportGoesOnAfterAKill(t *testing.T) {
	needs.Machine(t)
	t.Parallel()
	l := newLab(t, 1, "--server-only")
	m := l.machines[0]
	const runs = 1200
	logs, old := filepath.Join(l.dir, "logs"), time.Now().Add(-time.Hour)
	l.must(os.MkdirAll(filepath.Join(logs, "cats"), 0o755))
	curves := func(i int) string { return fmt.Sprintf("step,loss\n1,0.5\n2,%d\n", i) }
	for i := range runs {
		for name, text := range map[string]string{".csv": curves(i), "_config.yaml": fmt.Sprintf("epochs: 2\nseed: %d\n", i)} {
			file := filepath.Join(logs, "cats", fmt.Sprint("r", i, name))
			l.must(os.WriteFile(file, []byte(text), 0o644))
			l.must(os.Chtimes(file, old, old))
		}
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	before := 0
	err := m.client().Import(ctx, api.ImportRequest{Dir: logs}, func(api.Imported) {
		if before++; before == 1 {
			l.must(m.Daemon().Process.Kill())
		}
	})
	if err == nil || before == runs {
		t.Fatalf("the import ended before the node was killed: %d runs, %v", before, err)
	}
	<-m.Daemon().Ended
	m.restart()
	m.expect(t, 0, say("project import %s", logs), " 0 skipped")

	seen := map[string]bool{}
	for line := range strings.Lines(m.must("project", "import", logs)) {
		var name string
		var id int
		if n, _ := fmt.Sscanf(line, "cats/%s already imported as run %d", &name, &id); n != 2 {
			continue
		}
		i := 0
		if _, err := fmt.Sscanf(name, "r%d", &i); err != nil || seen[name] || id < 1 || id > runs {
			t.Errorf("%q, %v; want each run once and no number above %d", line, err, runs)
		}
		seen[name] = true
		if got, err := os.ReadFile(filepath.Join(m.Dir, "runs", fmt.Sprint(id), "1", "logs", "cats", name+".csv")); string(got) != curves(i) {
			t.Errorf("the curves of %s are %q, %v", name, got, err)
		}
	}
	if len(seen) != runs {
		t.Errorf("%d runs are known, want %d", len(seen), runs)
	}
	if left, _ := filepath.Glob(filepath.Join(m.Dir, "runs", ".import-*")); len(left) > 0 {
		t.Errorf("the import has left %v", left)
	}
}
