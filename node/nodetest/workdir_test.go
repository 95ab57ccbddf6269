//go:build full

package nodetest_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

// moveOnce runs an experiment whose first attempt fails on the first machine, and whose second
// completes on the second. It returns the output of the second.
func moveOnce(t *testing.T, l *nodetest.Lab) (api.Detail, string) {
	t.Helper()
	first, second := l.Nodes[0], l.Nodes[1]
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(first.Client().Drain(t.Context(), second.Name()))
	id := first.Run(`pwd -P; realpath "$CVLAB_CKPT_DIR"; echo $CVLAB_ATTEMPT >"$CVLAB_RUN_DIR/attempt"; [ $CVLAB_ATTEMPT = 2 ]`)
	first.WaitStatus(id, fsm.Failed)
	check(first.Client().Drain(t.Context(), first.Name()))
	check(first.Client().Resume(t.Context(), second.Name()))
	first.Propose("root", &fsm.Retry{Experiments: []uint64{id}})
	d := first.WaitStatus(id, fsm.Completed)
	for n, m := range map[string]*nodetest.Node{"1": first, "2": second} {
		for _, name := range []string{n, "work"} {
			if got, err := os.ReadFile(filepath.Join(m.DataDir(), "runs/1", name, "attempt")); string(got) != n+"\n" {
				t.Errorf("runs/1/%s on %s has attempt %q (%v), want %s", name, m.Name(), got, err, n)
			}
		}
	}
	return d, first.Output(id)
}

func TestAttemptsShareTheirPath(t *testing.T) {
	needs.Root(t)
	l := nodetest.Start(t, 2)
	d, got := moveOnce(t, l)
	work := filepath.Join(l.Nodes[0].DataDir(), "runs/1/work")
	if want := work + "\n" + work + "/checkpoints\n"; got != want || d.WorkDir != work || d.Attempts[1].Displaced != "" {
		t.Errorf("the second attempt printed %q, want %q; work_dir is %q, displaced %q", got, want, d.WorkDir, d.Attempts[1].Displaced)
	}
}

func TestAnotherPathIsReported(t *testing.T) {
	l := nodetest.Start(t, 2, func(_ int, o *node.Options) {
		// As on a machine that forbids namespaces, no mount can be set up.
		o.Supervisor = append([]string{"/bin/sh", "-c", `[ "$1" != --stage ] && exec "$0" supervise "$@"`}, os.Args[0])
	})
	d, got := moveOnce(t, l)
	local := filepath.Join(l.Nodes[1].DataDir(), "runs/1/work")
	why := d.Attempts[1].Displaced
	// Without root, a note on files that other tests wrote in the home directory may come first.
	ranLocally := slices.Contains(strings.Split(got, "\n"), local)
	if !ranLocally || !strings.Contains(why, local) || !strings.Contains(why, "--data") {
		t.Errorf("the second attempt printed %q and is reported as %q, want %s", got, why, local)
	}
}

func TestUsersWithoutAnAccountHaveAName(t *testing.T) {
	needs.Root(t)
	m := peoplesLab(t)
	for name, want := range map[string]string{"invited": "invited", "root": "root", "새 사람": "새_사람"} {
		if got := newPerson(t, m, name).says(`whoami; id -gn; [ "$(getent passwd $(id -u) | cut -d: -f6)" = "$HOME" ]`); got != want+"\n"+want+"\n" {
			t.Errorf("%s is called %q, want %s", name, got, want)
		}
	}
}
