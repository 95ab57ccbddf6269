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

// noBytecode keeps Python from writing __pycache__ beside what it imports.
const noBytecode = "PYTHONDONTWRITEBYTECODE"

// environment is what the process finds: what a login on this machine has, without what belongs to the daemon, then the
// experiment's own, then ours.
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
		env[noBytecode] = "1" // else Python writes into the kit; packages have theirs since they were installed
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
	show(env, p.gpus(), o.Attempt.GPUs, o.Spec.Env[visibleDevices])
	meeting.tell(env, len(o.Attempt.GPUs))
	groupReports(env, o)
	if o.Spec.Interactive {
		describeTerminal(env, o.Spec.Env)
	}
	if o.Spec.Config != "" {
		env["CVLAB_CONFIG"] = filepath.Join(dir, spec.ConfigFile)
	}
	return env
}

// groupReports has W&B show the runs of several processes as one group. Each process of a script that calls wandb.init() without a look at its
// rank reports a run. Only the script knows whether that is meant, so nothing is turned off; launch.py does that for a kit's, which never mean it.
func groupReports(env map[string]string, o Request) {
	const group = "WANDB_RUN_GROUP"
	if several := len(o.Attempt.GPUs) > 1 || len(o.Attempt.Gang) > 0; several && !o.Spec.NeedsKit() && env[group] == "" {
		env[group] = "cvlab-" + strconv.FormatUint(o.Attempt.Experiment, 10)
	}
}

// gpus are this machine's cards as the cluster knows them.
func (p *Preparer) gpus() []fsm.GPU {
	if p.replica.Cluster == nil {
		return nil
	}
	if n := p.replica.View().Node(p.replica.ID()); n != nil {
		return n.GPUs
	}
	return nil
}

// asList writes an environment as a process takes it.
func asList(env map[string]string) []string {
	list := make([]string, 0, len(env))
	for k, v := range env {
		list = append(list, k+"="+v)
	}
	slices.Sort(list)
	return list
}

// own is the daemon's environment without what is the daemon's business.
func own() map[string]string {
	env := map[string]string{}
	for _, kv := range os.Environ() {
		if k, v, _ := strings.Cut(kv, "="); !daemonsOwn(k) {
			env[k] = v
		}
	}
	return env
}

// isCredential reports whether a variable of the daemon looks like a key, a token or a password, or
// is an address with one, as that of a proxy can be.
func isCredential(name, value string) bool {
	if strings.HasSuffix(strings.ToLower(name), "_proxy") { // the scheme is optional there
		return strings.Contains(value, "@")
	}
	return name != "PATH" && (credential.IsVariable(name, value) || credential.IsName(name) && len(value) >= credential.LeastMasked && !filepath.IsAbs(value))
}

// daemonsOwn says whether a variable is the daemon's business: its settings and secrets, and what systemd gave it.
func daemonsOwn(name string) bool {
	switch name {
	case "NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID", "LISTEN_FDS", "LISTEN_PID", "LISTEN_FDNAMES",
		"INVOCATION_ID", "JOURNAL_STREAM", "CREDENTIALS_DIRECTORY", "MAINPID", "SYSTEMD_EXEC_PID",
		"MEMORY_PRESSURE_WATCH", "MEMORY_PRESSURE_WRITE":
		return true
	}
	return strings.HasPrefix(name, "CVLAB_")
}

// terminalOf gives what an interactive experiment works in; nil for others.
func terminalOf(s *fsm.Spec) *supervisor.Terminal {
	if !s.Interactive {
		return nil
	}
	return &supervisor.Terminal{IdleLimit: time.Duration(s.IdleLimit)}
}

// describeTerminal tells programs of a terminal that shows colours and every language, where the environment is that of a service.
func describeTerminal(env, asked map[string]string) {
	if asked["TERM"] == "" {
		env["TERM"] = "xterm-256color"
	}
	if cmp.Or(env["LC_ALL"], env["LC_CTYPE"], env["LANG"]) == "" {
		env["LANG"] = "C.UTF-8"
	}
}
