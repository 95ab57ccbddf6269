package submit

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

// surround adds the active Python environment to the request if the command's program comes from
// it.
func surround(ios *term.IO, r *api.AddRequest, f *submitFlags, h submittedCommand, code string) {
	if h.kit || h.environment != "" || r.Image != "" {
		return
	}
	if path := os.Getenv("PYTHONPATH"); path != "" && r.Env["PYTHONPATH"] == "" {
		if r.Env == nil {
			r.Env = map[string]string{}
		}
		r.Env["PYTHONPATH"] = pythonPath(path, code)
	}
	for _, variable := range []string{"VIRTUAL_ENV", "CONDA_PREFIX"} {
		dir := os.Getenv(variable)
		if dir != "" && h.runsFrom(filepath.Join(dir, "bin")) {
			r.Environment = dir
			fmt.Fprintf(ios.Stderr, "Using the active Python environment %s (pass --environment none to disable)\n", term.Plain(dir))
			return
		}
	}
	if modules := os.Getenv("LOADEDMODULES"); modules != "" {
		fmt.Fprintf(ios.Stderr, "note: loaded environment modules are not passed to the experiment. To load them: cvlab run -- bash -lc 'module load %s && …'\n", term.Plain(strings.ReplaceAll(modules, ":", " ")))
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
