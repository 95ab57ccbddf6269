package submit

import (
	"context"
	"encoding/json"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/pixi"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/fsm/lib/shells"
	"github.com/deveronica/cvlab/ui/api"
)

// usePixi gives a request the environment and variables of the pixi project that it runs or that is
// active, so that machines need no pixi. It returns the resulting command.
func (t *caller) usePixi(ctx context.Context, r *api.AddRequest, f *submitFlags) submittedCommand {
	h := withScriptFiles(r, lookHere(*r))
	active := pixi.Project{Manifest: t.variables["PIXI_PROJECT_MANIFEST"], Environment: t.variables["PIXI_ENVIRONMENT_NAME"]}
	calls := callsPixi(r, h)
	usesPixi := calls || active.Manifest != ""
	choosesOwn := h.spec == nil || h.environment+h.spec.Image != ""
	forbidsShipping := calls && (f.noSnapshot || f.noCode)
	if !usesPixi || choosesOwn || forbidsShipping || !t.onMachine() {
		return h
	}
	if !calls {
		var err error
		if r.Exported, err = active.Activation(ctx); err != nil {
			t.warn("the run does not get the variables that pixi sets (%v); pass them with --env", err)
		}
		for name := range r.Exported { // the terminal's value may depend on other variables
			if value, set := t.variables[name]; set && name != "PATH" {
				r.Exported[name] = value
			}
		}
		return h
	}
	translated, err := withoutPixi(ctx, *r, h)
	if err != nil {
		t.warn("the run needs pixi on its machine, and installs the environment again: %v", err)
		return h
	}
	*r = translated
	h = withScriptFiles(r, lookHere(*r))
	r.Environment = r.Exported["CONDA_PREFIX"]
	if manifest, err := filepath.Rel(ship.Resolve("."), ship.Resolve(r.Exported["PIXI_PROJECT_MANIFEST"])); err == nil {
		h.words = append(slices.Clone(h.words), manifest) // to ship the whole project
	}
	return h
}

func callsPixi(r *api.AddRequest, h submittedCommand) bool {
	words := shellWords(strings.Join(append(shellScripts(r, h), h.words...), "\n"))
	return strings.Contains(strings.Join(words, " "), "pixi run ")
}

// withoutPixi replaces "pixi run" in a request's command or script, and exports pixi's variables.
func withoutPixi(ctx context.Context, r api.AddRequest, h submittedCommand) (_ api.AddRequest, err error) {
	var project pixi.Project
	argv := slices.Clone(h.spec.Command)
	var command any = &argv
	switch {
	case h.spec.Script != "":
		r.Script, err = project.TranslateScript(ctx, h.spec.Script)
	case h.spec.Shell != "":
		command, err = project.TranslateScript(ctx, h.spec.Shell)
	case len(argv) > 2 && shells.IsPOSIX(argv[0]) && argv[1] == "-c":
		argv[2], err = project.TranslateScript(ctx, argv[2])
	case len(argv) > 2 && filepath.Base(argv[0]) == "pixi" && argv[1] == "run":
		var rest []string
		argv, rest, err = project.Translate(ctx, argv[2:])
		argv = append(argv, rest...)
	}
	if err != nil {
		return r, err
	}
	if project.Environment == "" {
		return r, errors.New("a script calls pixi run; remove that, and submit with: cvlab run -- pixi run bash SCRIPT")
	}
	if r.Config == "" {
		r.Command = argv
	} else if h.spec.Script == "" {
		text, _ := json.Marshal(command) // strings cannot fail
		r.Set = append(slices.Clone(r.Set), "cvlab.command="+string(text))
	}
	r.Exported, err = project.Activation(ctx)
	if err == nil && !isEnvironment(r.Exported["CONDA_PREFIX"]) {
		err = errors.New("it is not installed here; run pixi install -e " + project.Environment)
	}
	return r, err
}
