package envtree

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// Relocation moves a copy of an environment, or only its base interpreter, below another directory.
type Relocation struct {
	env   *Environment
	to    string
	whole bool
	// names maps each name of a moved prefix to its new path, longest first.
	names [][2]string
}

// Whole returns the relocation of the entire environment to below the directory to, for a machine
// that cannot mount it at its original path.
func (e *Environment) Whole(to string) *Relocation {
	r := &Relocation{env: e, to: to, whole: true}
	for _, p := range e.Prefixes {
		for _, name := range p.Names() {
			r.names = append(r.names, [2]string{name, to + p.Dir})
		}
	}
	slices.SortStableFunc(r.names, func(a, b [2]string) int { return cmp.Compare(len(b[0]), len(a[0])) })
	return r
}

// BaseOnly returns the relocation for a venv whose prefixes are mounted at their original paths. It
// moves only the files outside them, such as /usr/bin/python3, so that the machine's own stay
// visible. The result includes the entries of the venv that refer to them; see [Redirected].
func (e *Environment) BaseOnly(to string) *Relocation { return &Relocation{env: e, to: to} }

// Redirected returns the entries of a venv that must be replaced by those of
// [Environment.BaseOnly].
func Redirected() []string { return []string{"bin", "pyvenv.cfg"} }

// Path returns where a run finds a file whose original path has no symlinks.
func (r *Relocation) Path(name string) string {
	if !r.whole && r.env.inPrefix(name) {
		return name
	}
	return r.to + name
}

func (e *Environment) inPrefix(name string) bool {
	return slices.ContainsFunc(e.Prefixes, func(p Prefix) bool { return subpath.Within(name, p.Dir) })
}

// Text replaces the moved prefixes in a command-line argument or the value of a variable.
func (r *Relocation) Text(s string) string {
	moved, _ := r.replace([]byte(s))
	return string(moved)
}

// replace returns text with the new paths of the prefixes, and the lengths of the replaced names.
func (r *Relocation) replace(text []byte) (moved []byte, replaced []int) {
	if !slices.ContainsFunc(r.names, func(n [2]string) bool { return bytes.Contains(text, []byte(n[0])) }) {
		return text, nil
	}
	done := 0
	for i := 0; i < len(text); i++ {
		if text[i] != '/' || continuesPath(text[:i]) {
			continue
		}
		for _, n := range r.names {
			end := i + len(n[0])
			if end <= len(text) && string(text[i:end]) == n[0] && (end == len(text) || !isNameByte(text[end])) {
				moved, replaced = append(append(moved, text[done:i]...), n[1]...), append(replaced, len(n[0]))
				done = end
				i = end - 1
				break
			}
		}
	}
	return append(moved, text[done:]...), replaced
}

func isNameByte(c byte) bool {
	isDigit := '0' <= c && c <= '9'
	isLetter := 'a' <= c|0x20 && c|0x20 <= 'z'
	return c >= 0x80 || c == '_' || c == '-' || c == '.' || isDigit || isLetter
}

// continuesPath reports whether a slash after text is inside a longer path. An option such as -I
// or -isystem may directly precede a path.
func continuesPath(text []byte) bool {
	i := len(text)
	for i > 0 && isNameByte(text[i-1]) {
		i--
	}
	return i < len(text) && (text[i] != '-' || (i > 0 && text[i-1] == '/'))
}

// librariesDir holds one directory for each library of the base interpreter, so that the search
// path can name them individually.
const librariesDir = "/.libraries"

// LibraryPath returns the directories to add to LD_LIBRARY_PATH: those of the base interpreter's
// libraries that this machine lacks, and that of a moved libpython.
func (r *Relocation) LibraryPath() []string {
	if r.env.Base == nil {
		return nil
	}
	var dirs []string
	for _, name := range slices.Sorted(maps.Keys(r.env.Base.Libraries)) {
		library := r.env.Base.Libraries[name]
		if r.Path(library) != library && (strings.HasPrefix(name, "libpython") || root("").findLibrary(name, systemLibraryDirs()) == "") {
			dirs = append(dirs, path.Join(r.to, librariesDir, name))
		}
	}
	return dirs
}

// Write creates the relocated files in the new directory dir, which the caller then renames to the
// relocation's destination. Unchanged files are hard links to the copy where possible. Write calls
// progress before it reads a file of the given size.
func (r *Relocation) Write(ctx context.Context, dir string, progress func(size int64)) error {
	from := string(r.env.root)
	if from == "" {
		return errors.New("an original environment cannot be relocated")
	}
	w := &writer{Relocation: r, from: from, dir: dir, progress: progress, buf: make([]byte, chunkSize)}
	err := filepath.WalkDir(from, func(file string, d fs.DirEntry, err error) error {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		name := strings.TrimPrefix(file, from)
		switch {
		case !r.needs(name) && d.IsDir():
			return filepath.SkipDir
		case !r.needs(name):
			return nil
		case d.IsDir():
			return makeDir(dir + name)
		case d.Type() == fs.ModeSymlink:
			return os.Symlink(r.linkTarget(name), dir+name)
		}
		return w.writeFile(name)
	})
	if base := r.env.Base; base != nil && err == nil {
		err = makeDir(dir + librariesDir)
		for name, library := range base.Libraries {
			at := path.Join(dir, librariesDir, name)
			if err == nil {
				err = makeDir(at)
			}
			if err == nil {
				err = os.Symlink(r.Path(library), path.Join(at, name))
			}
		}
	}
	if err != nil {
		return fmt.Errorf("relocate %s: %w", r.env.Prefixes[0].Dir, err)
	}
	return nil
}

