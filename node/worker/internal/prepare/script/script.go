// Package script provides a run with its submitted script, its standard input and Slurm's commands.
package script

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/shells"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// Hook prepares the scripts of runs.
type Hook struct{ *hook.Node }

// Name implements hook.Hook.
func (*Hook) Name() string { return "script" }

// scriptDir returns the directory for an attempt's script, its standard input and its Slurm
// commands. It is beside the run directory, because none of this is a result.
func (h *Hook) scriptDir(experiment uint64, attempt int) string {
	return filepath.Join(filepath.Dir(h.Dirs.RunDir(experiment, attempt)), "script-"+strconv.Itoa(attempt))
}

// scriptFiles collects the files of a script directory.
type scriptFiles struct {
	dir   string
	texts map[string]string
}

// add adds a file and returns its path.
func (f *scriptFiles) add(name, text string) string {
	f.texts[name] = text
	return filepath.Join(f.dir, name)
}

func (f *scriptFiles) write() error {
	if err := os.RemoveAll(f.dir); err != nil { // of an interrupted start
		return err
	}
	for name, text := range f.texts {
		path := filepath.Join(f.dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o700)); err != nil {
			return err
		}
	}
	return nil
}

// Prestart provides a command with its script, its standard input and the Slurm commands.
func (h *Hook) Prestart(_ context.Context, o hook.Request) (hook.Result, error) {
	if o.Spec.NeedsKit() {
		return hook.Result{}, nil
	}
	res := hook.Result{Argv: o.Job.Argv}
	files := &scriptFiles{dir: h.scriptDir(o.Attempt.Experiment, o.Attempt.Number), texts: map[string]string{}}
	if o.Spec.Script != "" {
		res.Argv = runScript(o.Job, o.Spec.Script, files)
	} else if o.Spec.Image == "" {
		res.Argv = runWindowsScript(o.Job, files)
	}
	if o.Spec.Sbatch {
		if err := h.addSlurm(o, o.Rendezvous, &res, files); err != nil {
			return hook.Result{}, err
		}
	}
	if o.Spec.Stdin != "" {
		res.Argv = append([]string{"sh", "-c", `exec <"$1" && shift && exec "$@"`, "sh", files.add("stdin", o.Spec.Stdin)}, res.Argv...)
	}
	if len(files.texts) == 0 {
		return res, nil
	}
	if err := files.write(); err != nil {
		return hook.Result{}, fmt.Errorf("write the script: %w", err)
	}
	return res, layout.HandOver(files.dir, o.Job.Account)
}

// runScript returns the command for a submitted script, which the job's first word names. A
// shipped file with the same text is preferred, so that the script finds the files beside it.
func runScript(job executor.Job, text string, files *scriptFiles) []string {
	file := job.Argv[0]
	if readScript(job, file) != text {
		file = files.add("script/"+filepath.Base(filepath.Join("script", filepath.Clean("/"+file))), text)
	} else if !strings.Contains(file, "/") {
		file = "./" + file
	}
	return slices.Concat(InterpreterOf(text), []string{file}, job.Argv[1:])
}

// runWindowsScript returns a command that also runs a script with Windows line endings or a byte
// order mark. The CLI converts only the scripts that it ships, and not those on a shared disk.
func runWindowsScript(job executor.Job, files *scriptFiles) []string {
	argv := slices.Clone(job.Argv)
	at := 0
	if shells.IsPOSIX(argv[0]) && len(argv) > 1 && !strings.HasPrefix(argv[1], "-") {
		at = 1
	} else if !strings.Contains(argv[0], "/") {
		return argv
	}
	saved := readScript(job, argv[at])
	text := spec.UnixText(saved)
	first, _, _ := strings.Cut(text, "\n")
	lacksInterpreter := at == 0 && !strings.HasPrefix(text, "#!")
	if strings.HasPrefix(saved, first+"\n") || text == saved || strings.Contains(text, "\x00") || lacksInterpreter {
		return argv
	}
	if at == 0 {
		interpreter := InterpreterOf(text)
		argv = slices.Concat(interpreter, argv)
		at = len(interpreter)
	}
	// Other interpreters accept both line endings.
	if slices.ContainsFunc(argv[:at], shells.IsPOSIX) {
		argv[at] = files.add("script/"+filepath.Base(argv[at]), text)
	}
	return argv
}

// InterpreterOf returns the command of a script's #! line, or bash if it has none.
func InterpreterOf(script string) []string {
	first, _, _ := strings.Cut(script, "\n")
	if line, is := strings.CutPrefix(first, "#!"); is && strings.TrimSpace(line) != "" {
		return strings.Fields(line)
	}
	return []string{"bash"}
}

// readScript reads a file with the job's permissions. It returns "" for anything but a regular file
// of a script's size.
func readScript(job executor.Job, name string) (text string) {
	if !filepath.IsAbs(name) {
		name = filepath.Join(job.Dir, name)
	}
	_ = job.Account.Try(func() error { // the job reports a file that it cannot read
		if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() || info.Size() > spec.MaxText {
			return err
		}
		data, err := fsutil.ReadHead(name, 0, spec.MaxText)
		if err == nil {
			text = string(data)
		}
		return err
	})
	return text
}

// Drop removes the script directory of an attempt whose end is recorded.
func (h *Hook) Drop(ctx context.Context, token fsm.Token) {
	a, _ := h.Replica.SpecOf(token)
	if a == nil {
		return
	}
	if err := os.RemoveAll(h.scriptDir(a.Experiment, a.Number)); err != nil {
		h.Logger.InfoContext(ctx, "failed to remove the run's script", "token", token.String(), "error", err)
	}
}
