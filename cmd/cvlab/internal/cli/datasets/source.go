package datasets

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
)

// locate returns the machine and the absolute path of the directory that the user typed. node is
// the value of --machine, and localNode returns the name of this computer's node.
func locate(dir, node string, localNode func() (string, error)) (machine, absolute string, err error) {
	if dir == "" {
		return "", "", exitcode.Usagef("DIR is empty. Name the directory that contains the data")
	}
	if node != "" && path.IsAbs(dir) {
		return node, dir, nil
	}
	here, err := localNode()
	switch {
	case err != nil && !errors.Is(err, cli.ErrNoLocalNode):
		return "", "", err
	case node != "" && node != here:
		return "", "", exitcode.Usagef("%q is relative to this computer. Use the absolute path that it has on %s", dir, node)
	case err != nil:
		return "", "", exitcode.Usagef("This computer is not a machine of the cluster, so cvlab cannot read %s here\n"+
			"Copy the directory to one of the machines (cvlab machine list lists them), and pass its absolute path there with --machine MACHINE", dir)
	}
	if absolute, err = localPath(dir); err != nil {
		return "", "", err
	}
	// The node checks permissions, since it may read with another account.
	switch info, err := os.Stat(absolute); {
	case errors.Is(err, fs.ErrNotExist):
		return "", "", fmt.Errorf("%s does not exist on this machine (%s)\nCheck the path, or name the machine that has it with --machine MACHINE", absolute, here)
	case err == nil && !info.IsDir():
		return "", "", fmt.Errorf("%s is not a directory\nRegister the directory that contains it, or unpack it first", absolute)
	}
	return here, absolute, nil
}

// localPath returns the absolute form of a path on this computer. It expands a leading ~ that the
// shell left alone, and keeps symbolic links, by which programs may know the directory.
func localPath(dir string) (string, error) {
	if first, rest, _ := strings.Cut(dir, "/"); strings.HasPrefix(first, "~") {
		if home := homeOf(first[1:]); home != "" {
			dir = home + "/" + rest
		}
	}
	if !filepath.IsAbs(dir) {
		wd, err := os.Getwd()
		if err != nil {
			return "", fmt.Errorf("resolve %s: %w; use an absolute path", dir, err)
		}
		dir = wd + "/" + dir
	}
	// After a symbolic link, ".." is the parent of its target, which filepath.Clean gets wrong.
	if slices.Contains(strings.Split(dir, "/"), "..") {
		resolved, _ := filepath.EvalSymlinks(dir) // the caller reports a missing directory
		dir = cmp.Or(resolved, dir)
	}
	return filepath.Clean(dir), nil
}

// homeOf returns the home directory of the named user, or of the current one if name is empty. It
// returns "" if there is none.
func homeOf(name string) string {
	if name == "" {
		home, _ := os.UserHomeDir()
		return home
	}
	if u, err := user.Lookup(name); err == nil {
		return u.HomeDir
	}
	return ""
}
