package prepare

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/executor/container"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/node/worker/internal/checkpoint"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// noBytecode is the variable that stops Python from writing __pycache__ next to the modules it
// imports.
const noBytecode = "PYTHONDONTWRITEBYTECODE"

// environment builds a job's environment: a login environment of this machine without the daemon's
// private variables, then the experiment's variables, then cvlab's own.
func (p *Preparer) environment(ctx context.Context, o hook.Request, dir string, meeting *hook.Rendezvous) map[string]string {
	env := p.login(ctx, o)
	path := env["PATH"]
	maps.Copy(env, o.Spec.Exported)
	env["PATH"] = strings.TrimPrefix(o.Spec.Exported["PATH"]+":"+path, ":")
	maps.Copy(env, o.Spec.Env)
	if o.Spec.NeedsKit() && !p.cfg.Kit.UV && env[noBytecode] == "" {
		env[noBytecode] = "1" // keep the kit clean; packages were compiled on install
	}
	maps.Copy(env, map[string]string{
		"CVLAB_EXPERIMENT": strconv.FormatUint(o.Attempt.Experiment, 10), "CVLAB_ATTEMPT": strconv.Itoa(o.Attempt.Number),
		"CVLAB_PROJECT": o.Experiment.Project, "CVLAB_NODE": p.NodeName,
		"CVLAB_RUN_DIR": dir, "CVLAB_CKPT_DIR": filepath.Join(dir, checkpoint.Dir),
		"CVLAB_FENCE_TOKEN": o.Attempt.Token.String(),
		"CVLAB_GPU_UUIDS":   strings.Join(o.Attempt.GPUs, ","),
		"CUDA_DEVICE_ORDER": "PCI_BUS_ID",
		"PYTHONUNBUFFERED":  "1",
	})
	if o.Attempt.Share > 0 {
		env["CVLAB_GPU_MEMORY"] = strconv.FormatUint(o.Attempt.Share, 10)
	}
	show(env, p.gpus(), o.Attempt.GPUs, p.naming(o.Spec.Env[hook.VisibleDevices]))
	env[hook.AssignedDevices] = env[hook.VisibleDevices]
	meeting.Tell(env, len(o.Attempt.GPUs))
	groupReports(env, o)
	if o.Spec.Interactive || o.Spec.TTY {
		describeTerminal(env, o.Spec.Env)
	}
	if o.Spec.Config != "" {
		env["CVLAB_CONFIG"] = filepath.Join(dir, spec.ConfigFile)
	}
	return env
}

// login returns the variables that a job gets from this machine.
func (p *Preparer) login(ctx context.Context, o hook.Request) map[string]string {
	env := p.accounts.LoginOf(ctx, o.Person)
	if o.Person == nil && o.Experiment.User != p.cfg.NodeUser {
		p.accounts.WithholdCredentials(ctx, env, o.Experiment.User)
	}
	return env
}

// terminalHook takes back the variables of the submitter's terminal that do not suit this machine.
// It must follow the hook that points them at the run's copy of the code.
type terminalHook struct{ *Preparer }

// Name implements hook.Hook.
func (terminalHook) Name() string { return "terminal" }

// Prestart implements hook.Prestarter.
func (h terminalHook) Prestart(ctx context.Context, o hook.Request) (res hook.Result, _ error) {
	if o.Spec.Terminal == nil {
		return res, nil
	}
	given := hook.EnvMap(o.Job.Env)
	login := h.login(ctx, o)
	for name, value := range o.Spec.Exported {
		_, isAsked := o.Spec.Env[name]
		isUnchanged := given[name] == value || (name == "PATH" && given[name] == value+":"+login[name])
		if isAsked || !isUnchanged || slices.Contains(o.Spec.Terminal.Variables, name) {
			continue
		}
		switch adapted := h.adapt(ctx, o, name, login[name]); adapted {
		case value:
		case "":
			res.Unset = append(res.Unset, name)
		default:
			res.Set(name, adapted)
		}
	}
	return res, nil
}

// adapt returns the value of an exported variable on this machine, whose own value is usual.
func (h terminalHook) adapt(ctx context.Context, o hook.Request, name, usual string) string {
	value := o.Spec.Exported[name]
	isOrigin := o.Spec.Terminal.Node == h.Replica.ID()
	upper := strings.ToUpper(name)
	isProxy := slices.Contains([]string{"HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY"}, upper)
	isTunnel := isProxy && (strings.Contains(value, "localhost") || strings.Contains(value, "127.0.0.1"))
	describesNetwork := isProxy || strings.HasSuffix(upper, "_SOCKET_IFNAME") || upper == "NCCL_IB_HCA"
	switch {
	case isTunnel && !isOrigin, !isTunnel && describesNetwork && usual != "":
		return usual
	case !filepath.IsAbs(strings.TrimLeft(value, ":")):
		return value
	}
	lacks := func(path string) bool {
		switch {
		case !filepath.IsAbs(path) || isProvided(&o.Spec, path):
			return false
		case o.InContainer() && container.IsOfImage(path):
			return true
		case isOrigin:
			return false
		}
		o.HoldLease() // a file server may be slow
		return len(h.Silent(ctx, path)) > 0 || o.Job.Account.Try(func() error { _, err := os.Stat(path); return err }) != nil
	}
	all := filepath.SplitList(value)
	kept := slices.DeleteFunc(slices.Clone(all), lacks)
	if len(kept) == len(all) {
		return value
	}
	return strings.Trim(strings.Join(append(kept, usual), ":"), ":")
}

// isProvided reports whether a path is in data or an environment that follows a run.
func isProvided(s *fsm.Spec, path string) bool {
	return slices.ContainsFunc(s.Inputs, func(in fsm.Input) bool { return subpath.Within(path, in.Path) }) ||
		slices.ContainsFunc(s.Terminal.Directories, func(d fsm.Directory) bool { return subpath.Within(path, d.Path) })
}

// groupReports makes W&B show the runs of multiple processes as one group. If a script calls
// wandb.init() without checking its rank, each process reports a run. That may be intended, so
// nothing is disabled here. launch.py does disable it for kit runs, where it is never intended.
func groupReports(env map[string]string, o hook.Request) {
	const group = "WANDB_RUN_GROUP"
	if several := len(o.Attempt.GPUs) > 1 || len(o.Attempt.Gang) > 0; several && !o.Spec.NeedsKit() && env[group] == "" {
		env[group] = "cvlab-" + strconv.FormatUint(o.Attempt.Experiment, 10)
	}
}

// gpus returns this machine's GPUs as recorded in the cluster state.
func (p *Preparer) gpus() []fsm.GPU {
	if p.Replica.Cluster == nil {
		return nil
	}
	if n := p.Replica.View().Node(p.Replica.ID()); n != nil {
		return n.GPUs
	}
	return nil
}

// terminalOf returns the terminal settings of an experiment, or nil if it has no terminal.
func terminalOf(s *fsm.Spec) *supervisor.Terminal {
	if !s.Interactive && !s.TTY {
		return nil
	}
	return &supervisor.Terminal{IdleLimit: time.Duration(s.IdleLimit), Batch: !s.Interactive}
}

// describeTerminal sets defaults for a terminal with color and UTF-8 support, which a service's
// environment lacks.
func describeTerminal(env, asked map[string]string) {
	if asked["TERM"] == "" {
		env["TERM"] = "xterm-256color"
	}
	if cmp.Or(env["LC_ALL"], env["LC_CTYPE"], env["LANG"]) == "" {
		env["LANG"] = "C.UTF-8"
	}
}
