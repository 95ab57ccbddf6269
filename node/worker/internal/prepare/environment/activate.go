package environment

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/envtree"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// DefaultEnvironment is the name of the environment that a machine uses for commands that specify
// none.
const DefaultEnvironment = "default"

// surround wraps an experiment's command in its Python environment. It runs last, when the
// directory and variables are known.
func (h *Hook) surround(o hook.Request, copies snapshots) (hook.Result, error) {
	s := &o.Spec
	res := copies.Result
	if s.NeedsKit() && !Selected(s) {
		return res, nil
	}
	job := res.Apply(o.Job)
	res.Argv = job.Argv
	res.Env = hook.EnvMap(job.Env)
	res.Unset = []string{"PYTHONHOME", "VIRTUAL_ENV"} // unless activation leaves them in res.Env
	var steps string
	err := job.Account.Try(func() (err error) {
		hasBash := hook.FindProgram("bash", res.Env["PATH"], job.Dir) != ""
		if (s.Shell != "" || s.Interactive) && res.Argv[0] == "bash" && !hasBash {
			res.Argv[0] = "sh"
		}
		steps, err = h.activate(o, &res, copies)
		if !hasBash {
			steps = ""
		}
		return err
	})
	if err != nil {
		return res, hook.NotHere(err)
	}
	copies.addLibraries(res.Env)
	err = wrap(o, &res, steps)
	return res, err
}

// activate has the same effect as activating a spec's Python environments in a shell. It returns
// the steps that only bash can perform.
func (h *Hook) activate(o hook.Request, res *hook.Result, copies snapshots) (steps string, _ error) {
	s := &o.Spec
	env := res.Env
	if s.Environment == fsm.EnvironmentNone {
		return "", nil
	}
	var stack []pythonEnvironment
	var missing []string
	for _, dir := range s.ActiveEnvironments {
		if e, err := copies.open(dir); err == nil {
			stack = append(stack, e)
		} else {
			missing = append(missing, dir)
		}
	}
	// conda activates its base by itself, so that is no reason to skip the machine's default.
	chosen := slices.ContainsFunc(stack, func(e pythonEnvironment) bool { return !e.base })
	if _, has := h.named[DefaultEnvironment]; s.Environment != "" || (has && !chosen) {
		e, err := h.findEnvironment(cmp.Or(s.Environment, DefaultEnvironment), env, copies)
		if err != nil {
			return "", err
		}
		stack = append(stack, e)
	}
	steps = copies.pinHooks()
	var top pythonEnvironment
	for _, top = range stack {
		top.enter(env)
		steps += top.steps
	}
	offerConda(env, copies.conda)
	notes := copies.notes
	hasSnapshot := slices.ContainsFunc(s.Inputs, func(in fsm.Input) bool { return in.Kind == fsm.TreeEnvironment })
	if dir := top.userPackages(env); dir != "" && hasSnapshot {
		notes = append(notes, message.New("login.user_packages", "node", h.NodeName, "directory", dir))
	}
	if s.Environment == "" && len(missing) > 0 {
		notes = append(notes, message.New("sbatch.environment_absent", "node", h.NodeName, "directories", strings.Join(missing, ", ")))
	}
	if len(copies.known) == 0 && steps == "" && hook.FindProgram(res.Argv[0], env["PATH"], o.Job.Dir) == "" {
		return "", nil // the supervisor explains a missing program better than sh
	}
	for _, note := range slices.Backward(notes) {
		res.Argv = append([]string{"sh", "-c", `printf 'cvlab: %s\n' "$1" >&2; shift; exec "$@"`, "sh", note.String()}, res.Argv...)
	}
	return steps, nil
}

// findEnvironment opens the environment with a name or a path.
func (h *Hook) findEnvironment(named string, env map[string]string, copies snapshots) (pythonEnvironment, error) {
	dir, known := h.named[named]
	switch {
	case known:
	case strings.Contains(named, "/") || named[0] == '~':
		dir = named
	default:
		dir = condaNamed(named, env)
		if dir == "" {
			return pythonEnvironment{}, message.Err("job.environment_unknown", "name", named)
		}
	}
	e, err := copies.open(expandHome(dir, env["HOME"]))
	if err != nil {
		return e, message.Err("job.environment_missing", "directory", dir)
	}
	return e, nil
}

func expandHome(dir, home string) string {
	if subpath.Within(dir, "~") {
		return home + dir[1:]
	}
	return dir
}

// condaNamed finds a conda environment by name, as "conda activate NAME" does.
func condaNamed(name string, env map[string]string) string {
	for _, root := range condaRoots(env) {
		if dir := filepath.Join(root, "envs", name); fsutil.IsDir(filepath.Join(dir, "conda-meta")) {
			return dir
		}
		if name == "base" && fsutil.IsDir(filepath.Join(root, "conda-meta")) {
			return root
		}
	}
	return ""
}

// pythonEnvironment is a directory created by venv, uv, virtualenv or conda.
type pythonEnvironment struct {
	dir   string
	conda bool
	base  bool // it is a conda installation itself
	// steps are the lines of bash that set the environment's own variables; see activate.sh.
	steps string
	// userSites are the directories below ~/.local from which its Python imports packages.
	userSites []string
}

// openEnvironment opens a directory that is either an environment or a project with one in .venv.
func openEnvironment(dir string) (pythonEnvironment, error) {
	if fsutil.IsDir(filepath.Join(dir, "conda-meta")) {
		return inspect(envtree.Machine(), dir, true, strings.Clone), nil
	}
	for _, at := range []string{dir, filepath.Join(dir, ".venv")} {
		if _, err := os.Stat(filepath.Join(at, "pyvenv.cfg")); err == nil {
			return inspect(envtree.Machine(), at, false, strings.Clone), nil
		}
	}
	return pythonEnvironment{}, os.ErrNotExist
}

func (e pythonEnvironment) enter(env map[string]string) {
	bin := filepath.Join(e.dir, "bin")
	path := slices.DeleteFunc(filepath.SplitList(env["PATH"]), func(dir string) bool { return dir == bin })
	env["PATH"] = strings.Join(append([]string{bin}, path...), string(filepath.ListSeparator))
	delete(env, "PYTHONHOME")
	if !e.conda {
		env["VIRTUAL_ENV"] = e.dir
		if env["CONDA_SHLVL"] != "" { // otherwise "conda activate" would stay behind the venv in PATH
			env["CONDA_SHLVL"] = "0"
		}
		return
	}
	delete(env, "VIRTUAL_ENV")
	env["CONDA_PREFIX"] = e.dir
	env["CONDA_DEFAULT_ENV"] = filepath.Base(e.dir)
	env["CONDA_SHLVL"] = "1"
}
