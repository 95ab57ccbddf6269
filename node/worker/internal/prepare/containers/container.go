// Package containers plans the container of a run.
package containers

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/container"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/accounts"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layer"
)

// Hook wraps jobs in their containers, and lets other jobs start their own. It must follow the
// hooks that add variables or mounts.
type Hook struct {
	*hook.Node
	accounts *accounts.Hook
	portable *portableProgram
}

// New returns the hook.
func New(n *hook.Node, accounts *accounts.Hook) *Hook {
	return &Hook{Node: n, accounts: accounts, portable: newPortableProgram(n.Dirs)}
}

// Name implements hook.Hook.
func (*Hook) Name() string { return "container" }

// Prestart implements hook.Prestarter.
func (h *Hook) Prestart(ctx context.Context, o hook.Request) (hook.Result, error) {
	if !o.InContainer() {
		return h.wrapDocker(o)
	}
	res, err := h.contain(ctx, o)
	if err != nil {
		return res, err
	}
	plan := res.Container
	for _, m := range o.Job.Mounts { // the runtime performs them
		if m.Layer == nil {
			plan.Mounts = append(plan.Mounts, container.Mount{Source: m.Source, Target: m.Target, ReadOnly: m.ReadOnly})
		}
	}
	return res, h.openContainer(plan, o.Job)
}

// Seal mounts the layers, which now have their initial content.
func (*Hook) Seal(_ context.Context, o hook.Request) (hook.Result, error) {
	if !o.InContainer() {
		return hook.Result{}, nil
	}
	return hook.Result{}, layer.MountForContainer(o)
}

// contain plans the container of a job. The run directory and users' files have the same paths as
// on the host. It starts processes, so it must not be called from Account.Try.
func (h *Hook) contain(ctx context.Context, o hook.Request) (hook.Result, error) {
	job := o.Job
	env := hook.EnvMap(job.Env)
	login := h.accounts.LoginOf(ctx, o.Person)
	plan := &container.Plan{
		Image: o.Spec.Image, Name: "cvlab-" + job.Token + "-" + strings.ToLower(rand.Text()[:8]), Dir: job.Dir,
		Shell:    o.Spec.Shell != "" || (o.Spec.Interactive && slices.Index(o.Spec.Command, "bash") == 0),
		Terminal: job.Terminal != nil, GPUs: job.GPUs, Silent: h.Silent(ctx),
	}
	host := splitEnvironment(plan, env, login, o.Spec.Env)
	locate := func(name string) (path string) {
		_ = job.Account.Try(func() error { // on error, the program is not found
			path = hook.FindProgram(name, env["PATH"]+":"+login["PATH"], "/")
			return nil
		})
		return path
	}
	var err error
	o.HoldLease() // a runtime may be slow to respond
	caller := container.Caller{Account: job.Account, Env: hook.EnvList(host)}
	if plan.Runtime, err = container.Find(ctx, caller, plan.Image, plan.Terminal, locate); err != nil {
		return hook.Result{}, hook.NotHere(err)
	}
	if kind := plan.Runtime.Kind; (kind == container.Podman || kind == container.Docker) && len(job.GPUs) > 0 && !container.UsesAMD(job.GPUs) {
		host[hook.VisibleDevices] = firstIndexes(len(job.GPUs)) // the container has only these GPUs
		host[hook.AssignedDevices] = host[hook.VisibleDevices]
	}
	if err := h.portable.provide(plan); err != nil {
		h.Logger.WarnContext(ctx, "the cvlab command will be missing in the container", "error", err)
	}
	err = job.Account.Try(func() error { h.addMounts(plan, job, login["HOME"], env["HOME"]); return nil })
	return hook.Result{Unset: slices.Collect(maps.Keys(env)), Env: host, Container: plan}, err
}

// addMounts adds the directories that every run needs: its own, cvlab's, and the user's home.
func (h *Hook) addMounts(plan *container.Plan, job executor.Job, homes ...string) {
	dirs := []string{filepath.Dir(h.Dirs.Runs())}
	if as := job.Account; as != nil { // only the user's files, none of the node's
		dirs = []string{filepath.Dir(h.Dirs.RunDir(job.Experiment, job.Attempt)), h.Dirs.OwnDir(as.UID), h.Dirs.PythonDir(), h.Dirs.DataDir()}
	}
	for _, dir := range append(dirs, homes...) {
		dir = filepath.Clean(dir)
		if filepath.IsAbs(dir) && dir != "/" && fsutil.IsDir(dir) {
			plan.Mounts = append(plan.Mounts, container.Mount{Source: dir, Target: dir})
		}
	}
}

