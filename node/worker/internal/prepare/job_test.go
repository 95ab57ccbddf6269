//go:build full

package prepare

import (
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
)

func TestMain(m *testing.M) { os.Exit(leaks.Verify(m.Run())) }

const here, boot = "NODEHERE", "boot-1"

func TestKitArgv(t *testing.T) {
	const config = "/runs/1/1/config.yaml"
	for _, c := range []struct {
		name string
		kit  Kit
		want []string
	}{
		{"python", Kit{Dir: "/kit"}, []string{"python3", "/kit/main.py", "--config", config, "--fast"}},
		{"uv", Kit{Dir: "/kit", UV: true}, []string{"uv", "run", "--project", "/kit", "/kit/main.py", "--config", config, "--fast"}},
		{"a command of its own", Kit{Dir: "/kit", UV: true, Command: []string{"conda", "run", "{kit}/go.py", "-c", "{config}"}},
			[]string{"conda", "run", "/kit/go.py", "-c", config}},
		{"inside a word", Kit{Dir: "/kit", Command: []string{"sh", "-c", "cd {kit} && ./train --config={config}"}},
			[]string{"sh", "-c", "cd /kit && ./train --config=" + config}},
		{"a command that names no config", Kit{Command: []string{"cvlab", "example"}}, []string{"cvlab", "example", "--config", config, "--fast"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := c.kit.argv(config)
			if err != nil || !c.kit.Ready() {
				t.Fatalf("ready %v, %v", c.kit.Ready(), err)
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Error(diff)
			}
			for _, word := range got {
				if word == "--device" || word == "--run_uid" {
					t.Errorf("%s is the kit's own business: the config and the environment say it", word)
				}
			}
		})
	}
	t.Run("none", func(t *testing.T) {
		if _, err := (Kit{UV: true}).argv(config); err == nil || !strings.Contains(err.Error(), "--kit-dir") || !strings.Contains(err.Error(), "cvlab.command") {
			t.Errorf("got %v, want advice", err)
		}
	})
}

func barePreparer(t *testing.T, kit Kit) *Preparer { return preparerIn(t.TempDir(), kit) }

func preparerIn(runs string, kit Kit) *Preparer {
	return New(Config{RunsDir: runs, NodeName: "gpu1", Kit: kit}, &replica.Replica{}, nil, boot, slog.New(slog.DiscardHandler))
}

func order(s fsm.Spec, gpus ...string) hook.Request {
	return hook.Request{
		Attempt:    fsm.Attempt{Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Experiment: 7, Number: 2, Node: here, GPUs: gpus},
		Experiment: fsm.Experiment{ID: 7, Project: "vision"}, Spec: s,
	}
}

func TestEnvironment(t *testing.T) {
	for k, v := range map[string]string{
		"HOME": "/home/ana", "PATH": "/usr/bin", "WANDB_MODE": "offline", "SHARED": "daemon",
		"CVLAB_JOIN_TOKEN": "secret", "CVLAB_TOKEN": "secret", "NOTIFY_SOCKET": "/run/systemd/notify", "WATCHDOG_USEC": "1", "WATCHDOG_PID": "1",
		"LISTEN_FDS": "3", "INVOCATION_ID": "x", "JOURNAL_STREAM": "8:1", "CREDENTIALS_DIRECTORY": "/run/credentials/cvlab",
		"CUDA_VISIBLE_DEVICES": "0,1,2,3", "EQUALS": "a=b=c",
	} {
		t.Setenv(k, v)
	}
	w := barePreparer(t, Kit{})
	for _, c := range []struct {
		name string
		env  map[string]string
		gpus []string
		want map[string]string
	}{
		{"two GPUs", nil, []string{"GPU-1", "GPU-3"}, map[string]string{"CUDA_VISIBLE_DEVICES": "GPU-1,GPU-3", "CVLAB_VISIBLE_DEVICES": "GPU-1,GPU-3", "CUDA_DEVICE_ORDER": "PCI_BUS_ID"}},
		{"CPU: no card is seen", nil, nil, map[string]string{"CUDA_VISIBLE_DEVICES": ""}},
		{"what jobs may know", nil, nil, map[string]string{
			"CVLAB_EXPERIMENT": "7", "CVLAB_ATTEMPT": "2", "CVLAB_PROJECT": "vision", "CVLAB_NODE": "gpu1", "CVLAB_RUN_DIR": "/run",
			"CVLAB_CKPT_DIR": "/run/checkpoints", "CVLAB_FENCE_TOKEN": "1-42", "PYTHONUNBUFFERED": "1",
		}},
		{"the daemon's is passed on", nil, nil, map[string]string{"HOME": "/home/ana", "WANDB_MODE": "offline", "EQUALS": "a=b=c"}},
		{"the experiment's wins over the daemon's", map[string]string{"SHARED": "experiment", "NEW": "x=y"}, nil, map[string]string{"SHARED": "experiment", "NEW": "x=y"}},
		{"ours wins over the experiment's", map[string]string{"CVLAB_FENCE_TOKEN": "9-9", "CUDA_VISIBLE_DEVICES": "0"}, []string{"GPU-1"},
			map[string]string{"CVLAB_FENCE_TOKEN": "1-42", "CUDA_VISIBLE_DEVICES": "GPU-1"}},
		{"what several processes report is one group", nil, []string{"GPU-1", "GPU-3"}, map[string]string{"WANDB_RUN_GROUP": "cvlab-7"}},
		{"in a group of the user's own", map[string]string{"WANDB_RUN_GROUP": "mine"}, []string{"GPU-1", "GPU-3"}, map[string]string{"WANDB_RUN_GROUP": "mine"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := map[string]string{}
			for k, v := range w.environment(t.Context(), order(fsm.Spec{Env: c.env, Command: []string{"torchrun", "train.py"}}, c.gpus...), "/run", nil) {
				got[k] = v
				if v == "secret" {
					t.Errorf("%s leaks the daemon's secret", k)
				}
			}
			for k, v := range c.want {
				if have, ok := got[k]; !ok || have != v {
					t.Errorf("%s=%q, want %q", k, have, v)
				}
			}
			for _, k := range []string{"NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID", "LISTEN_FDS", "INVOCATION_ID", "JOURNAL_STREAM", "CREDENTIALS_DIRECTORY", "CVLAB_JOIN_TOKEN"} {
				if _, ok := got[k]; ok {
					t.Errorf("%s belongs to the daemon", k)
				}
			}
		})
	}
}

