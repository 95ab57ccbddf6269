//go:build full

package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/ui/api"
)

// submitWithDatasets passes the option through the REST API and, with code, through the CLI.
const submitWithDatasets = `
import pathlib
from cvlab_client import Lab

pathlib.Path("src").mkdir()
pathlib.Path("src/train.sh").write_text("cat data/pets/cat.txt")
for command, code in [("cat data/pets/cat.txt", None), ("sh train.sh", "src")]:
    run = Lab().submit(command, code=code, device="cpu", datasets=["pets"]).wait(120)
    assert run.status == "completed" and "meow" in run.logs(), run.logs()
`

func TestDatasetCommands(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1, "--cpu-slots", "2")
	m := l.machines[0]
	other := l.machine("m2")
	other.join(m, l.joinToken(1, time.Hour))
	dir := filepath.Join(t.TempDir(), "내 사진")
	l.must(os.Mkdir(dir, 0o755))
	l.must(os.WriteFile(filepath.Join(dir, "cat.txt"), []byte("meow\n"), 0o644))
	l.must(os.WriteFile(filepath.Join(dir, ".netrc"), []byte("machine example.org login a password b\n"), 0o600))
	say := strings.Fields

	m.expect(t, 0, say("dataset list"), "No datasets")
	m.expect(t, exitFailed, []string{"dataset", "add", "pets", dir + "x"}, "does not exist on this machine (m1)")
	m.expect(t, exitFailed, []string{"dataset", "add", "pets", dir + "x", "--machine", "m2"}, "m2", "check the path")
	m.expect(t, 0, []string{"dataset", "add", "pets", dir + "/"}, "version 1 of dataset pets: 1 file, 5 B in m1:"+dir, ".netrc is not copied")
	m.expect(t, 0, say("dataset update pets"), "unchanged at version 1")
	m.expect(t, 0, say("dataset share pets --project a,b"), "shared with project a,b")
	m.expect(t, 0, say("dataset sync pets"), "Version 1 of dataset pets is on m1, m2")
	m.expect(t, 0, say("dataset pin pets m2"), "is pinned on m2")
	m.expect(t, 0, say("dataset show pets"), "m1:"+dir, "pinned")
	m.expect(t, 0, say("dataset unpin pets"), "Unpinned")
	m.expect(t, exitFailed, say("dataset sync pets m9"), "m9")
	m.expect(t, exitFailed, say("dataset show cats"), "cvlab dataset list")
	m.expect(t, 0, []string{"__complete", "dataset", "sync", "pets", "m1", ""}, "m2\n")
	m.expect(t, 0, []string{"__complete", "run", "--dataset", ""}, "pets\tm1:")

	var listed api.DatasetsAnswer
	l.must(json.Unmarshal([]byte(m.must("dataset", "list", "--json")), &listed))
	if len(listed.Datasets) != 1 || listed.Datasets[0].Path != dir || len(listed.Machines) != 2 {
		t.Errorf("list --json = %+v", listed)
	}

	t.Run("python", func(t *testing.T) {
		l.must(os.WriteFile(filepath.Join(l.dir, "cvlab_client.py"), []byte(m.must("example", "client")), 0o644))
		m.must("dataset", "share", "pets", "--lab")
		python := exec.CommandContext(t.Context(), needs.Python(t, "json"), "-c", submitWithDatasets)
		python.Dir = l.dir
		python.Env = append(processes.Environment(), "CVLAB_SERVER_URL=http://"+m.HTTP, "CVLAB_TOKEN="+l.tokenOf("ana"),
			"HOME="+l.dir, "PATH="+filepath.Dir(testProgram.path)+":"+os.Getenv("PATH"))
		if out, err := python.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	})

	m.expect(t, 0, say("dataset rm pets"), "the original in m1:"+dir+" is untouched")
	if text, err := os.ReadFile(filepath.Join(dir, "cat.txt")); err != nil || string(text) != "meow\n" {
		t.Errorf("after rm, the original has %q, %v", text, err)
	}
}
