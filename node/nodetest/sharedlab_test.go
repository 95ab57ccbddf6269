//go:build full

package nodetest_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

// sharedLab is one machine that several users compete for. Its jobs block until the test releases
// them.
type sharedLab struct {
	*nodetest.Node
	t     *testing.T
	gates string
}

// prelude defines "await NAME" for scripts, which waits for sharedLab.open. A job that the test
// leaves behind exits when the directory is removed.
const prelude = `await() {
	touch "$GATES/at-$CVLAB_EXPERIMENT-$CVLAB_ATTEMPT"
	until [ -e "$GATES/$CVLAB_EXPERIMENT-$1" ]; do [ -d "$GATES" ] || exit 1; sleep 0.05; done
}
use() { echo $1 > $CVLAB_RUN_DIR/.cvlab-gpu-memory; }
`

// newSharedLab starts a lab with GPUs of the given sizes in GiB.
func newSharedLab(t *testing.T, sizes ...uint64) *sharedLab {
	t.Helper()
	var gpus []string
	for i, size := range sizes {
		gpus = append(gpus, fmt.Sprintf(`{"index": %d, "memory_total": %d}`, i, size<<30))
	}
	file := filepath.Join(t.TempDir(), "gpus.json")
	if err := os.WriteFile(file, []byte(`{"gpus": [`+strings.Join(gpus, ",")+`]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	lab := nodetest.Start(t, 1, func(_ int, o *node.Options) { o.SimulatedFile = file })
	return &sharedLab{Node: lab.Nodes[0], t: t, gates: t.TempDir()}
}

// submit requests one GPU unless r specifies otherwise, and returns the first experiment.
func (l *sharedLab) submit(user, script string, r api.AddRequest) uint64 {
	l.t.Helper()
	r.Command = []string{"sh", "-c", prelude + script}
	r.Env = map[string]string{"GATES": l.gates}
	if r.Config != "" {
		r.Command = nil
		r.Config = fmt.Sprintf("%s\ncvlab: {command: [sh, -c, %q]}", r.Config, prelude+script)
	}
	if r.GPUs == nil {
		r.GPUs = new(1)
	}
	added, err := newPerson(l.t, l.Node, user).Add(l.t.Context(), r)
	if err != nil {
		l.t.Fatal(err)
	}
	return added.Experiments[0].ID
}

// start submits a script and waits until it reaches its first await.
func (l *sharedLab) start(user, script string, r api.AddRequest) uint64 {
	l.t.Helper()
	id := l.submit(user, script, r)
	l.reached(id, 1)
	return id
}

// reached waits until an attempt reaches its first await.
func (l *sharedLab) reached(id uint64, attempt int) {
	l.t.Helper()
	waitFile(l.t, filepath.Join(l.gates, fmt.Sprintf("at-%d-%d", id, attempt)))
}

func (l *sharedLab) open(id uint64, gate string) {
	l.t.Helper()
	if err := os.WriteFile(filepath.Join(l.gates, fmt.Sprintf("%d-%s", id, gate)), nil, 0o600); err != nil {
		l.t.Fatal(err)
	}
}

// complete lets an experiment finish, and checks that its earlier attempts ended with the given
// classes.
func (l *sharedLab) complete(id uint64, earlier ...fsm.Class) []*fsm.Attempt {
	l.t.Helper()
	l.open(id, "end")
	l.WaitStatus(id, fsm.Completed)
	attempts := l.attempts(id)
	var classes []fsm.Class
	for _, a := range attempts[:len(attempts)-1] {
		classes = append(classes, a.Class)
	}
	if !slices.Equal(classes, earlier) {
		l.t.Fatalf("experiment %d completed after attempts that ended as %q, want %q", id, classes, earlier)
	}
	return attempts
}

func (l *sharedLab) attempts(id uint64) []*fsm.Attempt { return slices.Collect(l.View().Attempts(id)) }

// firstEnded waits until an experiment's first attempt has ended.
func (l *sharedLab) firstEnded(id uint64) *fsm.Attempt {
	l.t.Helper()
	until(l.t, "the end of the first attempt", func(context.Context) bool {
		attempts := l.attempts(id)
		return len(attempts) > 0 && !attempts[0].Open()
	})
	return l.attempts(id)[0]
}

// wantAfter checks that one attempt was assigned after another one ended.
func (l *sharedLab) wantAfter(later, earlier *fsm.Attempt) {
	l.t.Helper()
	if later.Token.Index < earlier.EndIndex {
		l.t.Errorf("attempt %d of experiment %d did not wait for experiment %d", later.Number, later.Experiment, earlier.Experiment)
	}
}
