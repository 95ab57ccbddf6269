//go:build full

package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// fillScratch checks that the scratch directory is empty, and leaves what is hard to remove in it.
const fillScratch = `set -e; cd "$CVLAB_SCRATCH"; [ -z "$(ls -A)" ]
mkdir -p a/b; echo cached >a/b/features; ln -s "$CVLAB_RUN_DIR" a/link; echo kept >a/link/result
chmod 500 a/b a .; cd "$CVLAB_RUN_DIR"
`

// awaitNoScratch waits until a machine has no scratch directory, in use or discarded.
func awaitNoScratch(t *testing.T, m *nodetest.Node) {
	t.Helper()
	until(t, "the removal of all scratch directories", func(context.Context) bool {
		used, _ := filepath.Glob(m.DataDir() + "/runs/*/*/scratch") // the patterns are valid
		discarded, _ := filepath.Glob(m.DataDir() + "/runs/.scratch-*")
		return len(used)+len(discarded) == 0
	})
}

func TestScratchLastsAsLongAsItsAttempt(t *testing.T) {
	t.Parallel()
	l := newSharedLab(t, 24)
	id := l.start("ana", fillScratch+`echo "$CVLAB_SCRATCH/a/b/features"; await end; cat "$CVLAB_SCRATCH/a/b/features"`, api.AddRequest{})
	l.Stop()
	l.Start()
	l.WaitStatus(id, fsm.Running)
	session, err := newPerson(t, l.Node, "ana").Exec(t.Context(), id, api.ExecRequest{Command: []string{"sh", "-c", `cat "$CVLAB_SCRATCH/a/b/features"`}})
	if err != nil || session.Stdout != "cached\n" {
		t.Errorf("a session gets %+v, %v", session, err)
	}
	wantNoScratchFiles := func() {
		t.Helper()
		listed, err := l.Client().Files(t.Context(), client.FilesQuery{ID: id})
		if text := fmt.Sprintf("%+v", listed); err != nil || strings.Contains(text, "features") || !strings.Contains(text, "result") {
			t.Errorf("the run's files are %s, %v", text, err)
		}
	}
	wantNoScratchFiles()
	l.complete(id)
	awaitNoScratch(t, l.Node)
	wantNoScratchFiles()
	if got := l.Output(id); !strings.HasPrefix(got, l.DataDir()) || !strings.HasSuffix(got, "\ncached\n") {
		t.Errorf("the run printed %q", got)
	}
}

func TestScratchIsRemovedAfterAnOutage(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*nodetest.Node){"restart": (*nodetest.Node).Start, "reboot": (*nodetest.Node).Reboot} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newSharedLab(t, 24)
			id := l.start("ana", fillScratch+"await end", api.AddRequest{})
			records := filepath.Join(l.DataDir(), "attempts", l.attempts(id)[0].Token.String())
			l.Stop()
			l.open(id, "end")
			until(t, "the end of the supervisor", func(context.Context) bool {
				alive, err := supervisor.Alive(records)
				return err == nil && !alive
			})
			// A power cut takes the exit record, and interrupts the removal of an earlier
			// directory.
			err := os.MkdirAll(l.DataDir()+"/runs/.scratch-earlier/a", 0o700)
			if name == "reboot" {
				err = errors.Join(err, os.Remove(filepath.Join(records, supervisor.ExitFile)))
			}
			if err != nil {
				t.Fatal(err)
			}
			start(l.Node)
			l.WaitStatus(id, fsm.Completed)
			awaitNoScratch(t, l.Node)
		})
	}
}

func TestEachRankAndAttemptHasItsOwnScratch(t *testing.T) {
	t.Parallel()
	l, lab := twoMachines(t)
	id := l.submit("ana", fillScratch+`touch $GATES/$CVLAB_EXPERIMENT-wrote-$CVLAB_ATTEMPT-$NODE_RANK
		await wrote-$CVLAB_ATTEMPT-$((1 - NODE_RANK)); [ $CVLAB_ATTEMPT = 2 ]`, api.AddRequest{Nodes: 2, Retries: new(1)})
	l.WaitStatus(id, fsm.Completed)
	for _, m := range lab.Nodes {
		awaitNoScratch(t, m)
	}
}

func TestScratchIsPrivate(t *testing.T) {
	needs.Root(t)
	m := peoplesLab(t)
	ana, bob := newPerson(t, m, "ana"), newPerson(t, m, "bob")
	id := ana.submit(fillScratch + `touch ready; exec tail -f /dev/null`)
	waitFile(t, filepath.Join(m.DataDir(), "runs", fmt.Sprint(id), "work/ready"))
	file := filepath.Join(m.DataDir(), "runs", fmt.Sprint(id), "state-1/scratch/a/b/features")
	got := strings.Fields(bob.says(`stat -c %a "$CVLAB_SCRATCH"; cat ` + file + ` 2>/dev/null || echo denied`))
	if !fsutil.Exists(file) || !slices.Equal(got, []string{"700", "denied"}) {
		t.Errorf("bob's run says %q", got)
	}
	if _, err := ana.Cancel(t.Context(), id, ""); err != nil {
		t.Fatal(err)
	}
	m.WaitStatus(id, fsm.Cancelled)
	awaitNoScratch(t, m)
}
