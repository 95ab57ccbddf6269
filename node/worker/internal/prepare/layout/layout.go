// Package layout locates and creates the directories that runs use in the node's data directory.
package layout

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/workdir"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/checkpoint"
)

// Subdirectories of the data directory that users traverse to reach their own files when
// experiments run under their accounts. Users cannot list them.
const (
	RunsDir   = "runs"
	PeopleDir = "people"
)

// Names in a run directory.
const (
	// CodeDir holds the run's copy of the code.
	CodeDir = "code"
	// ResumeDir holds the copy of the checkpoint from which the run continues.
	ResumeDir = "resume"
	// OwnPrefix starts the top-level names that belong to cvlab and to one attempt.
	OwnPrefix = ".cvlab"
	// ScriptCopy is the script of a shell's original.
	ScriptCopy = OwnPrefix + "-script"
)

// PythonDir is the subdirectory of the data directory that holds pythonFiles.
const PythonDir = "python"

// InstalledDir is below what a person has on a machine.
const InstalledDir = "venv"

// ErrUnavailable means that an attempt, or its part of a gang, cannot start on this machine
// although it could on others.
var ErrUnavailable = errors.New("not available on this machine")

// Passable is the mode of a directory that users may traverse but not list.
const Passable = 0o711

// Layout locates and creates the directories that runs use below the node's data directory.
type Layout struct {
	runs string

	waysLock   sync.Mutex // held while granting users directory traversal
	nodeClosed bool       // the rest of the node's directory is closed to users
}

// New returns the layout of a node whose run directories are in runs.
func New(runs string) *Layout { return &Layout{runs: runs} }

// Runs returns the directory that contains all run directories.
func (l *Layout) Runs() string { return l.runs }

// RunDir returns the run directory of an attempt.
func (l *Layout) RunDir(experiment uint64, attempt int) string {
	return filepath.Join(l.runs, strconv.FormatUint(experiment, 10), strconv.Itoa(attempt))
}

// OwnDir returns a user's directory on this machine for everything but runs: their runs' downloads
// and installed packages, and a home if they have no other.
func (l *Layout) OwnDir(uid uint32) string {
	return filepath.Join(filepath.Dir(l.runs), PeopleDir, strconv.FormatUint(uint64(uid), 10))
}

// DataDir returns the directory for downloads that all runs share.
func (l *Layout) DataDir() string { return filepath.Join(filepath.Dir(l.runs), "data") }

// CacheFor returns the directory in which an account's runs keep what they share on this machine.
func (l *Layout) CacheFor(a *account.Account) string {
	if a == nil {
		return RealPath(l.DataDir())
	}
	return RealPath(filepath.Join(l.OwnDir(a.UID), "data"))
}

// DownloadsFor returns the value of hook.DownloadsVariable for an account.
func (l *Layout) DownloadsFor(a *account.Account) string {
	return filepath.Join(l.CacheFor(a), ".downloads")
}

// TracesFor returns the directory that records where an account's runs have left files.
func (l *Layout) TracesFor(a *account.Account) string {
	if a == nil {
		return filepath.Join(filepath.Dir(l.runs), "traces")
	}
	return filepath.Join(l.OwnDir(a.UID), "traces")
}

// SharedDirs returns DataDir, and each user's directories for downloads and home, if they exist.
func (l *Layout) SharedDirs() []string {
	dirs := []string{l.DataDir()}
	people := filepath.Dir(l.OwnDir(0))
	entries, _ := os.ReadDir(people) // only a root node has it
	for _, e := range entries {
		dirs = append(dirs, filepath.Join(people, e.Name(), "data"), filepath.Join(people, e.Name(), "home"))
	}
	return slices.DeleteFunc(dirs, func(dir string) bool { return !fsutil.Lexists(dir) })
}

// PythonDir returns the directory of the modules that every Python of a run loads.
func (l *Layout) PythonDir() string { return filepath.Join(filepath.Dir(l.runs), PythonDir) }

// EmptyDir returns a directory that stays empty. A mount reports it if it cannot be created.
func (l *Layout) EmptyDir() string {
	dir := filepath.Join(l.DataDir(), ".views", "empty")
	_ = os.MkdirAll(dir, 0o755)
	return dir
}

