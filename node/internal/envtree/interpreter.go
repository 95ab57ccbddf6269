package envtree

import (
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
)

// Interpreter is the Python installation that a venv was created from. One that is installed among
// other software, as in /usr, has no Prefix and must be provided at another path.
type Interpreter struct {
	// Executable is its path without symlinks.
	Executable string
	// Libraries are the shared libraries that it loads, except for glibc's, by the names under
	// which it requests them.
	Libraries map[string]string
}

// maxConfig limits how much of pyvenv.cfg and similar files is read.
const maxConfig = 64 << 10

// venvConfig parses pyvenv.cfg as Python's site module does.
func venvConfig(text []byte) map[string]string {
	config := map[string]string{}
	for line := range strings.Lines(strings.TrimPrefix(string(text), "\ufeff")) {
		if key, value, ok := strings.Cut(line, "="); ok {
			config[strings.ToLower(strings.TrimSpace(key))] = strings.TrimSpace(value)
		}
	}
	return config
}

// addBase includes the interpreter of a venv.
func (in *inspection) addBase(venv string) error {
	config := venvConfig(in.root.head(venv+"/pyvenv.cfg", maxConfig))
	home := path.Clean(config["home"])
	var executable, prefix, stdlib string
	for _, lib := range in.root.glob(venv+"/lib", "py*[0-9]*") { // such as python3.11
		executable = in.baseExecutable(venv, home, path.Base(lib))
		if executable != "" {
			prefix, stdlib = in.findStdlib(executable, path.Base(lib))
			if stdlib != "" {
				break
			}
		}
	}
	if stdlib == "" {
		return message.Err("environment.no_interpreter", "directory", venv)
	}
	// Homebrew and Nix bring their own glibc and libraries, in locations that are compiled in.
	if o, _ := in.root.readObject(executable); o.loader != "" && !strings.HasPrefix(o.loader, "/lib") {
		return message.Err("environment.own_loader", "directory", venv, "loader", o.loader)
	}
	for _, program := range in.root.glob(venv+"/bin", "py*") {
		if real, _ := in.root.resolve(program, nil); real == executable {
			in.add(program)
		}
	}
	conda := in.root.isDir(prefix + "/conda-meta")
	shared := !conda && !isDedicated(prefix, path.Base(stdlib))
	in.env.Base = &Interpreter{Executable: executable}
	systemSite := strings.EqualFold(config["include-system-site-packages"], "true")
	if shared && systemSite {
		return message.Err("environment.system_packages", "directory", venv, "prefix", prefix)
	}
	if shared {
		in.add(executable)
		in.add(stdlib)
		// Extensions that are compiled at run time need the headers.
		in.add(path.Join(prefix, "include", path.Base(stdlib)))
		in.add(path.Join(prefix, "include", multiarch(), path.Base(stdlib)))
	} else {
		if err := in.addPrefix(prefix); err != nil {
			return err
		}
		in.addAlias(path.Dir(home))
		for _, name := range in.linkChain(venv + "/bin/python") {
			in.addAlias(path.Dir(path.Dir(name)))
		}
	}
	if conda { // its packages provide the libraries
		return nil
	}
	if real, err := in.root.resolve(stdlib, nil); err == nil {
		in.exclude = append(in.exclude, real+"/test")
		if !systemSite {
			in.exclude = append(in.exclude, real+"/site-packages", real+"/dist-packages")
		}
		for _, dir := range in.root.glob(real, "config-*") {
			in.exclude = append(in.exclude, in.root.glob(dir, "*.a")...)
		}
	}
	in.env.Base.Libraries = in.addLibraries(prefix, append(in.root.glob(stdlib+"/lib-dynload", "*.so"), executable))
	return nil
}

