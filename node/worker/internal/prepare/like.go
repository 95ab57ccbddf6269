package prepare

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/resume"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/script"
)

// findOriginal waits until the replica has the attempt of a shell, and so has its original.
func (p *Preparer) findOriginal(ctx context.Context, o hook.Request) (e *fsm.Experiment, err error) {
	if o.Spec.Like == 0 {
		return nil, nil
	}
	err = o.WhileWanted(ctx, p.Replica, func(ctx context.Context) error {
		v, _, err := o.Decided(ctx, p.Replica)
		e = resume.Original(v, o.Experiment.User, &o.Spec)
		return err
	})
	return e, err
}

// originalWorkDir returns the path at which a shell's original ran, or "". Paths that it recorded
// then lead to the shell's copies, and not to the files themselves.
func originalWorkDir(v fsm.View, e *fsm.Experiment) (dir string) {
	for ; e != nil; e = resume.Original(v, e.User, v.Spec(e)) {
		dir = cmp.Or(e.WorkDir, dir)
	}
	return dir
}

// likeHook tells a shell the command of its original.
type likeHook struct {
	*Preparer
	experiment uint64
	command    []string
	kit        bool
}

// Name implements hook.Hook.
func (*likeHook) Name() string { return "like" }

// Fetch builds the original's command, and provides the config, script and kit data that
// the command needs.
func (p *likeHook) Fetch(ctx context.Context, o hook.Request) (res hook.Result, _ error) {
	if o.Original == nil {
		return res, nil
	}
	v := p.Replica.View()
	e := o.Original
	for earlier := e; earlier != nil; earlier = resume.Original(v, e.User, v.Spec(e)) {
		e = earlier
	}
	was := o
	was.Spec = *v.Spec(e)
	was.Experiment = *e
	dir := o.Job.Dir
	argv, err := p.argv(was, dir)
	if err != nil { // such as a machine without the kit
		p.Logger.InfoContext(ctx, "cannot repeat the command of an earlier run", "experiment", e.ID, "error", err)
		return res, nil
	}
	if text := was.Spec.Script; text != "" {
		file := filepath.Join(dir, layout.ScriptCopy)
		if err := os.WriteFile(file, []byte(text), 0o755); err != nil {
			return res, fmt.Errorf("write the script of experiment %d: %w", e.ID, err)
		}
		argv = slices.Concat(script.InterpreterOf(text), []string{file}, argv[1:])
	}
	p.experiment = e.ID
	p.command = argv
	p.kit = was.Spec.NeedsKit()
	return res, nil
}

// Populate adds the original's command to the notes and the environment, with the paths that
// it has in the shell.
func (p *likeHook) Populate(_ context.Context, o hook.Request) (res hook.Result, _ error) {
	argv := p.command
	dir := o.Place.Real
	if len(argv) == 0 {
		return res, nil
	}
	if o.Spec.Code != "" {
		code := filepath.Join(dir, layout.CodeDir)
		origin, err := p.code.Origin(o.Spec.Code)
		if err != nil {
			return res, err
		}
		argv, _ = origin.RelocateWords(argv, code)
		if p.kit { // it ran in the run directory, and not in the code
			res.Dir = dir
			if err := p.Dirs.LinkData(o.Job.Account, dir, p.cfg.Kit.Dir); err != nil {
				return res, err
			}
		}
	}
	words := make([]string, len(argv))
	for i, word := range argv {
		words[i] = cmdline.ShellWord(o.Visible(word))
	}
	command := strings.Join(words, " ")
	res.Env = map[string]string{"CVLAB_ORIGINAL_COMMAND": command}
	res.Notes = append(res.Notes, message.New("like.command", "experiment", p.experiment, "command", command))
	return res, nil
}
