package submit

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
)

// notes describes how a run will differ from the same command in the terminal. s is nil if no code
// is shipped.
func (u upload) notes(s *ship.Snapshot) []string {
	var notes []string
	var origin pathref.Origin
	if s != nil {
		notes = s.Notes
		origin = ship.OriginOf(s.CodeSnapshot)
	} else if u.fixed {
		return nil
	}
	add := func(format string, names []string) {
		if slices.Sort(names); len(names) > 0 {
			notes = append(notes, fmt.Sprintf(format, ship.List(slices.Compact(names))))
		}
	}
	if origin.Start != "" && !formats.Holds(origin.Start+"/metrics.csv") {
		add("metrics files below %s are not read; to get curves, write them to $CVLAB_RUN_DIR or pass --code .", []string{origin.Start})
	}
	moved, kept := u.absolutePaths(origin)
	shipped, live := u.editablePaths(s)
	add("runs use their own copy of %s", moved)
	add("runs use these paths in place, as they are on the machine when the run starts: %s", kept)
	add("installed in editable mode but not uploaded, so runs import what the machine has there when they start: %s", live)
	add("rebuilt in place on import, so runs do not use the uploaded copy: %s", slices.Clone(u.editable.Fixed))

	commands := strings.Join(u.command.words, " ")
	for _, file := range u.command.scripts() {
		text := head(file, maxScript)
		if _, found := origin.Relocate("", text, ""); slices.ContainsFunc(found, func(m pathref.Mention) bool { return m.Moved }) {
			add("%s contains absolute paths of the project, which lead to the original files and not to the run's copy; use relative paths or $CVLAB_CODE_ROOT", []string{file})
		}
		if filepath.Ext(file) != ".py" && !cmdline.IsConfig(file) {
			commands += "\n" + text
		}
	}
	if len(shipped) > 0 && dropsHook(commands) {
		notes = append(notes, "the command replaces PYTHONPATH or isolates Python, so editable installs may import the original files and not the run's copy; extend it instead: PYTHONPATH=DIR:$PYTHONPATH")
	}
	return append(notes, u.uvNotes(commands, s != nil)...)
}

// maxScript is how much of a script is searched.
const maxScript = 256 << 10

// head returns up to n bytes of a file, or "" if it is unreadable.
func head(file string, n int64) string {
	f, err := os.Open(file)
	if err != nil {
		return ""
	}
	defer f.Close()
	text, _ := io.ReadAll(io.LimitReader(f, n)) // only used for hints
	return string(text)
}

// absolutePaths returns the command's paths that lead to a run's copy, and the scripts and project
// paths that do not.
func (u upload) absolutePaths(origin pathref.Origin) (moved, kept []string) {
	_, all := origin.RelocateWords(u.command.words, "")
	_, found := origin.Relocate("", u.command.text, "")
	all = append(all, found...)
	for _, name := range slices.Sorted(maps.Keys(u.env)) {
		_, found := origin.Relocate(name+"=", u.env[name], "")
		all = append(all, found...)
	}
	for _, m := range all {
		if m.Moved {
			moved = append(moved, expandHome(m.Path))
		} else if environmentOf(m.Path) == "" && !u.data.explains(expandHome(m.Path)) {
			kept = append(kept, expandHome(m.Path))
		}
	}
	for _, file := range u.command.scripts() {
		if cmdline.IsScript(file) && ((filepath.IsAbs(file) && !slices.Contains(moved, file)) || len(origin.Roots) == 0) {
			kept = append(kept, file)
		}
	}
	return moved, kept
}

// editablePaths splits the editable installs into those that s contains and the others.
func (u upload) editablePaths(s *ship.Snapshot) (shipped, live []string) {
	for _, name := range u.editable.Paths { // sorted, so a project precedes its packages
		list := &live
		if s != nil && s.HasCode(name) {
			list = &shipped
		}
		if !slices.ContainsFunc(*list, func(dir string) bool { return strings.HasPrefix(name, dir+string(filepath.Separator)) }) {
			*list = append(*list, name)
		}
	}
	return shipped, live
}

// dropsHook reports whether shell commands keep Python from loading cvlab's startup hook, which is
// on PYTHONPATH.
func dropsHook(commands string) bool {
	for _, m := range regexp.MustCompile(`\bPYTHONPATH=\S*`).FindAllString(commands, -1) {
		if strings.Count(m, "PYTHONPATH") == 1 {
			return true
		}
	}
	return regexp.MustCompile(`\bpython[0-9.]* +-[A-Za-z]*[IE]\b|(unset|-u) +PYTHONPATH|\benv +-i\b`).MatchString(commands)
}

// uvNotes describes the uses of uv that do not work with an environment per run.
func (u upload) uvNotes(commands string, shipped bool) []string {
	switch {
	case !shipped || !regexp.MustCompile(`\buv +(run|sync)\b`).MatchString(commands):
	case strings.Contains(commands, "--no-sync"):
		if u.env["UV_PROJECT_ENVIRONMENT"] == "" && !strings.Contains(commands, "uv sync") && !strings.Contains(commands, "--active") {
			return []string{"uv gives each run its own environment, which --no-sync leaves empty; remove the flag, or run .venv/bin/python"}
		}
	case strings.Contains(commands, "--active") || u.env["UV_PROJECT_ENVIRONMENT"] != "" || strings.Contains(commands, "UV_PROJECT_ENVIRONMENT="):
		return []string{"uv will point the chosen environment at each run's copy of the code, which breaks concurrent runs; add --no-sync, or let cvlab choose the environment"}
	}
	return nil
}
