package containers

import (
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/executor/container"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// portableProgram maintains a copy of cvlab that runs in any image. cvlab needs glibc, of which an
// image may have an older version or none, so the copy includes the host's loader and libraries.
type portableProgram struct {
	dir string

	mu        sync.Mutex
	installed bool // by this process; guarded by mu
}

// newPortableProgram keeps the copy in the directory that all runs can read.
func newPortableProgram(dirs *layout.Layout) *portableProgram {
	return &portableProgram{dir: filepath.Join(dirs.PythonDir(), "container-tools")}
}

// provide adds the cvlab command to a container's PATH.
func (p *portableProgram) provide(plan *container.Plan) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	bin, lib := filepath.Join(p.dir, "bin"), filepath.Join(p.dir, "lib")
	if _, err := os.Stat(filepath.Join(bin, "cvlab")); err != nil || !p.installed {
		if err := p.install(bin, lib); err != nil {
			return fmt.Errorf("copy cvlab to %s: %w", p.dir, err)
		}
		p.installed = true
	}
	search := plan.Search["PATH"]
	search.Before = append(search.Before, bin)
	plan.Search["PATH"] = search
	plan.Command = filepath.Join(bin, "cvlab")
	if info, err := os.Stat(proc.Executable); err == nil && info.Mode()&0o001 == 0 {
		plan.Launcher = filepath.Join(lib, "cvlab")
	}
	return nil
}

// install copies the files to lib, and writes the script in bin that runs them.
func (p *portableProgram) install(bin, lib string) error {
	for _, dir := range []string{p.dir, bin, lib} {
		if err := errors.Join(os.MkdirAll(dir, 0o755), os.Chmod(dir, 0o755)); err != nil {
			return err
		}
	}
	loader, libraries, err := ownLibraries()
	if err != nil {
		return err
	}
	quote := func(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }
	command := quote(filepath.Join(lib, "cvlab"))
	if loader != "" {
		command = quote(filepath.Join(lib, filepath.Base(loader))) + " --library-path " + quote(lib) + " " + command
		libraries = append(libraries, loader)
	}
	err = copyProgram(proc.Executable, filepath.Join(lib, "cvlab"))
	for _, library := range libraries {
		err = errors.Join(err, copyProgram(library, filepath.Join(lib, filepath.Base(library))))
	}
	if err != nil {
		return err
	}
	return atomicfile.WriteCached(filepath.Join(bin, "cvlab"), []byte("#!/bin/sh\nexec "+command+` "$@"`+"\n"), 0o755)
}

// ownLibraries returns the paths of this program's loader and shared libraries. A static program
// has neither.
func ownLibraries() (loader string, libraries []string, err error) {
	f, err := elf.Open(proc.Executable)
	if err != nil {
		return "", nil, err
	}
	defer f.Close()
	section := f.Section(".interp")
	if section == nil {
		return "", nil, nil
	}
	interp, err := section.Data()
	if err != nil {
		return "", nil, err
	}
	loader = strings.TrimRight(string(interp), "\x00")
	resolved, err := filepath.EvalSymlinks(loader)
	if err != nil {
		return "", nil, err
	}
	libraries, err = f.ImportedLibraries()
	for i, name := range libraries { // all belong to glibc, like the loader
		libraries[i] = filepath.Join(filepath.Dir(resolved), name)
		if _, err := os.Stat(libraries[i]); err != nil {
			libraries[i] = filepath.Join("/lib64", name)
		}
	}
	return loader, libraries, err
}

// copyProgram replaces a file atomically, because containers may be running it.
func copyProgram(from, to string) error {
	_ = os.Remove(to + ".new") // left by a crash; the copy fails if it remains
	err := fsutil.CopyFile(from, to+".new", 0o700, func(out *os.File) error { return out.Chmod(0o755) })
	if err != nil {
		return err
	}
	return os.Rename(to+".new", to)
}
