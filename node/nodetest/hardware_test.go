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

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

// submitSeeds submits a sweep of a script with count runs, and returns their IDs.
func submitSeeds(t *testing.T, m *nodetest.Node, count int, script string) (ids []uint64) {
	t.Helper()
	seeds := strings.Split("abcdefghijklmnopqrst"[:count], "")
	added, err := m.Client().Add(t.Context(), api.AddRequest{
		Config: fmt.Sprintf("seed: [%s]\ncvlab: {command: [sh, -c, %q, '{seed}']}\n", strings.Join(seeds, ", "), script), GPUs: new(1),
	})
	if err != nil || len(added.Experiments) != count {
		t.Fatalf("submitted %d experiments, %v", len(added.Experiments), err)
	}
	for _, e := range added.Experiments {
		ids = append(ids, e.ID)
	}
	return ids
}

func TestASweepAvoidsAGPUWithoutKernels(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gpus.json")
	if err := os.WriteFile(file, []byte(`{"count": 4, "gpus": [{"index": 0, "name": "RTX 5090", "capability": "12.0", "memory_total": 34359738368}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	m := nodetest.Start(t, 1, func(_ int, o *node.Options) { o.SimulatedFile = file }).Nodes[0]
	const fail = `echo "RuntimeError: CUDA error: no kernel image is available for execution on the device"; exit 1`
	attempts := 0
	for _, id := range submitSeeds(t, m, 20, `case $CVLAB_GPU_UUIDS in *-0) `+fail+`; esac`) {
		attempts += len(m.WaitStatus(id, fsm.Completed).Attempts)
	}
	if attempts != 21 {
		t.Errorf("the sweep took %d attempts, want 21", attempts)
	}
	devices, err := m.Client().Devices(t.Context())
	if err != nil || devices[0].GPUs[0].Capability != "12.0" || devices[0].GPUs[1].Capability != "8.6" {
		t.Errorf("the devices are %+v, %v", devices, err)
	}

	d := m.WaitStatus(m.Run(fail), fsm.Failed)
	if len(d.Attempts) != 2 || !strings.Contains(d.Message, "no kernel image") || !strings.Contains(d.Message, "no other GPU") {
		t.Errorf("a run that no GPU suits ended after %d attempts with %q", len(d.Attempts), d.Message)
	}
}

func TestAFailingSweepIsHeldAndShowsItsErrorOnce(t *testing.T) {
	t.Parallel()
	l := nodetest.Start(t, 2)
	m := l.Leader()
	gate := filepath.Join(t.TempDir(), "gate")
	// The runs wait until both machines have one, and only the first two end before the hold.
	ids := submitSeeds(t, m, 6, `case $0 in a|b) gate=`+gate+`;; *) gate=`+gate+`2;; esac
		until [ -e $gate ]; do sleep 0.05; done; echo "ValueError: unknown key learning_rat=0.$CVLAB_EXPERIMENT"; exit 1`)
	open := func(path string) {
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	m.WaitStatus(ids[0], fsm.Running)
	m.WaitStatus(ids[1], fsm.Running)
	open(gate)
	m.WaitStatus(ids[5], fsm.Held)
	sweep, err := m.Client().Sweep(t.Context(), ids[0])
	if f := sweep.Failure; err != nil || f == nil || f.Count != 2 || f.HeldUntil == nil || !slices.Equal(f.Nodes, []string{"m1", "m2"}) ||
		f.Error != "ValueError: unknown key learning_rat=0.1" {
		t.Errorf("the sweep's failure is %+v, %v", f, err)
	}
	open(gate + "2")
	if _, err := m.Client().Bulk(t.Context(), api.BulkRequest{Action: "release", Select: &api.BulkSelect{Sweep: ids[0]}}); err != nil {
		t.Fatal(err)
	}
	for _, id := range ids {
		if d := m.WaitStatus(id, fsm.Failed); len(d.Attempts) != 1 {
			t.Errorf("experiment %d took %d attempts", id, len(d.Attempts))
		}
	}
}

// The nodes of a test share their file system, like machines with a shared home.
func TestASharedEnvironmentIsCheckedLikeACopy(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"gpus.json":              `{"platform": {"cuda": "11.4"}}`,
		"env/conda-meta/history": "",
		"env/lib/python3.12/site-packages/torch/version.py": "cuda = '13.0'\n",
	} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	l := nodetest.Start(t, 2, func(i int, o *node.Options) {
		if o.SimulatedGPUs = i; i == 1 {
			o.SimulatedFile = filepath.Join(dir, "gpus.json")
		}
	})
	m := l.Leader()
	until(t, "the driver's version in m2's replica", func(context.Context) bool {
		n := l.Nodes[1].View().Node(l.Nodes[1].ID())
		return n != nil && n.Platform.CUDA != ""
	})
	request := api.AddRequest{Command: []string{"/bin/true"}, GPUs: new(1), Environment: "m1:" + filepath.Join(dir, "env")}
	added, err := m.Client().Add(t.Context(), request)
	if err != nil {
		t.Fatal(err)
	}
	id := added.Experiments[0].ID
	until(t, "m2 to be excluded", func(context.Context) bool {
		why, err := m.Client().Why(t.Context(), id)
		return err == nil && strings.Contains(why.Sentence, "needs CUDA 13.0")
	})
	for a := range m.View().Attempts(id) {
		t.Errorf("attempt %d was assigned", a.Number)
	}
	request.Environment = filepath.Join(dir, "env") // as why suggests
	if added, err = m.Client().Add(t.Context(), request); err != nil {
		t.Fatal(err)
	}
	m.WaitStatus(added.Experiments[0].ID, fsm.Completed)
}
