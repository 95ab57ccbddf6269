//go:build full

package prepare

import (
	"context"
	"encoding/csv"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
)

func TestLauncherArgv(t *testing.T) {
	for _, c := range []struct {
		name       string
		kit        Kit
		spec       fsm.Spec
		want       []string // with {dir} for the run directory
		noLauncher bool
	}{
		{"a config", Kit{Dir: "/kit"}, fsm.Spec{Config: "epochs: 1\n"},
			[]string{"python3", "{dir}/launch.py", "2", "/kit/main.py", "--config", "{dir}/config.yaml", "--fast"}, false},
		{"a config by uv", Kit{Dir: "/kit", UV: true}, fsm.Spec{Config: "epochs: 1\n"},
			[]string{"uv", "run", "--project", "/kit", "{dir}/launch.py", "2", "/kit/main.py", "--config", "{dir}/config.yaml", "--fast"}, false},
		{"a program that is no Python file", Kit{Command: []string{"cvlab", "example"}}, fsm.Spec{Config: "epochs: 1\n"},
			[]string{"cvlab", "example", "--config", "{dir}/config.yaml", "--fast"}, true},
		{"a script that shares by itself", Kit{}, fsm.Spec{Command: []string{"python", "train.py", "--lr", "1"}},
			[]string{"python", "{dir}/launch.py", "--as-is", "2", "train.py", "--lr", "1"}, false},
		{"a script as the program", Kit{}, fsm.Spec{Command: []string{"./train.py"}},
			[]string{"python3", "{dir}/launch.py", "--as-is", "2", "./train.py"}, false},
		{"a command with a launcher of its own", Kit{}, fsm.Spec{Command: []string{"torchrun", "train.py"}}, []string{"torchrun", "train.py"}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := barePreparer(t, c.kit)
			c.spec.Launcher = torchrun
			j, err := w.job(t.Context(), order(c.spec, "GPU-1", "GPU-3"), nil)
			if err != nil {
				t.Fatal(err)
			}
			for i := range c.want {
				c.want[i] = strings.ReplaceAll(c.want[i], "{dir}", j.Dir)
			}
			if diff := cmp.Diff(c.want, j.Argv); diff != "" {
				t.Error(diff)
			}
			if _, err := os.Stat(filepath.Join(j.Dir, launchFile)); (err != nil) != c.noLauncher {
				t.Errorf("the launcher: %v", err)
			}
		})
	}
}

// aKit gives a Python with torch, and a kit with the parts that these tests need: a copy of the checkout of cvlab-kit that CVLAB_TEST_KIT names,
// else a small one of the same shape.
func aKit(t *testing.T) (python, kit string) {
	t.Helper()
	kit = filepath.Join(t.TempDir(), "kit")
	packages := "torch, yaml"
	if from := os.Getenv("CVLAB_TEST_KIT"); from != "" {
		packages = "torch, torchvision, pandas, yaml, tqdm, sklearn"
		git(t, t.TempDir(), "clone", "-q", from, kit)
	} else if err := os.CopyFS(kit, os.DirFS(filepath.Join("testdata", "standin"))); err != nil {
		t.Fatal(err)
	}
	for part, to := range map[string]string{"counted.py": "dataset", "line.py": "model"} {
		text, err := os.ReadFile(filepath.Join("testdata", "kit", part))
		if err != nil {
			t.Fatal(err)
		}
		write(t, filepath.Join(kit, "cvlabkit", "component", to, part), string(text))
	}
	return needs.Python(t, packages), kit
}

// trained is what a run left behind.
type trained struct {
	seen       map[string]int // how often each sample was taken
	parameters [][]float64    // by rank
	curves     [][]string     // the rows of the CSV
	files      []string
	output     string
	code       int
}

// launched is one node's part of a training.
type launched struct {
	dir, output string
	code        int
}

// launch runs the launcher as the worker does, on this and pretended other machines.
func launch(t *testing.T, python, kit, config string, ranks, machines int) []launched {
	t.Helper()
	port := unusedPort(t)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	parts := make([]launched, machines)
	var running sync.WaitGroup
	for i := range parts {
		dir := t.TempDir()
		write(t, filepath.Join(dir, "config.yaml"), config)
		write(t, filepath.Join(dir, launchFile), string(launchPy))
		cmd := exec.CommandContext(ctx, python, launchFile, strconv.Itoa(ranks/machines), filepath.Join(kit, "main.py"), "--config", "config.yaml", "--fast")
		cmd.Dir, cmd.Env, cmd.WaitDelay = dir, append(os.Environ(), "CUDA_VISIBLE_DEVICES="), time.Second
		if machines > 1 {
			cmd.Env = append(cmd.Env, "MASTER_ADDR=127.0.0.1", "MASTER_PORT="+port, "NNODES="+strconv.Itoa(machines), "NODE_RANK="+strconv.Itoa(i))
		}
		running.Go(func() {
			out, _ := cmd.CombinedOutput()
			parts[i] = launched{dir, string(out), cmd.ProcessState.ExitCode()}
		})
	}
	running.Wait()
	return parts
}