// Recreate creates the run directory of a running attempt again after it was removed. A nil owner
// means the node's own account.
func (l *Layout) Recreate(experiment uint64, attempt int, owner *account.Account) error {
	dir := workdir.Resolve(l.RunDir(experiment, attempt))
	return errors.Join(os.MkdirAll(filepath.Join(dir, checkpoint.Dir), ModeOfRuns(l.runs)), HandOver(dir, owner))
}

// MakeRunDir creates an attempt's directory. If the attempt runs under a user's account, the
// directory is private to root until HandOver.
func (l *Layout) MakeRunDir(a *fsm.Attempt, owner *account.Account) (string, error) {
	dir := l.RunDir(a.Experiment, a.Number)
	if owner != nil {
		if err := l.openRuns(filepath.Dir(dir)); err != nil {
			return "", fmt.Errorf("create the run directory: %w", err)
		}
		if err := reachable(filepath.Dir(dir), owner); err != nil {
			return "", err
		}
	}
	// A restored cluster may reuse the number of an attempt that never released the directory.
	if err := workdir.Release(dir); err != nil {
		return "", err
	}
	// An interrupted start has already handed the directory over. Root never writes into a
	// directory that a user can modify.
	if info, err := os.Lstat(dir); os.Geteuid() == 0 && err == nil && info.Sys().(*syscall.Stat_t).Uid != 0 {
		if err := os.Rename(dir, dir+".before-"+a.Token.String()); err != nil {
			return "", fmt.Errorf("create the run directory: %w", err)
		}
	}
	if err := os.MkdirAll(filepath.Join(dir, checkpoint.Dir), ModeOfRuns(l.runs)); err != nil {
		return "", fmt.Errorf("create the run directory: %w", err)
	}
	return dir, nil
}

// ModeOfRuns returns the mode for new directories under the runs directory. They are private if
// users may traverse the runs directory.
func ModeOfRuns(runs string) fs.FileMode {
	if info, err := os.Stat(runs); err == nil && info.Mode().Perm() == Passable {
		return 0o700
	}
	return 0o755
}

// openRuns lets users traverse to the attempts of an experiment. Until now, runs under the node's
// account were protected only by the parent directory.
func (l *Layout) openRuns(experiment string) error {
	l.waysLock.Lock()
	defer l.waysLock.Unlock()
	if !l.nodeClosed { // its owner may have made it accessible to others
		if err := closeAll(filepath.Dir(l.runs), "data", RunsDir, PeopleDir, PythonDir, trees.DirName); err != nil {
			return err
		}
		l.nodeClosed = true
	}
	for _, dir := range []string{l.runs, experiment} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		info, err := os.Stat(dir)
		if err != nil {
			return err
		}
		if info.Mode().Perm() == Passable {
			continue
		}
		if err := closeAll(dir); err != nil {
			return err
		}
		if err := os.Chmod(dir, Passable); err != nil {
			return err
		}
	}
	return nil
}

// closeAll removes other accounts' access to the entries of a directory, except for those named in
// but.
func closeAll(dir string, but ...string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		info, err := e.Info()
		if err == nil && info.Mode()&fs.ModeSymlink == 0 && info.Mode()&0o077 != 0 && !slices.Contains(but, e.Name()) {
			err = os.Chmod(filepath.Join(dir, e.Name()), info.Mode().Perm()&0o700)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// HandOver transfers ownership of a run directory and its contents to the user. The directory
// itself is changed last, so that no other account can enter it earlier.
func HandOver(dir string, to *account.Account) error {
	// Already handed over: the user could plant symlinks.
	if to == nil || !OwnedBy(dir, &account.Account{}) {
		return nil
	}
	err := filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		if err != nil || name == dir {
			return err
		}
		return os.Lchown(name, int(to.UID), int(to.GID))
	})
	if err == nil {
		err = os.Lchown(dir, int(to.UID), int(to.GID))
	}
	if err != nil {
		return fmt.Errorf("change the owner of the run directory: %w", err)
	}
	return nil
}

// reachable returns an error that names the blocking directory if a user cannot enter one of the
// node's directories.
func reachable(dir string, a *account.Account) error {
	if a.Try(func() error { return Enterable(dir) }) == nil {
		return nil
	}
	if real, err := filepath.EvalSymlinks(dir); err == nil && real != dir && reachable(real, a) != nil {
		dir = real
	}
	closed := dir
	for at := filepath.Dir(dir); at != "/"; at = filepath.Dir(at) {
		if info, err := os.Stat(at); err == nil && info.Mode()&0o001 == 0 {
			closed = at
		}
	}
	return message.Err("job.way_closed", "dir", closed).Because(ErrUnavailable)
}

