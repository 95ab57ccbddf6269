package submit

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// passEnvironments adds to a request the active environments that addActiveEnvironment has not
// required. A script may well run without them, so it waits for one only if it uses it and this
// machine, which has it, can run the experiment. Otherwise each machine activates those that it
// has.
func passEnvironments(ctx context.Context, env *cli.Env, c *client.Client, r *api.AddRequest, h submittedCommand) {
	if h.kit || h.environment != "" || r.Image != "" {
		return
	}
	active := slices.DeleteFunc(activeEnvironments(), func(dir string) bool { return dir == r.Environment })
	scripts := shellScripts(r, h)
	if r.Environment == "" {
		dir := environmentInScripts(shellWords(strings.Join(append(scripts, h.words...), "\n")), active)
		if dir != "" && runsHere(ctx, env, c, *r) {
			r.Environment = dir
			active = slices.DeleteFunc(active, func(other string) bool { return other == dir })
		}
	}
	r.ActiveEnvironments = active
}

// activeEnvironments returns the directories of the active environments, outermost first.
func activeEnvironments() []string {
	path := filepath.SplitList(os.Getenv("PATH"))
	position := func(dir string) int { return slices.Index(path, filepath.Join(dir, "bin")) }
	var dirs []string
	// conda remembers every environment that was active. Only stacked ones are still on PATH.
	for level := 1; level <= 10; level++ {
		if dir := os.Getenv("CONDA_PREFIX_" + strconv.Itoa(level)); position(dir) >= 0 {
			dirs = append(dirs, dir)
		}
	}
	var active []string
	for _, dir := range append(dirs, os.Getenv("CONDA_PREFIX"), os.Getenv("VIRTUAL_ENV")) {
		if strings.HasPrefix(dir, "/") && !slices.Contains(active, dir) {
			active = append(active, dir)
		}
	}
	if !slices.ContainsFunc(active, func(dir string) bool { return position(dir) < 0 }) {
		slices.SortStableFunc(active, func(a, b string) int { return position(b) - position(a) })
	}
	return active
}

// environmentInScripts returns the environment that the words of scripts depend on: one that they
// name by path, or the innermost active one that provides a program. conda's base does not count,
// since it is active without the user's choice.
func environmentInScripts(words, active []string) string {
	for i, word := range words {
		if dir := environmentOf(expandHome(word)); dir != "" && filepath.IsLocal(word) {
			return dir
		}
		if filepath.Base(word) == "activate" && (i > 0 || word != "activate") {
			return "" // the script selects its own
		}
	}
	for _, dir := range slices.Backward(active) {
		if isCondaBase(dir) {
			continue
		}
		if slices.ContainsFunc(words, func(word string) bool { return provides(dir, word) }) {
			return dir
		}
	}
	return ""
}

// provides reports whether a word is a program of an environment, or a file whose interpreter is.
func provides(dir, word string) bool {
	if isFile(word) {
		word = startedBy(word)
	}
	word = strings.TrimLeft(word, "@") // as in a makefile
	return word != "" && !strings.Contains(word, "/") && isFile(filepath.Join(dir, "bin", word))
}

// runsHere reports whether this machine is a node that could run a submission by itself.
func runsHere(ctx context.Context, env *cli.Env, c *client.Client, r api.AddRequest) bool {
	settings, err := config.Load()
	if err != nil {
		return false
	}
	dir, _ := env.DataDir(settings)
	here, err := local.ReadRunning(dir)
	if err != nil {
		return false
	}
	made, err := spec.Make(spec.Request(r), nil)
	if err != nil {
		return false
	}
	devices, err := c.Devices(ctx)
	at := slices.IndexFunc(devices, func(d api.Device) bool { return d.ID == here.Node })
	if err != nil || at < 0 {
		return false
	}
	d := devices[at]
	want := made.Spec.Device
	wantsOtherMachine := want.Node != "" && want.Node != d.Name && want.Node != d.ID
	if d.NoExec || d.Draining || d.State != "active" || want.Nodes > 1 || wantsOtherMachine {
		return false
	}
	for key, value := range made.Spec.Where {
		if key != fsm.WhereGPU && d.Labels[key] != value {
			return false
		}
	}
	if want.Kind == fsm.DeviceCPU || (want.Kind == fsm.DeviceAuto && !slices.ContainsFunc(devices, func(d api.Device) bool { return len(d.GPUs) > 0 })) {
		return d.CPUSlots > 0
	}
	fitting := 0
	for _, g := range d.GPUs {
		if (&fsm.GPU{Name: g.Name}).IsModel(made.Spec.Where[fsm.WhereGPU]) && g.MemoryTotal >= want.Memory {
			fitting++
		}
	}
	return fitting >= want.Count
}
