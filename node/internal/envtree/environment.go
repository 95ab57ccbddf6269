// Package envtree describes a Python environment as a tree that can be copied to another machine:
// which files belong to it, what it requires of the machine, and how to move it to another path.
//
// An environment spans several directories, such as a venv and its base interpreter, so its tree is
// rooted at / and includes the symlinks that lead to them. A copy is therefore a small root file
// system, in which [Inspect] finds the same environment as on the source machine.
package envtree

import (
	"bytes"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// Environment is a venv or conda environment with everything that it needs in order to run.
type Environment struct {
	// Include and Exclude select the tree's files. They are sorted and relative to the root, and no
	// included path is inside another. An included symlink stands for itself, not for its target.
	Include, Exclude []string
	// Prefixes are the directories that must appear at their original paths. The first is the
	// environment itself.
	Prefixes []Prefix
	// Base is the interpreter of a venv, or nil for a conda environment.
	Base *Interpreter

	root root
}

// Prefix is a directory that belongs to an environment as a whole.
type Prefix struct {
	// Dir is the absolute path without symlinks.
	Dir string
	// Aliases are the other paths by which the environment refers to Dir.
	Aliases []string
	// Conda is set for a conda environment.
	Conda bool
}

// Names returns all paths of the prefix.
func (p Prefix) Names() []string { return append([]string{p.Dir}, p.Aliases...) }

// Nested returns the names of a prefix's subdirectories that hold other environments or downloads,
// as in a conda or pyenv installation. They are not part of its tree.
func Nested() []string { return []string{"envs", "pkgs", "conda-bld"} }

// Inspect examines the environment at the absolute path dir, in the file system whose root is the
// directory rootDir. It reads few files and starts no process or goroutine. The error explains why
// the environment cannot be copied.
func Inspect(rootDir, dir string) (*Environment, error) {
	if !path.IsAbs(dir) {
		return nil, message.Err("environment.not_found", "directory", dir)
	}
	in := &inspection{root: root(strings.TrimSuffix(rootDir, "/")), include: map[string]bool{}}
	in.env.root = in.root
	dir = path.Clean(dir)
	var err error
	switch {
	case in.root.isDir(dir + "/conda-meta"):
		err = in.addPrefix(dir)
	case in.root.isFile(dir + "/pyvenv.cfg"):
		if err = in.addPrefix(dir); err == nil {
			err = in.addBase(in.env.Prefixes[0].Dir)
		}
	default:
		err = message.Err("environment.not_found", "directory", dir)
	}
	if err != nil {
		return nil, err
	}
	in.finish()
	return &in.env, nil
}

// inspection collects the parts of an environment.
type inspection struct {
	root    root
	env     Environment
	include map[string]bool // absolute paths without symlinks in their directories
	exclude []string
}

// follow resolves a path and includes the symlinks on the way.
func (in *inspection) follow(name string) (string, error) {
	return in.root.resolve(name, func(link string) { in.include[link] = true })
}

// add includes a file or directory and the symlinks that lead to it, if it exists.
func (in *inspection) add(name string) {
	if _, err := in.root.resolve(name, nil); err != nil {
		return
	}
	if real, err := in.follow(name); err == nil {
		in.include[real] = true
	}
}

// addPrefix includes a directory as a whole.
func (in *inspection) addPrefix(dir string) error {
	real, err := in.follow(dir)
	if err != nil {
		return message.Err("environment.unreadable", "path", dir, "error", err)
	}
	if IsSystem(real) || slices.ContainsFunc([]string{".git", "pyproject.toml", "setup.py", ".ssh", ".bashrc"}, func(name string) bool {
		return in.root.exists(real + "/" + name)
	}) {
		return message.Err("environment.mixed", "directory", dir)
	}
	names, err := in.root.list(real)
	if err != nil {
		return message.Err("environment.unreadable", "path", dir, "error", err)
	}
	// The entries are listed because a venv may itself be nested in its base.
	for _, name := range names {
		if !slices.Contains(Nested(), name) && name != ".lock" { // uv recreates its lock file
			in.include[real+"/"+name] = true
		}
	}
	in.env.Prefixes = append(in.env.Prefixes, Prefix{Dir: real, Conda: in.root.isDir(real + "/conda-meta")})
	in.addAlias(dir)
	in.addAlias(in.scriptPrefix(real, names))
	return nil
}

// addAlias records dir as a name of the last prefix, if it leads there.
func (in *inspection) addAlias(dir string) {
	p := &in.env.Prefixes[len(in.env.Prefixes)-1]
	if !path.IsAbs(dir) || dir != path.Clean(dir) || slices.Contains(p.Names(), dir) {
		return
	}
	if real, err := in.root.resolve(dir, nil); err == nil && real == p.Dir {
		_, _ = in.follow(dir) // it was just resolved
		p.Aliases = append(p.Aliases, dir)
	}
}

// scriptPrefix returns the prefix in the #! lines of a prefix's scripts, or "". It is the path
// under which the environment was created, which may differ from the one that was activated.
func (in *inspection) scriptPrefix(dir string, entries []string) string {
	if !slices.Contains(entries, "bin") {
		return ""
	}
	names, _ := in.root.list(dir + "/bin") // without scripts there is no such path
	const maxScripts = 100
	for _, name := range append([]string{"pip"}, names[:min(len(names), maxScripts)]...) {
		line, _, _ := bytes.Cut(in.root.head(dir+"/bin/"+name, 1024), []byte("\n"))
		if rest, ok := bytes.CutPrefix(line, []byte("#!/")); ok {
			if prefix, _, ok := bytes.Cut(rest, []byte("/bin/python")); ok {
				return "/" + string(prefix)
			}
		}
	}
	return ""
}

func (in *inspection) finish() {
	for _, name := range slices.Sorted(maps.Keys(in.include)) {
		covered := false
		for dir := path.Dir(name); dir != "/" && !covered; dir = path.Dir(dir) {
			covered = in.include[dir]
		}
		if !covered {
			in.env.Include = append(in.env.Include, name[1:])
		}
	}
	for _, name := range in.exclude {
		in.env.Exclude = append(in.env.Exclude, name[1:])
	}
	slices.Sort(in.env.Exclude)
	in.env.Exclude = slices.Compact(in.env.Exclude)
}

// IsSystem reports whether a clean absolute path belongs to the operating system, so that an
// environment must neither be copied from it nor mounted on it.
func IsSystem(dir string) bool {
	parts := strings.Split(dir, "/")[1:]
	system := []string{"bin", "sbin", "lib", "lib32", "lib64", "libexec", "etc", "share", "include"}
	switch top := parts[0]; {
	case top == "usr" && len(parts) > 2 && parts[1] == "local":
		return slices.Contains(system, parts[2])
	case top == "usr" && len(parts) > 1:
		return parts[1] == "local" || slices.Contains(system, parts[1])
	case top == "dev" || top == "run":
		return len(parts) < 3 || !slices.Contains([]string{"shm", "user", "media"}, parts[1])
	case top == "var":
		return len(parts) < 3 || slices.Contains([]string{"run", "spool", "db"}, parts[1])
	case slices.Contains([]string{"", "usr", "opt", "home", "root", "tmp", "mnt", "srv"}, top):
		return len(parts) == 1
	default:
		return slices.Contains(system, top) || top == "proc" || top == "sys" || top == "boot"
	}
}

// Has reports whether the environment's file system has a file or directory.
func (e *Environment) Has(name string) bool { return e.root.exists(name) }

// Glob returns the paths in a directory of the environment's file system whose names match a valid
// pattern.
func (e *Environment) Glob(dir, pattern string) []string { return e.root.glob(dir, pattern) }

// Head returns up to n bytes of a regular file in the environment's file system, or nil.
func (e *Environment) Head(name string, n int64) []byte { return e.root.head(name, n) }

// Machine returns an Environment whose Has, Glob and Head read this machine's file system.
func Machine() *Environment { return &Environment{} }

// Subdirectories returns the names of the directories in a prefix. Symlinks are not among them.
func (e *Environment) Subdirectories(p Prefix) []string {
	names, _ := e.root.list(p.Dir) // Inspect has listed it
	return slices.DeleteFunc(names, func(name string) bool {
		return e.root.readlink(p.Dir+"/"+name) != "" || !e.root.isDir(p.Dir+"/"+name)
	})
}
