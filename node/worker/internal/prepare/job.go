package prepare

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/script"
)

// torchrun is the launcher that starts a process per GPU; the other is none.
const torchrun = "torchrun"

// stopGrace is the time between SIGTERM and SIGKILL: enough to write a checkpoint of a few GB to a local disk.
const stopGrace = 30 * time.Second

// job makes the attempt's run directory and says what to run in it; meeting says where its processes find each other.
func (p *Preparer) job(ctx context.Context, o hook.Request, meeting *hook.Rendezvous) (executor.Job, error) {
	if err := p.mayRunKit(o.Person, &o.Spec); err != nil {
		return executor.Job{}, err
	}
	if o.Person != nil {
		if err := p.Dirs.MakeOwnDir(&o.Person.Account, o.Person.Home); err != nil {
			return executor.Job{}, err
		}
	}
	dir, err := p.Dirs.MakeRunDir(&o.Attempt, o.Person.Rights())
	if err != nil {
		return executor.Job{}, err
	}
	// Rank 0 must report the port again if its daemon restarts before the report is acknowledged.
	if meeting != nil && meeting.Nodes > 1 {
		if err := p.Dirs.WriteNote(o.Attempt.Experiment, o.Attempt.Number, layout.GangNote, meeting); err != nil {
			return executor.Job{}, err
		}
	}
	argv, err := p.argv(o, dir)
	if err != nil {
		return executor.Job{}, err
	}
	if o.Spec.Env, err = spec.Environ(&o.Spec, o.Experiment.Ordinal, dir); err != nil {
		return executor.Job{}, err
	}
	env := p.environment(ctx, o, dir, meeting)
	if err := p.addSecrets(env, o); err != nil {
		return executor.Job{}, err
	}
	if err := p.giveAccess(o.Attempt.Token, dir, env); err != nil {
		return executor.Job{}, err
	}
	p.python.enable(ctx, env)
	limits := p.applyShare(env, o)
	return executor.Job{
		Token: o.Attempt.Token.String(), Experiment: o.Attempt.Experiment, Attempt: o.Attempt.Number,
		BootID: p.BootID, Argv: argv, Env: hook.EnvList(env), Dir: dir,
		Grace: stopGrace, TimeLimit: time.Duration(o.Attempt.LimitLeft(o.Spec.TimeLimit)),
		Spent: time.Duration(o.Attempt.Spent), Notice: script.NoticeOf(&o.Spec),
		Lease: time.Duration(o.Attempt.Lease), ContactLoss: o.Spec.OnContactLoss,
		GPUs: o.Attempt.GPUs, Terminal: terminalOf(&o.Spec), Account: o.Person.Rights(), Resources: limits,
	}, nil
}

// addSecrets adds the secrets of the person and the project. What the submission says itself is stronger.
func (p *Preparer) addSecrets(env map[string]string, o hook.Request) error {
	if p.cfg.Secrets == nil {
		return nil
	}
	secrets, err := p.cfg.Secrets(o.Experiment.User, o.Experiment.Project)
	if err != nil {
		return hook.NotHere(err)
	}
	for name, value := range secrets {
		if _, said := o.Spec.Env[name]; !said {
			env[name] = value
		}
	}
	return nil
}

// config gives the text of an attempt's config. The next attempt is mostly of the same sweep, whose lists may have thousands of values.
func (p *Preparer) config(o hook.Request) (string, error) {
	grid, kept := p.grids.Get().(*spec.Grid)
	if !kept {
		grid = new(spec.Grid)
	}
	defer p.grids.Put(grid)
	return grid.Render(&o.Spec, o.Experiment.Ordinal, spec.Handed{CPU: len(o.Attempt.GPUs) == 0})
}

func (p *Preparer) argv(o hook.Request, dir string) ([]string, error) {
	s := &o.Spec
	if s.Config != "" {
		text, err := p.config(o)
		if err != nil {
			return nil, fmt.Errorf("write the config: %w", err)
		}
		if err := os.WriteFile(filepath.Join(dir, spec.ConfigFile), []byte(text), 0o644); err != nil {
			return nil, fmt.Errorf("write the config: %w", err)
		}
		if text, err = spec.AsJSON(s, text); err == nil && text != "" {
			err = os.WriteFile(filepath.Join(dir, spec.JSONFile), []byte(text), 0o644)
		}
		if err != nil {
			return nil, fmt.Errorf("write the config as JSON: %w", err)
		}
	}
	if len(s.Command) > 0 || s.Shell != "" {
		argv, err := spec.Argv(s, o.Experiment.Ordinal, dir)
		if err != nil {
			return nil, fmt.Errorf("expand the command: %w", err)
		}
		if s.Launcher == torchrun && s.Shell == "" {
			return onEachGPU(argv, len(o.Attempt.GPUs), dir, true)
		}
		return argv, nil
	}
	kit := p.cfg.Kit.forSpec(s, filepath.Join(dir, layout.CodeDir))
	if s.Code == "" { // the data of shipped code is linked when it is there
		if err := p.Dirs.LinkData(o.Person.Rights(), dir, kit.Dir); err != nil {
			return nil, err
		}
	}
	argv, err := kit.argv(filepath.Join(dir, spec.ConfigFile))
	if err == nil && s.Launcher == torchrun {
		return onEachGPU(argv, len(o.Attempt.GPUs), dir, false)
	}
	return argv, err
}

// giveAccess lets the program of an attempt ask this node in the name of its person. The token lies in a file and not in a variable, since many
// programs print their environment, and everybody reads their output.
func (p *Preparer) giveAccess(attempt fsm.Token, dir string, env map[string]string) error {
	if p.cfg.AccessToken == nil {
		return nil
	}
	token, err := p.cfg.AccessToken(attempt)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, runs.TokenFile)
	if err := os.WriteFile(path, []byte(token+"\n"), 0o600); err != nil {
		return fmt.Errorf("write the experiment's token: %w", err)
	}
	env["CVLAB_SERVER_URL"] = p.cfg.ServerURL
	env["CVLAB_TOKEN_FILE"] = path
	return nil
}

// dropAccess removes the token of an attempt that has ended, which is worth nothing by then.
func (p *Preparer) dropAccess(ctx context.Context, token fsm.Token, dir string) {
	err := os.Remove(filepath.Join(dir, runs.TokenFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		p.Logger.InfoContext(ctx, "failed to remove the token file", "token", token.String(), "error", err)
	}
}
