package environment

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// DefaultEnvironment is the name of the environment that a machine uses for commands that specify
// none.
const DefaultEnvironment = "default"

// surround wraps an experiment's command in its Python environment. It runs last, when the
// directory and variables are known.
func (h *Hook) surround(s *fsm.Spec, job *executor.Job, copies snapshots) error {
	if s.NeedsKit() && !Selected(s) {
		return nil
	}
	env := hook.EnvMap(job.Env)
	if (s.Shell != "" || s.Interactive) && job.Argv[0] == "bash" && hook.FindProgram("bash", env["PATH"], job.Dir) == "" {
		job.Argv[0] = "sh"
	}
	if err := h.activate(s, job, env, copies); err != nil {
		return hook.NotHere(err)
	}
	copies.addLibraries(env)
	job.Env = hook.EnvList(env)
	return nil
}

// activate has the same effect as activating a spec's Python environments in a shell.
func (h *Hook) activate(s *fsm.Spec, job *executor.Job, env map[string]string, copies snapshots) error {
	if s.Environment == fsm.EnvironmentNone {
		return nil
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
	if _, has := h.named[DefaultEnvironment]; s.Environment != "" || has && !chosen {
		e, err := h.findEnvironment(cmp.Or(s.Environment, DefaultEnvironment), env, copies)
		if err != nil {
			return err
		}
		stack = append(stack, e)
	}
	for _, e := range stack {
		e.enter(env)
	}
	offerConda(env, copies.conda)
	for _, e := range slices.Backward(stack) {
		if e.conda {
			job.Argv = e.withScripts(job.Argv)
			break
		}
	}
	notes := copies.notes
	if s.Environment == "" && len(missing) > 0 {
		notes = append(notes, message.New("sbatch.environment_absent", "node", h.NodeName, "directories", strings.Join(missing, ", ")))
	}
	if len(copies.known) == 0 && hook.FindProgram(job.Argv[0], env["PATH"], job.Dir) == "" {
		return nil // the supervisor explains a missing program better than sh
	}
	for _, note := range slices.Backward(notes) {
		job.Argv = append([]string{"sh", "-c", `printf 'cvlab: %s\n' "$1" >&2; shift; exec "$@"`, "sh", note.String()}, job.Argv...)
	}
	return nil
}

// findEnvironment opens the environment with a name or a path.
func (h *Hook) findEnvironment(named string, env map[string]string, copies snapshots) (pythonEnvironment, error) {
	dir, known := h.named[named]
	switch {
	case known:
	case strings.Contains(named, "/") || named[0] == '~':
		dir = named
	default:
		if dir = condaNamed(named, env); dir == "" {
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
	if rest, is := strings.CutPrefix(dir, "~"); is && (rest == "" || rest[0] == '/') {
		return home + rest
	}
	return dir
}

// condaNamed finds a conda environment by name, as "conda activate NAME" does.
func condaNamed(name string, env map[string]string) string {
	for _, root := range condaRoots(env) {
		if dir := filepath.Join(root, "envs", name); layout.IsDir(filepath.Join(dir, "conda-meta")) {
			return dir
		}
		if name == "base" && layout.IsDir(filepath.Join(root, "conda-meta")) {
			return root
		}
	}
	return ""
}

// pythonEnvironment is a directory created by venv, uv, virtualenv or conda.
type pythonEnvironment struct {
	dir   string
	conda bool
	// base is set for a conda installation itself, and scripts if it has activation scripts.
	base, scripts bool
}

// openEnvironment opens a directory that is either an environment or a project with one in .venv.
func openEnvironment(dir string) (pythonEnvironment, error) {
	if layout.IsDir(filepath.Join(dir, "conda-meta")) {
		scripts, _ := fs.Glob(os.DirFS(dir), "etc/conda/activate.d/*.sh") // the pattern is valid
		return pythonEnvironment{dir: dir, conda: true, base: layout.IsDir(filepath.Join(dir, "condabin")), scripts: len(scripts) > 0}, nil
	}
	for _, at := range []string{dir, filepath.Join(dir, ".venv")} {
		if _, err := os.Stat(filepath.Join(at, "pyvenv.cfg")); err == nil {
			return pythonEnvironment{dir: at}, nil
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
		return
	}
	delete(env, "VIRTUAL_ENV")
	env["CONDA_PREFIX"], env["CONDA_DEFAULT_ENV"], env["CONDA_SHLVL"] = e.dir, filepath.Base(e.dir), "1"
}

// withScripts wraps argv to run the activation scripts of a conda environment's packages. Compilers
// and CUDA set their variables in them.
func (e pythonEnvironment) withScripts(argv []string) []string {
	if !e.scripts {
		return argv
	}
	const run = `for script in "$CONDA_PREFIX"/etc/conda/activate.d/*.sh; do . "$script"; done; exec "$@"`
	return append([]string{"bash", "-c", run, "bash"}, argv...)
}
