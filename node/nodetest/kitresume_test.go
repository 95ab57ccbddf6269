//go:build full

package nodetest_test

import (
	"archive/zip"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/node/worker"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// The only machine with a checkout is drained in the middle of an epoch. The training continues on
// a machine without one, and ends like an undisturbed run. So does one that gets another epoch.
func TestKitContinuesElsewhere(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	const testdata = "../worker/internal/prepare/testdata/"
	python := needs.Python(t, "torch, yaml")
	kit := t.TempDir()
	read := func(name string) string {
		text, err := os.ReadFile(name)
		fixture.Must(t, err)
		return string(text)
	}
	fixture.Must(t, os.CopyFS(kit, os.DirFS(testdata+"standin")))
	for to, from := range map[string]string{"dataset/counted.py": testdata + "kit/counted.py", "model/line.py": "testdata/programs/kitmodel.py"} {
		name := filepath.Join(kit, "cvlabkit/component", to)
		fixture.Must(t, os.MkdirAll(filepath.Dir(name), 0o755))
		fixture.Must(t, os.WriteFile(name, []byte(read(from)), 0o644))
	}
	lab := nodetest.Start(t, 2, func(i int, o *node.Options) {
		if o.SimulatedGPUs = 2; i == 0 {
			o.Kit = worker.Kit{Dir: kit, Command: []string{python, "{kit}/main.py"}}
		}
	})
	l := &sharedLab{Node: lab.Nodes[0], t: t, gates: t.TempDir()}
	admin := l.Client()
	path := filepath.Dir(python) + ":" + os.Getenv("PATH")
	until(t, "the kit", func(context.Context) bool { return l.View().Node(l.ID()).Kit })
	type training struct {
		agent string
		ranks int
	}
	trainings := []training{{"supervised", 2}}
	for _, agent := range kitinfo.ResumingAgents() {
		trainings = append(trainings, training{agent, 1})
	}
	for _, c := range trainings {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			l := l.in(t)
			gate := filepath.Join(t.TempDir(), "gate")
			config := strings.NewReplacer("supervised", c.agent, "sgd", "adam").Replace(read(testdata + "kit/two.yaml"))
			add := func(more string) uint64 {
				added, err := admin.Add(t.Context(), api.AddRequest{Config: config + more, GPUs: &c.ranks, Env: map[string]string{"OMP_NUM_THREADS": "1", "PATH": path}})
				fixture.Must(t, err)
				return added.Experiments[0].ID
			}
			fixture.Must(t, admin.Resume(t.Context(), "m1"))
			fixture.Must(t, admin.Drain(t.Context(), "m2"))
			undisturbed := l.WaitStatus(add(""), fsm.Completed).ID

			id := add("gate: " + gate + "\n")
			for rank := range c.ranks {
				waitFile(t, fmt.Sprint(gate, "-", rank))
			}
			fixture.Must(t, admin.Resume(t.Context(), "m2"))
			fixture.Must(t, admin.DrainNow(t.Context(), "m1"))
			d := l.WaitStatus(id, fsm.Completed)
			if len(d.Attempts) != 2 || d.Node != "m2" || d.Restart.State != api.Resumed {
				t.Errorf("%d attempts, the last on %s: %+v", len(d.Attempts), d.Node, d.Restart)
			}
			epochs := regexp.MustCompile(`Epoch \d Validation.*`)
			got, want := epochs.FindAllString(l.Output(id), -1), epochs.FindAllString(l.Output(undisturbed), -1)
			if len(want) != 3 || !slices.Equal(got, want[1:]) {
				t.Errorf("want the last two of %q, got:\n%s", want, l.Output(id))
			}
			weights := func(id uint64, name string) []uint32 {
				return checksums(t, l.file(client.FilesQuery{ID: id}, name))
			}
			const last, best = "checkpoints/model.pt", "checkpoints/weights/best.pt"
			for _, name := range []string{last, best} {
				if !slices.Equal(weights(id, name), weights(undisturbed, name)) {
					t.Errorf("%s differs from that of the undisturbed run", name)
				}
			}
			again := func(id uint64, r api.RerunRequest) uint64 {
				added, err := admin.Rerun(t.Context(), id, r)
				fixture.Must(t, err)
				return l.WaitStatus(added.Experiments[0].ID, fsm.Completed).ID
			}
			short := again(undisturbed, api.RerunRequest{Set: []string{"epochs=2"}})
			continued := again(short, api.RerunRequest{Set: []string{"epochs=3"}, Continue: true})
			for _, name := range []string{last, best} {
				if !slices.Equal(weights(continued, name), weights(undisturbed, name)) {
					t.Errorf("%s of the continued run differs from that of the undisturbed one", name)
				}
			}
			if slices.Equal(weights(id, best), weights(id, last)) {
				t.Error("the best weights are those of the last epoch")
			}
			for _, id := range []uint64{undisturbed, id} {
				if at, err := admin.Locate(t.Context(), fmt.Sprint(id, ":best")); err != nil || at.Path != best {
					t.Errorf("%d:best is %+v, %v", id, at, err)
				}
				// The hook ranks epochs by this metric.
				if goal := fsm.GuessRanking(l.View().Experiment(id).Results); goal.Metric != "val_loss" {
					t.Errorf("the goal of %d is %+v", id, goal)
				}
			}
		})
	}
}

// checksums returns those of the tensors in a file of torch.save.
func checksums(t *testing.T, file string) (sums []uint32) {
	t.Helper()
	archive, err := zip.NewReader(strings.NewReader(file), int64(len(file)))
	fixture.Must(t, err)
	for _, member := range archive.File {
		if strings.Contains(member.Name, "/data/") {
			sums = append(sums, member.CRC32)
		}
	}
	if len(sums) == 0 {
		t.Fatal("the file has no tensors")
	}
	return sums
}
