//go:build full

package environment

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

func runIn(t *testing.T, w *Hook, s fsm.Spec, argv ...string) (string, error) {
	t.Helper()
	job := executor.Job{Argv: argv, Dir: t.TempDir(), Env: []string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME")}}
	job.Env = append(job.Env, hook.EnvList(hook.Request{Spec: s}.OwnVariables())...)
	res, err := w.surround(hook.Request{Spec: s, Job: job, StateDir: t.TempDir() + "/environment"}, snapshots{})
	if err != nil {
		return "", err
	}
	job = res.Apply(job)
	c := exec.Command(hook.FindProgram(job.Argv[0], hook.EnvMap(job.Env)["PATH"], job.Dir), job.Argv[1:]...)
	c.Env = job.Env
	c.Dir = job.Dir
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v: %s", job.Argv, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}

func TestACommandRunsInItsPythonEnvironment(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	for _, dir := range []string{home + "/vision", home + "/project/.venv", home + "/shared"} {
		program(t, dir+"/bin/python", `echo "$VIRTUAL_ENV"`)
		if err := os.WriteFile(dir+"/pyvenv.cfg", nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	conda := home + "/miniconda3/envs/torch"
	program(t, conda+"/bin/python", `echo "$CONDA_PREFIX $CUDA_HOME"`)
	program(t, conda+"/etc/conda/activate.d/cuda.sh", `export CUDA_HOME="$CONDA_PREFIX/cuda"`)
	if err := os.Mkdir(conda+"/conda-meta", 0o755); err != nil {
		t.Fatal(err)
	}
	w := hookIn(t.TempDir())
	w.named = map[string]string{"vision": "~/vision", DefaultEnvironment: home + "/shared"}
	for named, want := range map[string]string{
		"": home + "/shared", "vision": home + "/vision", home + "/project": home + "/project/.venv", "~/vision": home + "/vision",
		"torch": conda + " " + conda + "/cuda", conda: conda + " " + conda + "/cuda",
	} {
		if got, err := runIn(t, w, fsm.Spec{Command: []string{"x"}, Environment: named}, "python"); err != nil || got != want {
			t.Errorf("environment %q: python says %q, %v; want %q", named, got, err, want)
		}
	}
	for _, missing := range []string{"tensor", home + "/gone"} {
		if _, err := runIn(t, w, fsm.Spec{Command: []string{"x"}, Environment: missing}, "python"); !errors.Is(err, hook.ErrUnavailable) || !strings.Contains(err.Error(), missing) {
			t.Errorf("environment %q: %v", missing, err)
		}
	}
}

func TestShellCommandsRunInBash(t *testing.T) {
	w := hookIn(t.TempDir())
	const script = `set -o pipefail && [[ 1 == 1 ]] && source /dev/null && echo "$0"`
	if got, err := runIn(t, w, fsm.Spec{Shell: script}, "bash", "-c", script); err != nil || !strings.HasSuffix(got, "bash") {
		t.Errorf("%q, %v", got, err)
	}
	// A machine without bash falls back to sh.
	dir := t.TempDir()
	job := executor.Job{Argv: []string{"bash", "-c", "true"}, Env: []string{"PATH=" + dir}, Dir: dir}
	res, err := w.surround(hook.Request{Spec: fsm.Spec{Shell: "true"}, Job: job}, snapshots{})
	if job = res.Apply(job); err != nil || job.Argv[0] != "sh" {
		t.Errorf("%q, %v", job.Argv, err)
	}
}

// program writes an executable script.
func program(t *testing.T, path, text string) string {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o755)); err != nil {
		t.Fatal(err)
	}
	return path
}

func hookIn(runs string) *Hook {
	return New(&hook.Node{NodeName: "gpu1", Dirs: layout.New(runs)}, nil, nil)
}
