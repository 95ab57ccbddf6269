package prepare

import (
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/fsm"
)

// program writes an executable script.
func program(t *testing.T, path, text string) string {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o755)); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestAServiceHasWhatItsAccountHasAtALogin(t *testing.T) {
	dir := t.TempDir()
	// A shell whose startup files print a greeting and prepend the user's tools to PATH.
	shell := program(t, dir+"/shell", `echo welcome; export PATH=/home/ana/miniconda3/bin:/usr/bin LANG=ko_KR.UTF-8 HIDDEN=login CVLAB_TOKEN=secret; shift; exec sh -c "$@"`)
	for k, v := range map[string]string{"INVOCATION_ID": "x", "SHELL": shell, "HOME": dir, "PATH": "/usr/sbin:/usr/bin", "HIDDEN": "unit"} {
		t.Setenv(k, v)
	}
	env := Login(t.Context(), slog.New(slog.DiscardHandler))
	for k, want := range map[string]string{
		"PATH": "/home/ana/miniconda3/bin:/usr/bin:/usr/sbin", "HOME": dir, "HIDDEN": "unit", "LANG": os.Getenv("LANG"), "CVLAB_TOKEN": "", "INVOCATION_ID": "",
	} {
		if k == "LANG" && want == "" {
			want = "ko_KR.UTF-8"
		}
		if env[k] != want {
			t.Errorf("%s=%q, want %q", k, env[k], want)
		}
	}
	if env["USER"] == "" || env["LOGNAME"] == "" {
		t.Errorf("no name of the account: USER=%q LOGNAME=%q", env["USER"], env["LOGNAME"])
	}
}

func TestALoginShellThatFailsCostsNoJob(t *testing.T) {
	t.Setenv("INVOCATION_ID", "x")
	t.Setenv("SHELL", program(t, t.TempDir()+"/shell", "exit 3"))
	t.Setenv("HOME", "")
	env := Login(t.Context(), slog.New(slog.DiscardHandler))
	if env["HOME"] == "" || env["PATH"] != os.Getenv("PATH") {
		t.Errorf("HOME=%q PATH=%q", env["HOME"], env["PATH"])
	}
}

func runIn(t *testing.T, w *Preparer, s fsm.Spec, argv ...string) (string, error) {
	t.Helper()
	job := executor.Job{Argv: argv, Dir: t.TempDir(), Env: []string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME")}}
	if err := w.surround(&s, &job); err != nil {
		return "", err
	}
	c := exec.Command(findProgram(job.Argv[0], asMap(job.Env)["PATH"], job.Dir), job.Argv[1:]...)
	c.Env, c.Dir = job.Env, job.Dir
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
	w := barePreparer(t, Kit{})
	w.cfg.Environments = map[string]string{"vision": "~/vision", DefaultEnvironment: home + "/shared"}
	for named, want := range map[string]string{
		"": home + "/shared", "vision": home + "/vision", home + "/project": home + "/project/.venv", "~/vision": home + "/vision",
		"torch": conda + " " + conda + "/cuda", conda: conda + " " + conda + "/cuda",
	} {
		if got, err := runIn(t, w, fsm.Spec{Command: []string{"x"}, Environment: named}, "python"); err != nil || got != want {
			t.Errorf("environment %q: python says %q, %v; want %q", named, got, err, want)
		}
	}
	for _, missing := range []string{"tensor", home + "/gone"} {
		if _, err := runIn(t, w, fsm.Spec{Command: []string{"x"}, Environment: missing}, "python"); !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), missing) {
			t.Errorf("environment %q: %v", missing, err)
		}
	}
}

func TestShellCommandsRunInBash(t *testing.T) {
	w := barePreparer(t, Kit{})
	const script = `set -o pipefail && [[ 1 == 1 ]] && source /dev/null && echo "$0"`
	if got, err := runIn(t, w, fsm.Spec{Shell: script}, "bash", "-c", script); err != nil || !strings.HasSuffix(got, "bash") {
		t.Errorf("%q, %v", got, err)
	}
	// A machine without bash falls back to sh.
	dir := t.TempDir()
	job := executor.Job{Argv: []string{"bash", "-c", "true"}, Env: []string{"PATH=" + dir}, Dir: dir}
	if err := w.surround(&fsm.Spec{Shell: "true"}, &job); err != nil || job.Argv[0] != "sh" {
		t.Errorf("%q, %v", job.Argv, err)
	}
}

func TestContainers(t *testing.T) {
	dir := t.TempDir()
	w := preparerIn("/var/lib/cvlab/runs", Kit{})
	surround := func(image string, gpus []string, there ...string) (executor.Job, error) {
		bin := t.TempDir()
		for _, name := range there {
			program(t, filepath.Join(bin, name), "")
		}
		job := executor.Job{
			Token: "1-42", Argv: []string{"python", "train.py"}, Dir: "/var/lib/cvlab/runs/7/1", GPUs: gpus, ContactLoss: "freeze",
			Env: []string{"PATH=" + bin, "HOME=" + dir, "LD_LIBRARY_PATH=/opt", "WANDB_API_KEY=secret", "CUDA_VISIBLE_DEVICES=2,5"},
		}
		err := w.surround(&fsm.Spec{Command: []string{"python"}, Image: image}, &job)
		for i, word := range job.Argv {
			job.Argv[i] = strings.TrimPrefix(word, bin+"/")
			if strings.Contains(word, "secret") || strings.Contains(word, "LD_LIBRARY_PATH") {
				t.Errorf("%q", job.Argv)
			}
		}
		return job, err
	}
	has := func(argv []string, words ...string) bool {
		for i := range argv {
			if len(argv) >= i+len(words) && slices.Equal(argv[i:i+len(words)], words) {
				return true
			}
		}
		return false
	}
	job, err := surround("pytorch/pytorch:2.5", []string{"GPU-b", "GPU-e"}, "docker", "podman", "apptainer")
	if err != nil || !has(job.Argv, "--nv") || !has(job.Argv, "docker://pytorch/pytorch:2.5", "python", "train.py") || !slices.Contains(job.Env, "CUDA_VISIBLE_DEVICES=2,5") {
		t.Errorf("apptainer: %q %v", job.Argv, err)
	}
	job, err = surround("pytorch/pytorch:2.5", []string{"GPU-b", "GPU-e"}, "docker", "podman")
	if err != nil || !has(job.Argv, "--device", "nvidia.com/gpu=GPU-b", "--device", "nvidia.com/gpu=GPU-e") || !has(job.Argv, "--env", "WANDB_API_KEY") ||
		!has(job.Argv, "pytorch/pytorch:2.5", "python", "train.py") || !slices.Contains(job.Env, "CUDA_VISIBLE_DEVICES=0,1") || job.ContactLoss != "freeze" {
		t.Errorf("podman: %q %q %v", job.Argv, job.Env, err)
	}
	job, err = surround("pytorch/pytorch:2.5", []string{"GPU-b"}, "docker")
	if err != nil || !has(job.Argv, "--gpus", `"device=GPU-b"`) || !has(job.Argv, "--volume", "/var/lib/cvlab:/var/lib/cvlab") || job.ContactLoss != "kill" {
		t.Errorf("docker: %q %v", job.Argv, err)
	}
	if _, err = surround("/images/a.sif", nil, "docker", "podman"); !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "Apptainer") {
		t.Errorf("a file of Apptainer without it: %v", err)
	}
	if _, err = surround("alpine", nil); !errors.Is(err, ErrUnavailable) {
		t.Errorf("no runtime: %v", err)
	}
}
