package submit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
	"github.com/deveronica/cvlab/ui/api"
)

// upload decides which code a submission ships.
type upload struct {
	// dir is the directory from --code, "." if the command names a file in it, or "".
	dir string
	// fixed means that the user has chosen dir, or chosen to ship nothing.
	fixed   bool
	command submittedCommand
	with    []string
	env     map[string]string
	// editable describes the run's Python environment, as far as it exists on this machine.
	editable ship.Editable
	// former is the origin of the code that a rerun replaces, and formerFiles are its files.
	former      pathref.Origin
	formerFiles []api.CodeFile
	// data searches the submission for its other inputs.
	data *dataSearch
}

func newUpload(f *submitFlags, r api.AddRequest, h submittedCommand, dir string) upload {
	u := upload{dir: dir, fixed: f.request.Code != "" || f.noCode || h.kit, command: h, with: f.with, env: r.Env}
	if !h.kit && r.Image == "" && len(h.words) > 0 {
		u.editable = editableFor(r, h)
	}
	return u
}

// take reads the code. It returns nil if nothing is shipped, and otherwise also the name of the
// directory.
func (u upload) take(ctx context.Context, ios *term.IO) (*ship.Snapshot, string, error) {
	var s *ship.Snapshot
	var err error
	dir := u.dir
	if t, ok := u.widest(ctx); ok {
		if s, err = u.takeWidest(ctx, t); err == nil {
			dir = t.Dir
		} else if ctx.Err() != nil {
			return nil, "", err
		} else {
			dir = u.fallback(t)
			instead := "No code is uploaded"
			if dir != "" {
				instead = "Only " + ship.Resolve(dir) + " is uploaded, so runs may not find files outside it"
			}
			fmt.Fprintf(ios.Stderr, "warning: cannot upload all of %s: %s\n%s\n", term.Plain(t.Dir), term.PlainLines(err.Error()), term.Plain(instead))
		}
	}
	if s == nil && dir != "" {
		if s, err = ship.Take(ctx, u.tree(ctx, dir, "")); err != nil {
			if u.dir != "" {
				return nil, "", err
			}
			fmt.Fprintf(ios.Stderr, "warning: cannot upload it either: %s\n", term.PlainLines(err.Error()))
		}
	}
	if s == nil {
		u.data.search(ctx, nil, u.command, nil)
	}
	if far := u.data.found.Unreachable; s != nil && far != "" {
		return nil, "", errors.Join(fmt.Errorf("runs cannot follow a relative path this far out of the project: write %s instead of %s, "+
			"or pass --local-data none to run without unregistered data", filepath.Join(s.Start(), far), far), s.Close())
	}
	if data := u.data.found.Unsearchable; s != nil && data != "" {
		return nil, "", errors.Join(fmt.Errorf("git tracks only a part of %s, so a run has links to the rest, which this program's search would skip: "+
			"give it the subdirectories instead, or register the directory with `cvlab dataset add %s`", data, cmdline.ShellWord(data)), s.Close())
	}
	warnOfDocker(ios, u.command)
	return s, dir, nil
}

func (u upload) takeWidest(ctx context.Context, t ship.Tree) (*ship.Snapshot, error) {
	s, err := ship.Take(ctx, t)
	if err != nil {
		return nil, err
	}
	what := "directory"
	if ship.Repository(ctx, t.Dir) == t.Dir {
		what = "repository"
	}
	_, inside := ship.Below(t.Dir, ".")
	switch dir, start := t.Dir, t.Start; {
	case u.fixed:
		s.Notes = append(s.Notes, fmt.Sprintf("shipping the whole %s %s; runs start in %s, as the original did", what, dir, start))
	case start != "":
		s.Notes = append(s.Notes, fmt.Sprintf("shipping the whole %s %s; runs start in %s and write to code/%[3]s (pass --code . to ship only the current directory)", what, dir, start))
	case !inside:
		s.Notes = append(s.Notes, fmt.Sprintf("shipping the whole %s %s, which contains the script; runs start in their copy of it (pass --no-code to run the script in place)", what, dir))
	}
	return s, nil
}

func (u upload) tree(ctx context.Context, dir, start string) ship.Tree {
	return ship.Tree{
		Dir: dir, Start: start, Mentioned: append(u.command.pieces(), valuesOf(u.command.text)...), With: u.with, Editable: u.editable.Paths,
		FormerRoots: u.former.Roots, FormerFiles: u.formerFiles, Datasets: u.data.directories(), OnMachine: u.data.node != "",
		Complete: func(s *ship.Snapshot) { u.data.search(ctx, s, u.command, u.with) },
	}
}

// fallback returns the directory to ship if t cannot be, or "".
func (u upload) fallback(t ship.Tree) string {
	if u.dir != "" || t.Start == "" || !slices.ContainsFunc(u.command.scripts(), func(file string) bool { return contains(".", file) }) {
		return u.dir
	}
	return "."
}

