package prepare

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/script"
)

// torchrun is the launcher that starts one process for each GPU.
const torchrun = "torchrun"

// stopGrace is the time between SIGTERM and SIGKILL. It suffices to write a checkpoint of a few GB
// to a local disk.
const stopGrace = 30 * time.Second

// job creates the attempt's run directory, and returns the job to run in it. rendezvous is where
// the processes of the attempt find each other.
func (p *Preparer) job(ctx context.Context, o hook.Request, rendezvous *hook.Rendezvous) (executor.Job, error) {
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
	if rendezvous != nil && rendezvous.Nodes > 1 {
		if err := p.Dirs.WriteNote(o.Attempt.Experiment, o.Attempt.Number, layout.GangNote, rendezvous); err != nil {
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
	env := p.environment(ctx, o, dir, rendezvous)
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

// addSecrets adds the secrets of the user and the project. Variables of the submission take
// precedence.
func (p *Preparer) addSecrets(env map[string]string, o hook.Request) error {
	if p.cfg.Secrets == nil {
		return nil
	}
	secrets, err := p.cfg.Secrets(o.Experiment.User, o.Experiment.Project)
	if err != nil {
		return hook.NotHere(err)
	}
	for name, value := range secrets {
		if _, isRequested := o.Spec.Env[name]; !isRequested {
			env[name] = value
		}
	}
	if len(secrets) > 0 { // so that a submission from the run does not export them
		env["CVLAB_SECRETS"] = strings.Join(slices.Sorted(maps.Keys(secrets)), " ")
	}
	return nil
}

// config returns the text of an attempt's config. It reuses the parsed grid, because the next
// attempt is usually of the same sweep, whose lists may have thousands of values.
func (p *Preparer) config(o hook.Request) (string, error) {
	grid, isReused := p.grids.Get().(*spec.Grid)
	if !isReused {
		grid = new(spec.Grid)
	}
	defer p.grids.Put(grid)
	return grid.Render(&o.Spec, o.Experiment.Ordinal, spec.Handed{CPU: len(o.Attempt.GPUs) == 0})
}

// argv writes the attempt's config into dir, and returns its command.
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
	if s.Code == "" && kit.Dir != "" { // shipped code gets its link after it is unpacked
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

// giveAccess lets an attempt's program call this node on behalf of its user. The token is in a
// file, not in a variable, because many programs print their environment, and other users can read
// the output.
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

// dropAccess removes the token of an attempt that has ended. The token is no longer valid by then.
func (p *Preparer) dropAccess(ctx context.Context, token fsm.Token, dir string) {
	err := os.Remove(filepath.Join(dir, runs.TokenFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		p.Logger.InfoContext(ctx, "failed to remove the token file", "token", token.String(), "error", err)
	}
}
