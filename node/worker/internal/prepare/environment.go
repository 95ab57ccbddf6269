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

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/node/worker/internal/checkpoint"
)

// noBytecode is the variable that stops Python from writing __pycache__ next to the modules it
// imports.
const noBytecode = "PYTHONDONTWRITEBYTECODE"

// environment builds a job's environment: a login environment of this machine without the daemon's
// private variables, then the experiment's variables, then cvlab's own.
func (p *Preparer) environment(ctx context.Context, o Request, dir string, meeting *Rendezvous) map[string]string {
	var env map[string]string
	if o.person != nil {
		env = p.accounts.loginOf(ctx, o.person)
	} else {
		env = maps.Clone(p.accounts.login(ctx))
		if o.Experiment.User != p.cfg.NodeUser {
			p.accounts.withholdCredentials(ctx, env, o.Experiment.User)
		}
	}
	maps.Copy(env, o.Spec.Env)
	if o.Spec.NeedsKit() && !p.cfg.Kit.UV && env[noBytecode] == "" {
		env[noBytecode] = "1" // keep the kit clean; packages were compiled on install
	}
	maps.Copy(env, map[string]string{
		"CVLAB_EXPERIMENT": strconv.FormatUint(o.Attempt.Experiment, 10), "CVLAB_ATTEMPT": strconv.Itoa(o.Attempt.Number),
		"CVLAB_PROJECT": o.Experiment.Project, "CVLAB_NODE": p.cfg.NodeName,
		"CVLAB_RUN_DIR": dir, "CVLAB_CKPT_DIR": filepath.Join(dir, checkpoint.Dir),
		"CVLAB_FENCE_TOKEN": o.Attempt.Token.String(),
		"CVLAB_GPU_UUIDS":   strings.Join(o.Attempt.GPUs, ","),
		"CUDA_DEVICE_ORDER": "PCI_BUS_ID",
		"PYTHONUNBUFFERED":  "1",
	})
	if o.Attempt.Share > 0 {
		env["CVLAB_GPU_MEMORY"] = strconv.FormatUint(o.Attempt.Share, 10)
	}
	show(env, p.gpus(), o.Attempt.GPUs, p.naming(o.Spec.Env[visibleDevices]))
	meeting.tell(env, len(o.Attempt.GPUs))
	groupReports(env, o)
	if o.Spec.Interactive || o.Spec.TTY {
		describeTerminal(env, o.Spec.Env)
	}
	if o.Spec.Config != "" {
		env["CVLAB_CONFIG"] = filepath.Join(dir, spec.ConfigFile)
	}
	return env
}

// groupReports makes W&B show the runs of multiple processes as one group. If a script calls
// wandb.init() without checking its rank, each process reports a run. That may be intended, so
// nothing is disabled here. launch.py does disable it for kit runs, where it is never intended.
func groupReports(env map[string]string, o Request) {
	const group = "WANDB_RUN_GROUP"
	if several := len(o.Attempt.GPUs) > 1 || len(o.Attempt.Gang) > 0; several && !o.Spec.NeedsKit() && env[group] == "" {
		env[group] = "cvlab-" + strconv.FormatUint(o.Attempt.Experiment, 10)
	}
}

// gpus returns this machine's GPUs as recorded in the cluster state.
func (p *Preparer) gpus() []fsm.GPU {
	if p.replica.Cluster == nil {
		return nil
	}
	if n := p.replica.View().Node(p.replica.ID()); n != nil {
		return n.GPUs
	}
	return nil
}

// asList converts an environment to a list of NAME=value strings.
func asList(env map[string]string) []string {
	list := make([]string, 0, len(env))
	for k, v := range env {
		list = append(list, k+"="+v)
	}
	slices.Sort(list)
	return list
}

// own returns the daemon's environment without its private variables.
func own() map[string]string {
	env := map[string]string{}
	for _, kv := range os.Environ() {
		if k, v, _ := strings.Cut(kv, "="); !daemonsOwn(k) {
			env[k] = v
		}
	}
	return env
}

// isCredential reports whether a variable of the daemon looks like a key, token or password, or is
// an address that contains one, as a proxy URL can.
func isCredential(name, value string) bool {
	if strings.HasSuffix(strings.ToLower(name), "_proxy") { // proxy addresses may omit the scheme
		return strings.Contains(value, "@")
	}
	return name != "PATH" && (credential.IsVariable(name, value) || credential.IsName(name) && len(value) >= credential.LeastMasked && !filepath.IsAbs(value))
}

// daemonsOwn reports whether a variable is private to the daemon: one of its settings or secrets,
// or a variable set by systemd.
func daemonsOwn(name string) bool {
	switch name {
	case "NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID", "LISTEN_FDS", "LISTEN_PID", "LISTEN_FDNAMES",
		"INVOCATION_ID", "JOURNAL_STREAM", "CREDENTIALS_DIRECTORY", "MAINPID", "SYSTEMD_EXEC_PID",
		"MEMORY_PRESSURE_WATCH", "MEMORY_PRESSURE_WRITE":
		return true
	}
	return strings.HasPrefix(name, "CVLAB_")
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
