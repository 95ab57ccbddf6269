package prepare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
)

// original returns the experiment whose files and path a shell gets (cvlab shell --like), or nil.
// The copies are not masked, so only the owner's shell gets them.
func original(v fsm.View, user string, s *fsm.Spec) *fsm.Experiment {
	if e := v.Experiment(s.Like); e != nil && e.User == user {
		return e
	}
	return nil
}

// findOriginal waits until the replica has the attempt of a shell, and so has its original.
func (p *Preparer) findOriginal(ctx context.Context, o Request) (e *fsm.Experiment, err error) {
	if o.Spec.Like == 0 {
		return nil, nil
	}
	err = o.whileWanted(ctx, p.replica, func(ctx context.Context) error {
		v, _, err := o.decided(ctx, p.replica)
		e = original(v, o.Experiment.User, &o.Spec)
		return err
	})
	return e, err
}

// originalWorkDir returns the path at which a shell's original ran, or "". Paths that it recorded
// then lead to the shell's copies, and not to the files themselves.
func originalWorkDir(v fsm.View, e *fsm.Experiment) (dir string) {
	for ; e != nil; e = original(v, e.User, v.Spec(e)) {
		dir = cmp.Or(e.WorkDir, dir)
	}
	return dir
}

// bringOriginal copies the files of a shell's original over its code. The shell also starts
// without files that are lost or unreachable, and says so.
func (p *Preparer) bringOriginal(ctx context.Context, o Request, res *Result) error {
	if o.original == nil || p.inheritor.source == nil {
		return nil
	}
	h, v := p.inheritor, p.replica.View()
	var x inherited
	err := o.whileWanted(ctx, p.replica, func(ctx context.Context) error {
		if err := h.dropStaging(o); err != nil {
			return err
		}
		// A shell keeps only the files that it changed, so its own original supplies the others.
		for e := o.original; e != nil; e = original(v, e.User, v.Spec(e)) {
			if err := h.collectRank(ctx, o, endedAttempts(v, e), 0, &x); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	_, err = install(o.place.real, res, x.deleted, func(string) runs.Origin { return runs.FromSubmission })
	if err = errors.Join(err, h.dropStaging(o)); err != nil {
		return fmt.Errorf("copy the files of experiment %d: %w", o.original.ID, err)
	}
	if x.from != nil {
		res.notes = append(res.notes, message.New("like.copied", "experiment", x.from.Experiment, "attempt", x.from.Number))
	}
	res.notes = append(res.notes, describe(x.omitted, pathsInOutput)...)
	return nil
}

// endedAttempts returns the last attempt of e that ran and has ended, followed by its ancestors.
func endedAttempts(v fsm.View, e *fsm.Experiment) []*fsm.Attempt {
	for _, a := range slices.Backward(slices.Collect(v.Attempts(e.ID))) {
		if a.Open() || a.StartedAt.IsZero() || a.Class == fsm.ClassStartFailed {
			continue
		}
		if !a.Clean.IsZero() {
			return []*fsm.Attempt{a}
		}
		return append([]*fsm.Attempt{a}, v.Ancestors(a)...)
	}
	return nil
}

// recallCommand builds the original's command, and provides the config, script and kit data that
// the command needs. It must precede bringCode.
func (p *Preparer) recallCommand(ctx context.Context, o Request, res *Result) error {
	if o.original == nil {
		return nil
	}
	v, e := p.replica.View(), o.original
	for earlier := e; earlier != nil; earlier = original(v, e.User, v.Spec(e)) {
		e = earlier
	}
	was := o
	was.Spec, was.Experiment = *v.Spec(e), *e
	dir := res.Job.Dir
	argv, err := p.argv(was, dir)
	if err != nil { // such as a machine without the kit
		p.logger.InfoContext(ctx, "cannot repeat the command of an earlier run", "experiment", e.ID, "error", err)
		return nil
	}
	if text := was.Spec.Script; text != "" {
		script := filepath.Join(dir, scriptCopy)
		if err := os.WriteFile(script, []byte(text), 0o755); err != nil {
			return fmt.Errorf("write the script of experiment %d: %w", e.ID, err)
		}
		argv = slices.Concat(interpreterOf(text), []string{script}, argv[1:])
	}
	res.recalled = recalled{experiment: e.ID, argv: argv, kit: was.Spec.NeedsKit()}
	return nil
}

// scriptCopy is the name of the original's script in a shell's run directory.
const scriptCopy = ownPrefix + "-script"

// recalled is the command of a shell's original.
type recalled struct {
	experiment uint64
	argv       []string
	kit        bool
}

// announceCommand adds the original's command to the notes and the environment, with the paths that
// it has in the shell.
func (p *Preparer) announceCommand(_ context.Context, o Request, res *Result) error {
	c, dir := res.recalled, o.place.real
	if len(c.argv) == 0 {
		return nil
	}
	if o.Spec.Code != "" {
		code := filepath.Join(dir, codeDir)
		list, err := readCodeList(p.code.store.path(o.Spec.Code))
		if err != nil {
			return err
		}
		c.argv, _ = list.origin().RelocateWords(c.argv, code)
		if c.kit { // it ran in the run directory, and not in the code
			res.Job.Dir = dir
			if err := p.dirs.linkData(res.Job.Account, dir, Kit{Dir: code}, p.cfg.Kit); err != nil {
				return err
			}
		}
	}
	words := make([]string, len(c.argv))
	for i, word := range c.argv {
		words[i] = spec.ShellWord(o.visible(word))
	}
	command := strings.Join(words, " ")
	res.Job.Env = append(res.Job.Env, "CVLAB_ORIGINAL_COMMAND="+command)
	res.notes = append(res.notes, message.New("like.command", "experiment", c.experiment, "command", command))
	return nil
}