func trainOn(t *testing.T, python, kit string, ranks, machines int, more ...string) trained {
	t.Helper()
	notes := t.TempDir()
	config, err := os.ReadFile("testdata/kit/two.yaml")
	if err != nil {
		t.Fatal(err)
	}
	parts := launch(t, python, kit, string(config)+"notes: "+notes+"\n"+strings.Join(more, "\n"), ranks, machines)
	r := trained{seen: map[string]int{}, output: parts[0].output, code: parts[0].code}
	for _, p := range parts[1:] {
		if left, _ := filepath.Glob(filepath.Join(p.dir, "logs")); p.code != r.code || len(left) > 0 {
			t.Errorf("another machine ended with exit code %d and has %v:\n%s", p.code, left, p.output)
		}
	}
	for rank := range ranks {
		seen, _ := os.ReadFile(filepath.Join(notes, "seen-"+strconv.Itoa(rank)))
		for _, sample := range strings.Fields(string(seen)) {
			r.seen[sample]++
		}
		shown, _ := os.ReadFile(filepath.Join(notes, "parameters-"+strconv.Itoa(rank)))
		var values []float64
		for _, word := range strings.Fields(string(shown)) {
			v, err := strconv.ParseFloat(word, 64)
			if err != nil {
				t.Fatal(err)
			}
			values = append(values, v)
		}
		r.parameters = append(r.parameters, values)
	}
	if text, err := os.ReadFile(filepath.Join(parts[0].dir, "logs", "two.csv")); err == nil {
		if r.curves, err = csv.NewReader(strings.NewReader(string(text))).ReadAll(); err != nil {
			t.Fatal(err)
		}
	}
	files, err := filepath.Glob(filepath.Join(parts[0].dir, "logs", "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		r.files = append(r.files, filepath.Base(f))
	}
	return r
}

func near(a, b []float64) bool {
	return slices.EqualFunc(a, b, func(x, y float64) bool { return math.Abs(x-y) < 1e-4 })
}

// The seed promises that device: [0, 1] trains data-parallel. Two ranks, on one machine or on two, must come to what one has with
// the whole batch.
func TestTwoGPUsTrainAsOne(t *testing.T) {
	needs.Slow(t)
	python, kit := aKit(t)
	one := trainOn(t, python, kit, 1, 1)
	if one.code != 0 || len(one.seen) != 36 || len(one.parameters[0]) != 8 {
		t.Fatalf("exit code %d, %d samples\n%s", one.code, len(one.seen), one.output)
	}
	for machines, name := range map[int]string{1: "one machine", 2: "two machines"} {
		t.Run(name, func(t *testing.T) { same(t, one, trainOn(t, python, kit, 2, machines)) })
	}
}

func same(t *testing.T, one, two trained) {
	t.Helper()
	if two.code != 0 {
		t.Fatalf("exit code %d\n%s", two.code, two.output)
	}
	if !near(two.parameters[0], two.parameters[1]) {
		t.Errorf("the ranks have different models: %v", two.parameters)
	}
	if !near(one.parameters[0], two.parameters[0]) {
		t.Errorf("two ranks came to %v, one to %v", two.parameters[0], one.parameters[0])
	}
	if diff := cmp.Diff(one.seen, two.seen); diff != "" {
		t.Errorf("how often each sample was taken (-one rank +two): %s", diff)
	}
	if diff := cmp.Diff([]string{"two.csv", "two_config.yaml"}, two.files); diff != "" {
		t.Errorf("files: %s", diff)
	}
	if n := strings.Count(two.output, "Epoch 1 Validation"); n != 1 {
		t.Errorf("the output is there %d times:\n%s", n, two.output)
	}
	for row := 1; row < 4; row++ {
		a, _ := strconv.ParseFloat(one.curves[row][1], 64)
		b, _ := strconv.ParseFloat(two.curves[row][1], 64)
		if a == 0 || math.Abs(a-b) > 0.2*a {
			t.Errorf("epoch %d: loss %v, with one rank %v", row, b, a)
		}
	}
}

// What went wrong first is said last, whichever rank it was: that line becomes the experiment's message.
func TestRankThatFails(t *testing.T) {
	needs.Slow(t)
	python, kit := aKit(t)
	got := trainOn(t, python, kit, 2, 1, `dataset: {train: 'counted(split="TRAIN")', val: 'nothing()'}`)
	if last := outcome.LastLine([]byte(got.output)); got.code != 1 || !strings.Contains(last, "nothing") {
		t.Errorf("exit code %d, and the last line is %q\n%s", got.code, last, got.output)
	}
}