// widest returns the tree that holds all the code of the command, if that is not simply u.dir.
func (u upload) widest(ctx context.Context) (ship.Tree, bool) {
	if start := u.former.Start; start != "" && u.dir != "" {
		if info, err := os.Stat(filepath.Join(u.dir, start)); err == nil && info.IsDir() {
			return u.tree(ctx, ship.Resolve(u.dir), start), true
		}
		root, ok := strings.CutSuffix(ship.Resolve(u.dir), filepath.FromSlash("/"+start))
		return u.tree(ctx, root, start), ok && !ship.TooBroad(root)
	}
	if u.fixed || (len(u.command.words) == 0 && u.dir == "") {
		return ship.Tree{}, false
	}
	cwd := ship.Resolve(".")
	scripts := slices.DeleteFunc(u.command.scripts(), func(file string) bool { return filepath.IsAbs(file) && ship.Ignored(ctx, file) })
	root := ship.Repository(ctx, cwd)
	if root == "" {
		root = u.enclosing(cwd, scripts)
	}
	start, _ := ship.Below(root, cwd)
	inRoot := func(name string) bool { return contains(root, name) }
	switch {
	case u.dir != "":
		return u.tree(ctx, root, start), start != ""
	case !ship.TooBroad(root) && (slices.ContainsFunc(scripts, inRoot) || slices.ContainsFunc(u.editable.Paths, inRoot) || u.command.usesProject(root)):
		return u.tree(ctx, root, start), true
	}
	for _, file := range scripts {
		if root := projectOf(ctx, file); root != "" && filepath.IsAbs(file) && cmdline.IsScript(file) {
			return u.tree(ctx, root, ""), true
		}
	}
	return ship.Tree{}, false
}

// enclosing returns the root of the code around a directory that is not in a repository: far enough
// up to contain the scripts and the editable project above it.
func (u upload) enclosing(cwd string, scripts []string) string {
	root := cwd
	for _, name := range slices.Concat(scripts, u.editable.Paths) {
		above := root
		for !contains(above, name) && above != filepath.Dir(above) {
			above = filepath.Dir(above)
		}
		// An absolute path may lead to an unrelated directory.
		isDirectlyInside := isFile(name) && filepath.Dir(ship.Resolve(name)) == above
		related := !filepath.IsAbs(name) || isProject(above) || ship.Resolve(name) == above || isDirectlyInside
		if related && !ship.TooBroad(above) {
			root = above
		}
	}
	return root
}

// projectOf returns the repository or Python project that contains a file, or "".
func projectOf(ctx context.Context, file string) string {
	dir := filepath.Dir(ship.Resolve(file))
	if root := ship.Repository(ctx, dir); root != "" {
		return root
	}
	for ; !ship.TooBroad(dir) && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if isProject(dir) {
			return dir
		}
	}
	return ""
}

func isProject(dir string) bool {
	return slices.ContainsFunc([]string{"pyproject.toml", "setup.py", "requirements.txt"}, func(name string) bool { return isFile(filepath.Join(dir, name)) })
}

func contains(dir, name string) bool {
	_, ok := ship.Below(dir, name)
	return ok
}

// scripts returns the existing scripts and configs that the command names, except installed ones.
func (h submittedCommand) scripts() []string {
	var found []string
	for _, word := range slices.Concat(h.words, h.pieces()) { // a whole word may contain spaces
		file := expandHome(word)
		if !isFile(file) || slices.Contains(found, file) || environmentOf(file) != "" || strings.Contains(file, "-packages/") {
			continue
		}
		hasShebang := filepath.Ext(file) == "" && strings.Contains(file, "/") && strings.HasPrefix(head(file, 2), "#!")
		if cmdline.IsScript(file) || cmdline.IsConfig(file) || hasShebang {
			found = append(found, file)
		}
	}
	return found
}

// usesProject reports whether the command is a uv run of the project in or above the current
// directory.
func (h submittedCommand) usesProject(root string) bool {
	words := strings.Fields(strings.Join(h.words, " "))
	i := slices.IndexFunc(words, func(word string) bool { return filepath.Base(word) == "uv" })
	return i >= 0 && slices.Contains(words[i:], "run") && (isFile("pyproject.toml") || isFile(filepath.Join(root, "pyproject.toml")))
}

// expandHome expands a leading reference to the home directory, as a shell would.
func expandHome(word string) string {
	for _, prefix := range []string{"~/", "$HOME/", "${HOME}/"} {
		if rest, ok := strings.CutPrefix(word, prefix); ok {
			if home, err := os.UserHomeDir(); err == nil {
				return filepath.Join(home, rest)
			}
		}
	}
	return word
}