// openContainer lets a job with a passage reach its mounts in the container. There, a closed
// directory is the image's, such as /root, or comes with the host's /home. It is replaced with a
// directory of the user's that holds nothing but mount points.
func (h *Hook) openContainer(plan *container.Plan, job executor.Job) error {
	if job.Account == nil || job.Account.Passage == nil {
		return nil
	}
	passage := job.Account.Passage
	points := filepath.Join(h.Dirs.OwnDir(job.Account.UID), "mount-points")
	dirs := slices.Clone(passage.Closed)
	for _, m := range plan.Mounts {
		targets := []string{m.Target}
		if real, err := filepath.EvalSymlinks(m.Source); err == nil && m.Source == m.Target {
			targets = append(targets, real) // it is mounted under both names
		}
		for _, target := range targets {
			if passage.Hides(target) && fsutil.IsDir(m.Source) {
				dirs = append(dirs, target)
			}
		}
	}
	for _, closed := range passage.Closed {
		plan.Mounts = append(plan.Mounts, container.Mount{Source: filepath.Join(points, closed), Target: closed, Cover: true})
	}
	return job.Account.Try(func() error {
		for _, dir := range dirs {
			if err := os.MkdirAll(filepath.Join(points, dir), 0o755); err != nil {
				return fmt.Errorf("create the container's mount points: %w", err)
			}
		}
		return nil
	})
}

// splitEnvironment records in plan which of a job's variables reach the container, and returns the
// environment of the runtime. Variables that the user or cvlab set always reach the container;
// those of the login do unless they describe the host.
func splitEnvironment(plan *container.Plan, env, login, asked map[string]string) map[string]string {
	host := maps.Clone(env)
	plan.Set = map[string]string{}
	plan.Search = map[string]container.SearchPath{}
	plan.Inherit = []string{supervisor.MarkVariable}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		usual, inLogin := login[name]
		_, isAsked := asked[name]
		explicit := isAsked || !inLogin || usual != env[name] || name == hook.VisibleDevices || name == hook.HipDevices
		switch {
		case name == "PATH" || name == "PYTHONPATH":
			plan.Search[name] = searchPath(name, env[name], usual, isAsked)
		case explicit && affectsRuntime(name):
			plan.Set[name] = env[name]
		case explicit && hook.IsShellName(name) && !hasAnyPrefix(name, "APPTAINER", "SINGULARITY"):
			plan.Override = append(plan.Override, name)
		case explicit || !describesHost(name):
			plan.Inherit = append(plan.Inherit, name)
		}
		if affectsRuntime(name) {
			host[name] = usual
			if !inLogin {
				delete(host, name)
			}
		}
	}
	return host
}

// searchPath puts the entries that the user or cvlab added before the image's. Of the login's
// entries, Python's follow the image's, and programs are left out.
func searchPath(name, value, login string, asked bool) (search container.SearchPath) {
	usual := filepath.SplitList(login)
	for _, dir := range filepath.SplitList(value) {
		switch {
		case asked || !slices.Contains(usual, dir):
			search.Before = append(search.Before, dir)
		case name != "PATH":
			search.After = append(search.After, dir)
		}
	}
	return search
}

// affectsRuntime reports whether a variable determines where a runtime finds its own programs,
// libraries, settings or images.
func affectsRuntime(name string) bool {
	return name == "PATH" || name == "HOME" || name == "TMPDIR" || hasAnyPrefix(name, "XDG_", "LD_", "DBUS_")
}

// describesHost reports whether a login variable refers to locations outside the container.
func describesHost(name string) bool {
	switch name {
	case "SHELL", "TMPDIR", "LD_LIBRARY_PATH", "LD_PRELOAD", "LIBRARY_PATH", "CPATH", "PYTHONHOME", "VIRTUAL_ENV", "BASH_ENV", "ENV", "MANPATH", "DBUS_SESSION_BUS_ADDRESS", "HOSTNAME":
		return true
	}
	return hasAnyPrefix(name, "CONDA_", "XDG_", "BASH_FUNC_", "SSH_", "CUDA_HOME") || strings.ContainsAny(name, " %()")
}

func hasAnyPrefix(s string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(s, prefix) })
}

// firstIndexes returns "0,1,...,n-1".
func firstIndexes(n int) string {
	indexes := make([]string, n)
	for i := range indexes {
		indexes[i] = strconv.Itoa(i)
	}
	return strings.Join(indexes, ",")
}
