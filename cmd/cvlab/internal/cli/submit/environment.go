package submit

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/sbatch"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// useDefault selects the user's default environment for the project, unless the submission names
// one. It takes precedence over the active environments, which on a laptop cannot be copied.
func useDefault(ctx context.Context, c *client.Client, r *api.AddRequest, h *submittedCommand, code string) error {
	if h.spec == nil || h.environment+r.Environment+h.spec.Image+h.programEnvironment() != "" || (h.kit && code == "") {
		return nil
	}
	if len(activeEnvironments()) == 0 && code == "" {
		return nil // nothing here competes with it, and the server applies it
	}
	project, err := c.ProjectDefaults(ctx, h.spec.ProjectName())
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Status < http.StatusInternalServerError {
		return nil // the submission reports the cause
	}
	r.Environment, h.environment = project.Environment, project.Environment
	return err
}

// addActiveEnvironment adds the active Python environment to the request if the command's program
// comes from it.
func addActiveEnvironment(r *api.AddRequest, h submittedCommand, code string) {
	if h.kit || h.environment != "" || r.Image != "" {
		return
	}
	if path := os.Getenv("PYTHONPATH"); path != "" && r.Env["PYTHONPATH"]+r.Exported["PYTHONPATH"] == "" && sbatch.Parse(r.Script).Export.Passes("PYTHONPATH") {
		if r.Env == nil {
			r.Env = map[string]string{}
		}
		r.Env["PYTHONPATH"] = pythonPath(path, code)
	}
	for _, variable := range []string{"VIRTUAL_ENV", "CONDA_PREFIX"} {
		dir := os.Getenv(variable)
		if dir != "" && h.runsFrom(filepath.Join(dir, "bin")) {
			r.Environment = cmp.Or(r.Environment, dir)
			return
		}
	}
}

// pythonPath rewrites PYTHONPATH entries for a run. Entries within the shipped code resolve to the
// run's copy.
func pythonPath(path, code string) string {
	entries := filepath.SplitList(path)
	for i, entry := range entries {
		whole, err := filepath.Abs(entry)
		if err != nil {
			continue
		}
		entries[i] = whole
		if root, err := filepath.Abs(code); err == nil && code != "" {
			if below, err := filepath.Rel(root, whole); err == nil && filepath.IsLocal(below) {
				entries[i] = below
			}
		}
	}
	return strings.Join(entries, string(filepath.ListSeparator))
}

// runsFrom reports whether any program of the command is in the directory bin, such as an
// environment's python or torchrun.
func (h submittedCommand) runsFrom(bin string) bool {
	names := h.pieces()
	if len(h.words) > 0 {
		names = append(names, strings.Fields(h.words[0])...)
	}
	return slices.ContainsFunc(names, func(name string) bool {
		if isFile(name) {
			name = startedBy(name)
		}
		return name != "" && !strings.Contains(name, "/") && isFile(filepath.Join(bin, name))
	})
}

// startedBy returns a script's interpreter if it is resolved through PATH: "#!/usr/bin/env python3"
// yields python3.
func startedBy(file string) string {
	f, err := os.Open(file)
	if err != nil {
		return ""
	}
	defer f.Close()
	line, _, _ := bufio.NewReaderSize(f, 256).ReadLine()
	if script, is := strings.CutPrefix(string(line), "#!"); is && strings.Contains(script, "/env ") {
		return interpreter(script)
	}
	return ""
}
