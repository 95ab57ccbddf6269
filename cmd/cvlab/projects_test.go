//go:build full

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

func TestAMemberOrganizesHerRuns(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1)
	m, _ := l.leader()
	ana := newPerson(t, "CVLAB_SERVER_URL=http://"+m.HTTP, "CVLAB_TOKEN="+l.tokenOf("ana"))
	root := filepath.Join(ana.home, "vision")
	l.must(os.MkdirAll(filepath.Join(root, "sub"), 0o755))
	l.must(os.Symlink(root, filepath.Join(ana.home, "link")))
	config := filepath.Join(ana.home, "own.yaml")
	l.must(os.WriteFile(config, []byte("project: default\ncvlab: {command: 'true'}\n"), 0o644))
	// want runs a command in a directory of her home, and checks its standard output and error.
	want := func(dir, line string, code int, text string) {
		t.Helper()
		cmd, cancel := ana.command(strings.Fields(line)...)
		defer cancel()
		cmd.Dir = filepath.Join(ana.home, dir)
		out, _ := cmd.CombinedOutput() // the exit code is checked
		got := strings.Join(strings.Fields(string(out)), " ")
		if cmd.ProcessState.ExitCode() != code || !strings.Contains(got, text) {
			t.Fatalf("cvlab %s in %q: exit code %d, %q; want %d, %q", line, dir, cmd.ProcessState.ExitCode(), got, code, text)
		}
	}

	want("vision", "project show", exitUsage, "Missing project name")
	want("vision", "project use ..", exitUsage, "..")
	want("vision", "project use paper", 0, "go to project paper")
	want("link/sub", "project use", 0, "paper")
	want("vision/sub", "run --device cpu -- env lr=0.1", 0, "Using project paper (set for "+root+") run 1 added to the queue: env lr=0.1, in project paper")
	want("vision", "run --device cpu --project other -- true", 0, "in project other")
	want("vision", "run --device cpu "+config, 0, "run 3 added")
	want("", "show 3", 0, "project default")
	want("", "run --device cpu -- echo points<7> lr=0.2", 0, "queue: echo points<7> lr=0.2")
	for id := range uint64(4) {
		l.waitStatus(m, id+1, fsm.Completed)
	}
	if entries, _ := os.ReadDir(root); len(entries) != 1 {
		t.Errorf("the directory has %v", entries)
	}
	want("vision", "queue --all", 0, "2 true")
	want("vision", "project set --read points<{score}>", 0, "paper: 1 run")
	want("vision", "project show", 0, "paper: 1 run")

	for _, line := range []string{"queue --all", "show 4", "project show default"} {
		if out := ana.onTerminal(strings.Fields(line)...); !strings.Contains(out, "echo points<7> lr=0.2") || strings.Contains(out, "default-4") {
			t.Errorf("cvlab %s on a terminal:\n%s", line, out)
		}
	}
	want("", "rename default-4 baseline", 0, "Renamed run 4 to baseline")
	want("", "move baseline --project paper", 0, "moved to project paper: 4")
	want("", "move --project other project=paper", 0, "moved to project paper: 2")
	want("vision", "project show", 0, "paper: 3 runs")
	l.eventually(10*time.Second, "the moved run is read with its new project's rule", func() bool {
		_, isRead := l.get(m, 4).Metrics["score"]
		return isRead
	})
	want("vision", "table", 0, "Using project paper")
	want("", "move --status completed --project paper", exitUsage, "Missing")
	want("", "project readers paper --private", 0, "paper")
	want("", "move 4 project=default", exitFailed, "more users could read it")

	l.must(os.WriteFile(filepath.Join(root, "job.sh"), []byte("#!/bin/sh\n#SBATCH --time=5\ntrue\n"), 0o644))
	want("vision", "run --dry-run --sbatch job.sh", 0, "to project paper")

	want("vision/sub", "project use default", 0, "go to project default")
	want("vision/sub", "project use", 0, "default")
	want("vision", "project use", 0, "paper")
	want("vision", "project use default", 0, "go to project default")
	want("vision", "project use", 0, "default")
	l.must(os.WriteFile(filepath.Join(ana.home, ".config/cvlab/projects.yaml"), []byte("["), 0o600))
	want("vision", "run -- true", exitFailed, "correct or delete")
}