func TestJob(t *testing.T) {
	w := barePreparer(t, Kit{})
	s := fsm.Spec{Project: "p", Command: []string{"train"}, Device: fsm.Device{Kind: fsm.DeviceCPU}}
	s.TimeLimit = fsm.Duration(90e9)
	j, err := w.job(t.Context(), order(s, "GPU-1"), nil)
	if err != nil {
		t.Fatal(err)
	}
	if want := filepath.Join(w.cfg.RunsDir, "7", "2"); j.Dir != want {
		t.Errorf("runs in %s, want %s", j.Dir, want)
	}
	if j.Token != "1-42" || j.Experiment != 7 || j.Attempt != 2 || j.BootID != boot || !slices.Equal(j.Argv, []string{"train"}) || j.TimeLimit != 90e9 || j.Grace != stopGrace {
		t.Errorf("job %+v", j)
	}
	if info, err := os.Stat(filepath.Join(j.Dir, "checkpoints")); err != nil || !info.IsDir() {
		t.Errorf("no place for checkpoints: %v", err)
	}
	if _, err := os.Lstat(filepath.Join(j.Dir, "data")); err == nil {
		t.Error("a bare command got the kit's data")
	}
}

func TestKitJob(t *testing.T) {
	kit := t.TempDir()
	if err := os.Mkdir(filepath.Join(kit, "data"), 0o755); err != nil {
		t.Fatal(err)
	}
	w := barePreparer(t, Kit{Dir: kit})
	for range 2 { // a daemon that restarts before the record is written makes the directory again
		j, err := w.job(t.Context(), order(fsm.Spec{Project: "p", Config: "epochs: 1\n"}), nil)
		if err != nil {
			t.Fatal(err)
		}
		if want := []string{"python3", kit + "/main.py", "--config", filepath.Join(j.Dir, "config.yaml"), "--fast"}; !slices.Equal(j.Argv, want) {
			t.Errorf("argv %q, want %q", j.Argv, want)
		}
		if to, err := os.Readlink(filepath.Join(j.Dir, "data")); err != nil || to != filepath.Join(kit, "data") {
			t.Errorf("data links to %q, %v", to, err)
		}
		if info, err := os.Stat(filepath.Join(j.Dir, "data")); err != nil || !info.IsDir() {
			t.Errorf("the link leads nowhere: %v", err)
		}
		if _, err := os.Stat(filepath.Join(j.Dir, "config.yaml")); err != nil {
			t.Error(err)
		}
	}
}

// Whatever the kit lacks, nothing is written into it.
func TestKitStaysAsItIs(t *testing.T) {
	kit := t.TempDir()
	w := barePreparer(t, Kit{Dir: kit})
	j, err := w.job(t.Context(), order(fsm.Spec{Project: "p", Config: "epochs: 1\n"}), nil)
	if err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(kit); err != nil || len(left) > 0 {
		t.Errorf("in the kit there is now %v, %v", left, err)
	}
	if !slices.Contains(j.Env, "PYTHONDONTWRITEBYTECODE=1") {
		t.Error("Python would write __pycache__ into the kit")
	}
	if info, err := os.Stat(filepath.Join(j.Dir, "data")); err != nil || !info.IsDir() {
		t.Errorf("datasets find no ./data: %v", err)
	}
}

