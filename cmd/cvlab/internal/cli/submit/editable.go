package submit

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// useProgramEnvironment selects the environment that the command names by path, as in
// .venv/bin/python, so that the experiment goes only to machines that have it.
func useProgramEnvironment(r *api.AddRequest, h submittedCommand) {
	if !h.kit && h.environment == "" && r.Image == "" {
		r.Environment = cmp.Or(h.programEnvironment(), r.Environment)
	}
}

// programEnvironment returns the environment that contains the command's program, or "".
func (h submittedCommand) programEnvironment() string {
	if len(h.words) == 0 {
		return ""
	}
	program := h.words[0]
	if h.shell {
		program, _, _ = strings.Cut(strings.TrimSpace(program), " ")
	}
	return environmentOf(expandHome(program))
}

// environmentOf returns the venv or conda environment whose bin directory holds a file, or "".
func environmentOf(file string) string {
	if filepath.Base(filepath.Dir(file)) != "bin" {
		return ""
	}
	dir, err := filepath.Abs(filepath.Dir(filepath.Dir(file)))
	if err != nil || !isEnvironment(dir) {
		return ""
	}
	return dir
}

func isEnvironment(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "conda-meta"))
	return err == nil || isFile(filepath.Join(dir, "pyvenv.cfg"))
}

// editableFor returns the editable installs that a command may import. An environment that exists
// only on other machines yields none; runs redirect its imports all the same.
func editableFor(r api.AddRequest, h submittedCommand) ship.Editable {
	name := cmp.Or(r.Environment, h.environment)
	var places []string
	switch {
	case name == "" || name == fsm.EnvironmentNone:
		for _, word := range h.pieces() { // such as source .venv/bin/activate
			places = append(places, environmentOf(expandHome(word)))
		}
	case strings.ContainsAny(name, `/\`):
		places = []string{expandHome(name), filepath.Join(expandHome(name), ".venv")}
	default:
		places = []string{filepath.Join(filepath.Dir(filepath.Dir(os.Getenv("CONDA_EXE"))), "envs", name)}
		for _, root := range []string{"miniconda3", "anaconda3", "miniforge3", "mambaforge", ".conda"} {
			places = append(places, expandHome("~/"+root+"/envs/"+name))
		}
	}
	if i := slices.IndexFunc(places, func(dir string) bool { return dir != "" && isEnvironment(dir) }); i >= 0 {
		return ship.EditableIn(places[i])
	}
	program := filepath.Base(h.words[0])
	usesPython := strings.Contains(strings.Join(h.words, " "), "python") || strings.HasSuffix(program, ".py") || isFile(expandHome("~/.local/bin/"+program))
	if usesPython && (name == "" || name == fsm.EnvironmentNone) {
		return ship.EditableIn("")
	}
	return ship.Editable{}
}
