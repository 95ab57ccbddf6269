//go:build full

package main

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

// A colleague is told how code gets shared. Afterwards he fetches a file of it, exports it and
// reruns it, without its owner's credentials and variables.
func TestAColleagueUsesSharedCode(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 1, "--cpu-slots", "2")
	m := l.machines[0]
	bo := m.member(l.tokenOf("bo"))
	const program = "echo \"threads=$THREADS seed=$SEED\"; cat .env lib/keys.py\n"
	src := t.TempDir()
	l.must(os.Mkdir(filepath.Join(src, "lib"), 0o755))
	for name, text := range map[string]string{"train.sh": program, ".env": "API_KEY=canary-0123456789\n", "lib/keys.py": "KEY = 'canary-0123456789'\n"} {
		l.must(os.WriteFile(filepath.Join(src, name), []byte(text), 0o644))
	}
	l.ended(m, m.added(t, "--gpus", "0", "--code", src, "--with", ".env", "--env", "THREADS=4", "--env", "SEED=3", "--", "sh", "train.sh"), fsm.Completed)

	got, nas := t.TempDir(), t.TempDir()
	for _, command := range [][]string{{"get", "1", "train.sh", "-o", got}, {"rerun", "1"}} {
		if _, said, code := bo.cvlab(command...); code == 0 || !strings.Contains(said, "cvlab project set default --share-code") {
			t.Errorf("%s: %d, %s", command, code, said)
		}
	}
	bo.must("project", "export", "default", "-o", nas)
	wantExported(t, nas, "1", map[string]string{"MISSING.txt": `withheld: "code"`})

	m.expect(t, 0, say("project set default --share-code"), "shared with the project's readers")
	bo.must("get", "1", "train.sh", "-o", got)
	bo.must("get", "1", "lib", "-o", got)
	const masked = "KEY = '*****************'\n"
	if files := l.readTree(os.DirFS(got), "."); !maps.Equal(files, map[string]string{"train.sh": program, "lib/keys.py": masked}) {
		t.Errorf("bo has fetched %q", files)
	}
	if _, said, code := bo.cvlab("get", "1", ".env", "-o", got); code == 0 {
		t.Errorf("bo has fetched .env: %s", said)
	}
	bo.must("project", "export", "default", "-o", nas)
	wantExported(t, nas, "1", map[string]string{"code/train.sh": program, "code/lib/keys.py": masked})

	if _, said, code := bo.cvlab("rerun", "1", "--env", "SEED=5"); code != 0 || !strings.Contains(said, "private variables THREADS;") {
		t.Fatalf("rerun: %d, %s", code, said)
	}
	l.ended(m, "2", fsm.Failed) // cat lacks .env
	if log := bo.must("logs", "2"); !strings.Contains(log, "threads= seed=5") || !strings.Contains(log, masked) || strings.Contains(log, "canary") {
		t.Errorf("the rerun has printed %s", log)
	}
}