// makeDir creates a directory that the run's account can read, whatever the umask.
func makeDir(dir string) error {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	return os.Chmod(dir, 0o755)
}

// needs reports whether a path of the copy is part of the result.
func (r *Relocation) needs(name string) bool {
	venv := r.env.Prefixes[0].Dir
	return r.whole || !r.env.inPrefix(name) || subpath.Within(venv, name) ||
		slices.ContainsFunc(Redirected(), func(entry string) bool { return subpath.Within(name, venv+"/"+entry) })
}

// linkTarget returns the new target of a symlink. A link that leaves its prefix is made to point
// directly at its final target, since the links in between may not exist on this machine.
func (r *Relocation) linkTarget(name string) string {
	target := r.env.root.readlink(name)
	real, err := r.env.root.resolve(name, nil)
	if err != nil {
		return target // such as a file in /etc, which the machine provides
	}
	next := path.Join(path.Dir(name), target)
	if !path.IsAbs(target) && slices.ContainsFunc(r.env.Prefixes, func(p Prefix) bool { return subpath.Within(name, p.Dir) && subpath.Within(next, p.Dir) }) {
		return target
	}
	return r.Path(real)
}

type writer struct {
	*Relocation
	from, dir string
	progress  func(size int64)
	buf       []byte
}

const (
	chunkSize = 1 << 20
	// maxText is the size above which a text file is data, and is not rewritten.
	maxText = 16 << 20
)

func (w *writer) writeFile(name string) error {
	in, err := os.Open(w.from + name)
	if err != nil {
		return err
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil {
		return err
	}
	w.progress(info.Size())
	text, patches, err := w.changes(name, in, info.Size())
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if text == nil && patches == nil && os.Link(w.from+name, w.dir+name) == nil {
		return nil
	}
	out, err := os.OpenFile(w.dir+name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if text != nil {
		_, err = out.Write(text)
	} else if _, err = io.Copy(out, in); err == nil && patches == nil {
		err = os.Chtimes(out.Name(), info.ModTime(), info.ModTime()) // keeps the bytecode valid
	}
	for _, p := range patches {
		if err == nil {
			_, err = out.WriteAt(p.data, p.offset)
		}
	}
	return errors.Join(err, out.Chmod(info.Mode().Perm()), out.Close())
}

// changes returns the new text of a file or the patches for it. Both are nil if it stays the same.
func (w *writer) changes(name string, f io.ReaderAt, size int64) (text []byte, patches []patch, err error) {
	isConfig := w.env.Base != nil && name == w.env.Prefixes[0].Dir+"/pyvenv.cfg"
	if !isConfig && (!w.whole || !w.env.inPrefix(name) || strings.HasSuffix(name, ".pyc")) {
		return nil, nil, nil
	}
	start := w.buf[:min(size, 8<<10)]
	if _, err := f.ReadAt(start, 0); err != nil && len(start) > 0 {
		return nil, nil, err
	}
	if bytes.IndexByte(start, 0) >= 0 || size > maxText {
		if slices.ContainsFunc(w.env.Prefixes, func(p Prefix) bool { return p.Conda && subpath.Within(name, p.Dir) }) {
			patches, err = w.binaryPatches(f, size)
		}
		return nil, patches, err
	}
	old := start
	if size > int64(len(start)) {
		old = slices.Grow(w.buf[:0], int(size))[:size]
		if _, err := f.ReadAt(old, 0); err != nil {
			return nil, nil, err
		}
	}
	text, replaced := w.replace(old)
	switch {
	case isConfig:
		return w.redirectConfig(text), nil, nil
	case len(replaced) == 0:
		return nil, nil, nil
	case bytes.IndexByte(old, 0) >= 0: // an archive behind a script, whose offsets must not change
		return nil, nil, nil
	}
	return fixShebang(text, w.to), nil, nil
}

// redirectConfig points the text of pyvenv.cfg at the base interpreter's new path.
func (r *Relocation) redirectConfig(text []byte) []byte {
	executable := r.Path(r.env.Base.Executable)
	out := []byte("home = " + path.Dir(executable) + "\n")
	for line := range bytes.Lines(bytes.TrimPrefix(text, []byte("\ufeff"))) {
		key, _, _ := bytes.Cut(line, []byte("="))
		switch name := strings.ToLower(string(bytes.TrimSpace(key))); name {
		case "home":
		case "executable", "base-executable":
			out = fmt.Appendf(out, "%s = %s\n", name, executable)
		default:
			out = append(out, line...)
		}
	}
	return out
}

// maxShebang is the length of a #! line that kernels before Linux 5.1 accept.
const maxShebang = 127

// fixShebang replaces a #! line that names a Python below dir and that the kernel would cut or
// split, by lines that both sh and Python accept.
func fixShebang(text []byte, dir string) []byte {
	line, rest, _ := bytes.Cut(text, []byte("\n"))
	below, ok := strings.CutPrefix(strings.TrimSpace(strings.TrimPrefix(string(line), "#!")), dir)
	if !bytes.HasPrefix(line, []byte("#!")) || !ok || (len(line) <= maxShebang && !strings.ContainsAny(dir, " \t")) {
		return text
	}
	program, option, _ := strings.Cut(below, " ")
	if !strings.HasPrefix(path.Base(program), "py") {
		return text
	}
	quoted := strings.NewReplacer(`\`, `\\`, `"`, `\"`, `$`, `\$`, "`", "\\`").Replace(dir + program)
	// One line of adjacent string literals, so that it counts as a docstring and little else moves.
	return append(fmt.Appendf(nil, "#!/bin/sh\n'''exec' \"%s\" %s \"$0\" \"$@\" #'''\n", quoted, option), rest...)
}
