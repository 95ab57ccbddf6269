//go:build full

package shell

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/accounts"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// userStartup does what conda init and a careless user do.
const userStartup = `export CUDA_VISIBLE_DEVICES=0 HIP_VISIBLE_DEVICES=0 FOLD=rc EDITOR=vi CONDA_PREFIX=$HOME/base
export PATH=$HOME/base/bin:/usr/bin:/bin CONDA_PROMPT_MODIFIER='(base) '
PS1='(base) mine> '
alias mine='echo alias'
`

const (
	report = `echo "<$(python) $CUDA_VISIBLE_DEVICES ${HIP_VISIBLE_DEVICES-unset} $FOLD $EDITOR>"`
	kept   = "<vision 3 unset it's 2 vi>"
)

// prepared returns the job of a new run whose user has the startup file rc.
func prepared(t *testing.T, rc string) executor.Job {
	t.Helper()
	home := t.TempDir()
	for name, text := range map[string]string{
		".bashrc": rc, ".profile": ". ~/.bashrc", ".zshenv": "skip_global_compinit=1 ZDOTDIR=~/zsh", "zsh/.zshrc": userStartup,
		"base/bin/python": "#!/bin/sh\necho base", "vision/bin/python": "#!/bin/sh\necho vision",
	} {
		name = filepath.Join(home, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o755)); err != nil {
			t.Fatal(err)
		}
	}
	n := &hook.Node{}
	h := &Hook{Node: n, Accounts: accounts.New(n, func(context.Context) map[string]string { return map[string]string{"EDITOR": "ed"} })}
	o := hook.Request{StateDir: filepath.Join(home, strings.Repeat("long", 20), "shell"), Job: executor.Job{Dir: home, Env: []string{
		"HOME=" + home, "PATH=" + home + "/vision/bin:/usr/bin:/bin", "CONDA_PREFIX=" + home + "/vision", "CONDA_DEFAULT_ENV=vision",
		"CUDA_VISIBLE_DEVICES=3", "FOLD=it's 2", "EDITOR=ed", "SHELL=/bin/bash", "REPORT=" + report, "BASH_FUNC_module%%=() { echo loaded; }",
	}}}
	res, err := h.Prestart(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := h.Cleanup(t.Context(), hook.Ended{StateDir: o.StateDir}); err != nil || fsutil.IsDir(res.Env["TMUX_TMPDIR"]) {
			t.Errorf("the socket directory remains: %v", err)
		}
	})
	return res.Apply(o.Job)
}

func inSession(t *testing.T, job executor.Job, command, input string) string {
	t.Helper()
	c := exec.Command("sh", hook.EnvMap(job.Env)["CVLAB_SHELL_DIR"]+"/session", "sh", "-c", command)
	c.Env = job.Env
	c.Dir = job.Dir
	c.Stdin = strings.NewReader(input + "\n")
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", command, err, out)
	}
	return string(out)
}

func TestStartupFilesCannotReplaceVariables(t *testing.T) {
	needs.Program(t, "zsh", "zsh")
	for _, c := range []struct{ command, rc, input, want string }{
		{"bash -i", "PROMPT_COMMAND=:", report, kept},
		{"bash -li", "set -u", report, kept},
		{"$SHELL --init-file ~/.profile -i", "PROMPT_COMMAND=:", report, kept},
		{`bash -ilc "$REPORT"`, "", "", kept},
		{`/bin/bash -lc "$REPORT"`, "", "", kept},
		{"/bin/bash -il", "", report, kept},
		{"bash -i", "exec zsh -i", report, kept},
		{"zsh -il", "", report, kept},
		{"zsh -i", "", `zsh -ic "$REPORT"`, kept},
		{"bash -i", "", `mine "<$PS1>"`, "alias <(vision) mine> >"},
		{"zsh -i", "", `mine "<$PS1>"`, "alias <(vision) mine> >"},
		{"bash -i", `PROMPT_COMMAND+='; echo status $?'`, "false\ntrue", "status 1"},
		{"bash -i", "", "PATH=~/base/bin:$PATH FOLD=5\nbash -li\n" + report, "<base 3 unset 5 vi>"},
		{"bash -c module", "", "", "loaded"},
		{`echo "<$(bash -eux -c : 2>&1)>"`, "", "", "<+ :>"},
	} {
		if got := inSession(t, prepared(t, userStartup+c.rc), c.command, c.input); !strings.Contains(got, c.want) {
			t.Errorf("%s with %q: want %q in\n%s", c.command, c.rc, c.want, got)
		}
	}
}

func TestEachRunHasItsOwnTmux(t *testing.T) {
	needs.Program(t, "tmux", "tmux")
	for range 2 { // a shared server would reject the second session's name
		job := prepared(t, userStartup+"PROMPT_COMMAND=: HISTFILE=") // history is written after the server ends
		inSession(t, job, "tmux -L test new -d -s main", "")
		defer inSession(t, job, "tmux -L test kill-server", "")
		got := inSession(t, job, `mkfifo seen; tmux -L test send-keys "$REPORT >seen" Enter; timeout 60 cat seen`, "")
		if got != kept+"\n" {
			t.Errorf("got %q, want %q", got, kept)
		}
	}
}

func TestEditorDirectoriesAreExclusiveAndReused(t *testing.T) {
	needs.Root(t)
	home := t.TempDir()
	h := &Hook{Node: &hook.Node{Dirs: layout.New(t.TempDir() + "/runs")}}
	if err := os.MkdirAll(h.Dirs.OwnDir(0), 0o700); err != nil {
		t.Fatal(err)
	}
	source := func(state string) string {
		o := hook.Request{StateDir: state, Person: &account.Person{}, Spec: fsm.Spec{Interactive: true}}
		return h.editorMounts(t.Context(), o, home)[0].Source
	}
	state := t.TempDir()
	first, second := source(state), source(t.TempDir())
	if err := os.Remove(state); err != nil {
		t.Fatal(err)
	}
	if third := source(t.TempDir()); first == second || third != first {
		t.Errorf("the runs got %s, %s and %s", first, second, third)
	}
}
