package environment

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/node/internal/envtree"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

//go:embed activate.sh
var activateScript string

// maxVariablesFile limits how much is read of a file with conda's variables.
const maxVariablesFile = 1 << 20

// inspect describes the environment at dir in files. visible translates the paths in a text to
// those that the job sees.
func inspect(files *envtree.Environment, dir string, conda bool, visible func(string) string) pythonEnvironment {
	e := pythonEnvironment{dir: visible(dir), conda: conda, base: files.Has(dir + "/condabin")}
	step := func(command, argument string) {
		e.steps += fmt.Sprintf("%s %s </dev/null\n", command, cmdline.ShellWord(visible(argument)))
	}
	if !conda {
		if files.Has(dir + "/bin/activate") {
			step("__cvlab_venv", dir)
		}
		return e
	}
	for _, lib := range files.Glob(dir+"/lib", "python3.*") {
		e.userSites = append(e.userSites, filepath.Join("lib", filepath.Base(lib), "site-packages"))
	}
	variables := condaVariables(files, dir)
	scripts := files.Glob(dir+"/etc/conda/activate.d", "*.sh")
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		step("export", name+"="+variables[name])
	}
	for _, script := range scripts {
		step("export", "CONDA_PREFIX="+dir)
		step(".", script)
	}
	return e
}

// condaVariables returns the variables of an environment's packages, and those that "conda env
// config vars" has stored. Files that are missing or malformed add none.
func condaVariables(files *envtree.Environment, dir string) map[string]string {
	var state struct {
		Variables map[string]string `json:"env_vars"`
	}
	for _, name := range files.Glob(dir+"/etc/conda/env_vars.d", "*") {
		_ = json.Unmarshal(files.Head(name, maxVariablesFile), &state.Variables)
	}
	_ = json.Unmarshal(files.Head(dir+"/conda-meta/state", maxVariablesFile), &state)
	maps.DeleteFunc(state.Variables, func(name, value string) bool { return value == "***unset***" || !hook.IsShellName(name) })
	return state.Variables
}

// wrap makes a job perform the steps of activation before its command. They cannot change the
// submission's variables, the GPUs or the choice of environments.
func wrap(o hook.Request, res *hook.Result, steps string) error {
	if steps == "" {
		return nil
	}
	own := o.OwnVariables()
	// Other paths in the terminal may come from its own activation, which differs from the run's.
	for name, value := range o.Spec.Exported {
		_, isAsked := o.Spec.Env[name]
		if strings.Contains(value, "/") && !isAsked && o.Spec.Variables()[name] == "" {
			delete(own, name)
		}
	}
	fixed := slices.DeleteFunc(slices.Sorted(maps.Keys(own)), func(name string) bool { return !hook.IsShellName(name) })
	fixed = append(fixed, hook.VisibleDevices, hook.HipDevices, "ROCR_VISIBLE_DEVICES", "GPU_DEVICE_ORDINAL", "CUDA_DEVICE_ORDER", "CONDA_PREFIX", "VIRTUAL_ENV")
	text := fmt.Sprintf("%s\n__cvlab_begin %[3]s\n%[2]s__cvlab_end %[3]s\n", activateScript, o.Visible(steps), strings.Join(fixed, " "))
	dir := o.StateDir + "-activation" // unlike the rest of the hook's state, it belongs to the user
	script := filepath.Join(dir, "activate")
	err := layout.MakeStateDir(dir)
	if err == nil {
		err = os.WriteFile(script, []byte(text), 0o600)
	}
	if err == nil {
		err = layout.HandOver(dir, o.Job.Account)
	}
	if err != nil {
		return fmt.Errorf("write the activation script: %w", err)
	}
	res.Argv = append([]string{"bash", script}, res.Argv...)
	res.Set("CVLAB_ACTIVATION", script)
	return nil
}

// userPackages returns the directory of the packages that "pip install --user" has put on this
// machine, if they take precedence over those of e.
func (e pythonEnvironment) userPackages(env map[string]string) string {
	if env["PYTHONNOUSERSITE"] != "" || strings.Contains(e.steps, "PYTHONNOUSERSITE=") {
		return ""
	}
	for _, site := range e.userSites {
		dir := filepath.Join(cmp.Or(env["PYTHONUSERBASE"], filepath.Join(env["HOME"], ".local")), site)
		if entries, _ := os.ReadDir(dir); len(entries) > 0 {
			return dir
		}
	}
	return ""
}