// OwnedBy reports whether an account owns a directory. A nil account means root, which can access
// every directory.
func OwnedBy(dir string, a *account.Account) bool {
	info, err := os.Lstat(dir)
	return err == nil && (a == nil || info.Sys().(*syscall.Stat_t).Uid == a.UID)
}

// MakeOwnDir creates a user's directory on this machine, with a home directory inside it if the
// user has no other.
func (l *Layout) MakeOwnDir(a *account.Account, home string) error {
	dir := l.OwnDir(a.UID)
	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		err = os.Chmod(filepath.Dir(dir), Passable)
	}
	if err == nil {
		err = os.Lchown(dir, int(a.UID), int(a.GID))
	}
	if err == nil {
		if err := reachable(filepath.Dir(dir), a); err != nil {
			return err
		}
	}
	for _, below := range []string{home, filepath.Join(dir, InstalledDir)} {
		if err == nil && filepath.Dir(below) == dir {
			err = a.Try(func() error { return os.MkdirAll(below, 0o700) })
		}
	}
	if err != nil {
		return fmt.Errorf("create the directory of user %d: %w", a.UID, err)
	}
	return nil
}

// DataFor returns the directory in which runs find and download datasets: the machine's common
// directory or, for a user's account, a per-user directory that includes everything in the common
// one.
func (l *Layout) DataFor(a *account.Account, common string) (string, error) {
	if a == nil {
		if err := os.MkdirAll(common, 0o755); err != nil {
			return "", fmt.Errorf("create a data directory: %w", err)
		}
		return common, nil
	}
	sum := sha256.Sum256([]byte(common))
	own := filepath.Join(l.OwnDir(a.UID), "data", filepath.Base(common)+"-"+hex.EncodeToString(sum[:4]))
	err := a.Try(func() error {
		if err := os.MkdirAll(own, 0o755); err != nil {
			return err
		}
		entries, err := os.ReadDir(common)
		if err != nil {
			return nil // missing or not world-readable
		}
		for _, e := range entries {
			if err := os.Symlink(filepath.Join(common, e.Name()), filepath.Join(own, e.Name())); err != nil && !errors.Is(err, fs.ErrExist) {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return "", fmt.Errorf("create a data directory: %w", err)
	}
	return own, nil
}

// LinkData creates ./data in the run directory dir, where cvlab-kit reads and downloads datasets.
// It leads to the data of the shipped code, or else to that of the machine's kit, which may be "",
// or else to the machine's directory for downloads.
func (l *Layout) LinkData(as *account.Account, dir, kit string) error {
	// The link is relative, because the job sees its directory at another path.
	data := filepath.Join(CodeDir, "data")
	if !isDirFor(as, filepath.Join(dir, data)) {
		common := filepath.Join(kit, "data")
		if kit == "" || !isDirFor(as, common) {
			common = l.DataDir()
		}
		var err error
		if data, err = l.DataFor(as, common); err != nil {
			return err
		}
	}
	if err := os.Symlink(data, filepath.Join(dir, "data")); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("link the kit's data: %w", err)
	}
	return nil
}

// isDirFor reports whether path is a directory, or a link to one that the account can reach. Only
// the node can enter a new run directory, and only the account a home on a file server.
func isDirFor(as *account.Account, path string) bool {
	target, err := os.Readlink(path)
	if err != nil || !filepath.IsAbs(target) {
		return fsutil.IsDir(path)
	}
	return as.Try(func() error { return Enterable(target) }) == nil
}

// WorkDir returns this machine's path for the running attempt of an experiment. It has no symlinks,
// so it is also what getcwd and realpath return.
func (l *Layout) WorkDir(experiment uint64) string {
	return filepath.Join(l.RealRuns(), strconv.FormatUint(experiment, 10), workdir.Name)
}

// RealRuns returns Runs without symlinks.
func (l *Layout) RealRuns() string {
	if runs, err := filepath.EvalSymlinks(l.runs); err == nil {
		return runs
	}
	return l.runs
}