// baseExecutable returns the real path of the program that a venv's python is a link to or a copy
// of, or "".
func (in *inspection) baseExecutable(venv, home, version string) string {
	for _, name := range []string{venv + "/bin/python", home + "/" + version, home + "/python3", home + "/python"} {
		if real, err := in.root.resolve(name, nil); path.IsAbs(name) && err == nil && !subpath.Within(real, venv) && in.root.isFile(real) {
			return real
		}
	}
	return ""
}

// findStdlib searches for the standard library above an executable, as Python does.
func (in *inspection) findStdlib(executable, version string) (prefix, stdlib string) {
	for prefix = path.Dir(executable); prefix != "/"; prefix = path.Dir(prefix) {
		for _, lib := range []string{"lib", "lib64"} {
			stdlib = path.Join(prefix, lib, version)
			if in.root.isFile(stdlib + "/os.py") {
				return prefix, stdlib
			}
		}
	}
	return "", ""
}

// linkChain returns the absolute targets of the symlinks on the way to a file, as they are written.
func (in *inspection) linkChain(name string) []string {
	var targets []string
	_, _ = in.root.resolve(name, func(link string) { // a broken link has no further targets
		if target := in.root.readlink(link); path.IsAbs(target) {
			targets = append(targets, target)
		}
	})
	return targets
}

// isDedicated reports whether a prefix holds only one Python installation. uv, pyenv and others
// name such a directory after the version. stdlib is a name such as python3.11.
func isDedicated(prefix, stdlib string) bool {
	name := strings.ToLower(path.Base(prefix))
	version := strings.Trim(stdlib, "abcdefghijklmnopqrstuvwxyz")
	return !IsSystem(prefix) && (strings.Contains(name, version) || strings.Contains(name, "python") || strings.Contains(name, "pypy"))
}

// addLibraries includes the shared libraries that programs need, directly or indirectly, and
// returns their paths by name. Another distribution may lack them, as Ubuntu 22.04 lacks the libffi
// of 20.04.
func (in *inspection) addLibraries(prefix string, programs []string) map[string]string {
	found := map[string]string{}
	for len(programs) > 0 {
		program := programs[0]
		programs = programs[1:]
		if strings.HasPrefix(path.Base(program), "_tkinter") { // it would add X11
			continue
		}
		o, ok := in.root.readObject(program)
		if !ok {
			continue
		}
		var dirs []string
		for dir := range strings.SplitSeq(o.searchPath, ":") {
			dirs = append(dirs, strings.NewReplacer("${ORIGIN}", path.Dir(program), "$ORIGIN", path.Dir(program)).Replace(dir))
		}
		dirs = slices.Concat(dirs, []string{prefix + "/lib", prefix + "/lib64"}, systemLibraryDirs())
		for _, name := range o.needed {
			if found[name] != "" || isGlibc(name) || strings.Contains(name, "/") {
				continue
			}
			if library := in.root.findLibrary(name, dirs); library != "" {
				in.add(library)
				found[name], _ = in.root.resolve(library, nil) // it was just found
				programs = append(programs, found[name])
			}
		}
	}
	return found
}

// findLibrary returns the path of a library for this architecture in one of dirs, or "".
func (r root) findLibrary(name string, dirs []string) string {
	for _, dir := range dirs {
		if path.IsAbs(dir) {
			if _, ok := r.readObject(dir + "/" + name); ok {
				return dir + "/" + name
			}
		}
	}
	return ""
}

func systemLibraryDirs() []string {
	return []string{"/usr/lib/" + multiarch(), "/lib/" + multiarch(), "/usr/lib64", "/lib64", "/usr/lib", "/lib", "/usr/local/lib"}
}

// isGlibc reports whether a library is part of glibc, which must match the machine's loader.
func isGlibc(name string) bool {
	stem, _, _ := strings.Cut(name, ".so")
	return strings.HasPrefix(name, "ld-") || strings.HasPrefix(name, "ld64.") || name == "libnsl.so.1" ||
		slices.Contains([]string{"libc", "libm", "libmvec", "libdl", "librt", "libutil", "libpthread", "libresolv", "libanl"}, stem)
}