// What is told to programs depends on who starts a machine's processes, and what the user has set stays.
func TestWhatRanksAreTold(t *testing.T) {
	for name, c := range map[string]struct {
		g    hook.Rendezvous
		gpus int
		set  map[string]string
		want map[string]string
	}{
		"one machine, four GPUs": {hook.Rendezvous{Nodes: 1, Address: "127.0.0.1", Port: 20001}, 4, nil, map[string]string{
			"MASTER_ADDR": "127.0.0.1", "MASTER_PORT": "20001", "PET_MASTER_ADDR": "127.0.0.1", "PET_MASTER_PORT": "20001",
			"PET_NNODES": "1", "PET_NODE_RANK": "0", "PET_NPROC_PER_NODE": "4",
		}},
		"two machines, four GPUs each: a program starts its own ranks": {hook.Rendezvous{Nodes: 2, Rank: 1, Address: "fd00::2", Port: 20001, Device: "eth0"}, 4, nil, map[string]string{
			"MASTER_ADDR": "fd00::2", "MASTER_PORT": "20001", "PET_MASTER_ADDR": "[fd00::2]", "PET_MASTER_PORT": "20001",
			"PET_NNODES": "2", "PET_NODE_RANK": "1", "PET_NPROC_PER_NODE": "4", "NNODES": "2", "NODE_RANK": "1",
			"GLOO_SOCKET_IFNAME": "eth0", "NCCL_SOCKET_IFNAME": "=eth0",
		}},
		"two machines, a CPU slot each: the program is a rank": {hook.Rendezvous{Nodes: 2, Rank: 1, Address: "10.0.0.2", Port: 20001}, 0, map[string]string{"PET_NPROC_PER_NODE": "3", "GLOO_SOCKET_IFNAME": "ib0"}, map[string]string{
			"MASTER_ADDR": "10.0.0.2", "MASTER_PORT": "20001", "PET_MASTER_ADDR": "10.0.0.2", "PET_MASTER_PORT": "20001",
			"PET_NNODES": "2", "PET_NODE_RANK": "1", "PET_NPROC_PER_NODE": "3", "NNODES": "2", "NODE_RANK": "1",
			"RANK": "1", "WORLD_SIZE": "2", "LOCAL_RANK": "0", "GLOO_SOCKET_IFNAME": "ib0",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			env := maps.Clone(c.set)
			if env == nil {
				env = map[string]string{}
			}
			c.g.Tell(env, c.gpus)
			if diff := cmp.Diff(c.want, env); diff != "" {
				t.Errorf("environment (-want +got):\n%s", diff)
			}
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A shipped kit takes the place of the machine's, and runs with what is installed there.
func TestShippedKit(t *testing.T) {
	kit, code := t.TempDir(), t.TempDir()
	must(t, os.MkdirAll(filepath.Join(kit, ".venv/bin"), 0o755))
	must(t, os.WriteFile(filepath.Join(kit, ".venv/bin/python"), nil, 0o755))
	for name, c := range map[string]struct {
		kit  Kit
		want string
	}{
		"none here":             {Kit{}, "python3 CODE/main.py --config C --fast"},
		"installed here":        {Kit{Dir: kit}, "KIT/.venv/bin/python CODE/main.py --config C --fast"},
		"uv":                    {Kit{Dir: kit, UV: true}, "uv run --project CODE CODE/main.py --config C --fast"},
		"a command for any":     {Kit{Command: []string{"conda", "run", "{kit}/go.py"}}, "conda run CODE/go.py --config C --fast"},
		"a command for another": {Kit{Command: []string{"cvlab", "example"}}, "python3 CODE/main.py --config C --fast"},
	} {
		argv, err := c.kit.shipped(code).argv("C")
		got := strings.NewReplacer(code, "CODE", kit, "KIT").Replace(strings.Join(argv, " "))
		if got != c.want || err != nil {
			t.Errorf("%s: %s, %v; want %s", name, got, err, c.want)
		}
	}
	w := barePreparer(t, Kit{Dir: kit})
	shared := filepath.Join(filepath.Dir(w.cfg.RunsDir), "data")
	run := t.TempDir()
	for _, want := range []string{shared, filepath.Join(kit, "data"), filepath.Join(run, "code/data")} {
		must(t, os.MkdirAll(want, 0o755))
		must(t, os.RemoveAll(filepath.Join(run, "data")))
		must(t, w.Dirs.LinkData(nil, run, kit))
		if got, err := filepath.EvalSymlinks(filepath.Join(run, "data")); got != want || err != nil {
			t.Errorf("data leads to %s, %v; want %s", got, err, want)
		}
	}
}
