//go:build full

package nodetest_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api/client"
)

// A job replaces the files that the node reads and writes for it with symlinks and pipes. The node
// neither exposes nor modifies their targets, and reports the true exit code. Only a job that runs
// under the node's account can reach its records at all.
func TestJobsThatReplaceTheirOwnFiles(t *testing.T) {
	needs.Slow(t)
	t.Run("with the person's account", func(t *testing.T) {
		needs.Root(t)
		replaceOwnFiles(t, peoplesLab(t), false)
	})
	t.Run("with the node's account", func(t *testing.T) { replaceOwnFiles(t, nodetest.Start(t, 1).Nodes[0], true) })
}

func replaceOwnFiles(t *testing.T, m *nodetest.Node, reachesRecords bool) {
	const secret = "Error: not for the job\n"
	eve := newPerson(t, m, "eve")
	token, err := datadir.ReadToken(m.DataDir())
	if err != nil {
		t.Fatal(err)
	}
	// Rejections are expected.
	once, err := client.New(client.Options{URL: eve.URL(), Token: token, RetryFor: 1})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, script string
		losesExit    bool
	}{
		{"output by a link", `ln -sf "$to/out.log" "$records/out.log"`, false},
		{"output by a pipe", `rm "$records/out.log"; mkfifo "$records/out.log"`, false},
		{"exit record", `ln -sf "$to/out.log" "$records/exit.json"`, true},
		{"other records", `for f in pid.json attempt.json renames.json supervisor.log; do ln -sf "$to/out.log" "$records/$f"; done`, false},
		{"tombstone", `ln -s "$to/new" "$records/tombstone"`, false},
		{"run directory", `mv "$PWD" "$PWD.old" && ln -s "$to" "$PWD"`, false},
		{"files of the run", `rmdir checkpoints; ln -s "$to" checkpoints; ln -s "$to" .cvlab-previous
			for f in system.jsonl metrics.csv .cvlab-token; do ln -sf "$to/out.log" $f; done`, false},
	} {
		if c.losesExit && reachesRecords {
			continue // retried much later; see the executor's TestJobReplacesItsExitRecord
		}
		to := t.TempDir()
		file := filepath.Join(to, "out.log")
		if err := os.WriteFile(file, []byte(secret), 0o600); err != nil {
			t.Fatal(err)
		}
		id := eve.submit(fmt.Sprintf("to=%q records=%q/$CVLAB_FENCE_TOKEN\n%s\nexit 7", to, m.DataDir()+"/attempts", c.script))
		d := m.WaitStatus(id, fsm.Failed)
		if d.ExitCode == nil || *d.ExitCode != 7 {
			t.Errorf("%s: it ends with %q", c.name, d.Message)
		}
		shown, err := json.Marshal(d)
		if err != nil {
			t.Fatal(err)
		}
		if out, err := once.Logs(t.Context(), id, client.LogOptions{}); err == nil {
			text, err := io.ReadAll(out)
			if err = errors.Join(err, out.Close()); err != nil {
				t.Fatal(err)
			}
			shown = append(shown, text...)
		} else if !reachesRecords {
			t.Errorf("%s: %v", c.name, err)
		}
		if strings.Contains(string(shown), strings.TrimSpace(secret)) {
			t.Errorf("%s: the node shows what the link leads to: %q", c.name, d.Message)
		}
		files, _ := once.Files(t.Context(), client.FilesQuery{ID: id})
		for _, f := range files.Files {
			if int(f.Size) == len(secret) {
				t.Errorf("%s: the node lists %s", c.name, f.Path)
			}
		}
		t.Cleanup(func() { // the records are closed after the final report
			all, _ := os.ReadDir(to)
			if text, err := os.ReadFile(file); err != nil || string(text) != secret || len(all) != 1 {
				t.Errorf("%s: the node has written through the link: %v, %q, %v", c.name, all, text, err)
			}
		})
	}
}
