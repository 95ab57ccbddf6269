package localdata

import (
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// This file recognizes the paths that a program uses, but that are not its data.

// IsSoftware reports whether a directory belongs to a Python environment or to the system.
func IsSoftware(local string) bool {
	for _, dir := range []string{"/bin", "/boot", "/dev", "/etc", "/lib", "/lib64", "/proc", "/run", "/sbin", "/sys", "/usr"} {
		if subpath.Within(local, dir) && !subpath.Within(local, "/dev/shm") && !subpath.Within(local, "/run/media") {
			return true
		}
	}
	for dir := local; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if exists(dir, "pyvenv.cfg") || exists(dir, "conda-meta") {
			return true
		}
	}
	return false
}

// IsGeneral reports whether a directory is a home, a temporary directory or a project rather than
// data.
func IsGeneral(local, home string) bool {
	if slices.Contains([]string{"/dev/shm", "/var/tmp", "/opt", "/var"}, local) || subpath.Within(home, local) || subpath.Within(os.TempDir(), local) {
		return true
	}
	if exists(local, "pyproject.toml") || exists(local, "setup.py") || exists(local, "__init__.py") {
		return true
	}
	return exists(local, ".git") && slices.ContainsFunc(Entries(local), func(e os.DirEntry) bool { return path.Ext(e.Name()) == ".py" })
}

// IsUsersFile reports whether a path is a file, but not software or a setting of the account or machine.
func IsUsersFile(local, home string) bool {
	info, err := os.Stat(local)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	name := filepath.Base(local)
	isProgram := (info.Mode()&0o100 != 0 && path.Ext(name) == "") || strings.Contains(name+".", ".so.")
	dir := filepath.Dir(local)
	isSetting := (dir == "/" || dir == home) && strings.HasPrefix(name, ".") && !HasCredentials(local)
	return !isProgram && !isSetting && !IsSoftware(local) && !strings.Contains(local, "-packages/")
}

// HasCredentials reports whether a file on this computer holds credentials.
func HasCredentials(local string) bool {
	name := filepath.ToSlash(local)
	if credential.IsFile(name) {
		return true
	}
	if !credential.MayBeFile(name) {
		return false
	}
	file, err := os.Open(local)
	if err != nil {
		return false // the upload will report the error
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, credential.MostRead+1))
	return err == nil && len(text) > 0 && len(text) <= credential.MostRead && credential.InFile(name, text)
}

func exists(dir, name string) bool {
	_, err := os.Stat(filepath.Join(dir, name))
	return err == nil
}
