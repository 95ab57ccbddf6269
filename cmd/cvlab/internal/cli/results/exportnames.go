package results

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/text/unicode/norm"
)

var errName = errors.New("the file system refuses this name, or takes it for another")

// isUnstorable reports whether a file system has refused one file, and may accept others. SMB and
// exFAT report some illegal names as missing.
func isUnstorable(err error) bool {
	refusals := []error{errName, syscall.ENAMETOOLONG, syscall.EINVAL, syscall.EILSEQ, syscall.ENOENT, syscall.EFBIG}
	return slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) })
}

// names keeps the files of a run from replacing each other on a file system that ignores case,
// trailing dots or Unicode forms. It asks the file system instead of knowing its rules.
type names struct {
	root    *os.Root
	claimed map[string]bool
	// earlier has the unclaimed entries of each directory, spelled as the file system lists them.
	earlier map[string]map[string]bool
}

func newNames(root *os.Root, dir string) *names {
	return &names{root: root, claimed: map[string]bool{dir: true, ".": true, "/": true}, earlier: map[string]map[string]bool{}}
}

// claim creates the parents of a path, and fails if the path leads to a file of another name.
func (n *names) claim(name string) error {
	if n.claimed[name] {
		return nil
	}
	if runtime.GOOS == "windows" && strings.ContainsAny(name, `\:*?"<>|`) {
		return errName
	}
	earlier, err := n.enter(path.Dir(name))
	if err != nil {
		return err
	}
	base := path.Base(name)
	if !earlier[base] {
		base = norm.NFD.String(base) // as macOS may list it
	}
	switch _, err := n.root.Lstat(name); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case earlier[base]:
		delete(earlier, base)
	default:
		return errName
	}
	n.claimed[name] = true
	return nil
}

// enter creates a directory, and returns its unclaimed entries.
func (n *names) enter(dir string) (map[string]bool, error) {
	if earlier := n.earlier[dir]; earlier != nil {
		return earlier, nil
	}
	if err := n.claim(dir); err != nil {
		return nil, err
	}
	if err := n.root.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	f, err := n.root.Open(dir)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	list, err := f.Readdirnames(0)
	n.earlier[dir] = map[string]bool{}
	for _, name := range list {
		n.earlier[dir][name] = true
	}
	return n.earlier[dir], err
}
