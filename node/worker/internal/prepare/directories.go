package prepare

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/workdir"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/checkpoint"
)

// Subdirectories of the data directory that users traverse to reach their own files when
// experiments run under their accounts. Users cannot list them.
const (
	RunsDir   = "runs"
	PeopleDir = "people"
)

// passed is the mode of a directory that users may traverse but not list.
const passed = 0o711

// Layout locates and creates the directories that runs use below the node's data directory.
type Layout struct {
	runs string

	waysLock   sync.Mutex // held while granting users directory traversal
	nodeClosed bool       // the rest of the node's directory is closed to users
}

// Runs returns the directory that contains all run directories.
func (l *Layout) Runs() string { return l.runs }

// RunDir returns the run directory of an attempt.
func (l *Layout) RunDir(experiment uint64, attempt int) string {
	return filepath.Join(l.runs, strconv.FormatUint(experiment, 10), strconv.Itoa(attempt))
}

// ownDir returns a user's directory on this machine for everything but runs: their runs' downloads
// and installed packages, and a home if they have no other.
func (l *Layout) ownDir(uid uint32) string {
	return filepath.Join(filepath.Dir(l.runs), PeopleDir, strconv.FormatUint(uint64(uid), 10))
}

// dataDir returns the directory for downloads that all runs share.
func (l *Layout) dataDir() string { return filepath.Join(filepath.Dir(l.runs), "data") }

func (l *Layout) pythonDir() string { return filepath.Join(filepath.Dir(l.runs), PythonDir) }

// Recreate creates the run directory of a running attempt again after it was removed. A nil owner
// means the node's own account.
func (l *Layout) Recreate(experiment uint64, attempt int, owner *account.Account) error {
	dir := workdir.Resolve(l.RunDir(experiment, attempt))
	return errors.Join(os.MkdirAll(filepath.Join(dir, checkpoint.Dir), ModeOfRuns(l.runs)), handOver(dir, owner))
}

// makeRunDir creates an attempt's directory. If the attempt runs under a user's account, the
// directory is private to root until handOver.
func (l *Layout) makeRunDir(o Request) (string, error) {
	dir := l.RunDir(o.Attempt.Experiment, o.Attempt.Number)
	if o.person != nil {
		if err := l.openRuns(filepath.Dir(dir)); err != nil {
			return "", fmt.Errorf("create the run directory: %w", err)
		}
		if err := reachable(filepath.Dir(dir), &o.person.Account); err != nil {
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
		if err := os.Rename(dir, dir+".before-"+o.Attempt.Token.String()); err != nil {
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
	if info, err := os.Stat(runs); err == nil && info.Mode().Perm() == passed {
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
		if info.Mode().Perm() == passed {
			continue
		}
		if err := closeAll(dir); err != nil {
			return err
		}
		if err := os.Chmod(dir, passed); err != nil {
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

// handOver transfers ownership of a run directory and its contents to the user. The directory
// itself is changed last, so that no other account can enter it earlier.
func handOver(dir string, to *account.Account) error {
	// Already handed over: the user could plant symlinks.
	if to == nil || !ownedBy(dir, &account.Account{}) {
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
	if asPerson(a, func() error { return enterable(dir) }) == nil {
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
	return notHere{message.Err("job.way_closed", "dir", closed)}
}

// readSmall reads a file that the node wrote in a run directory and that the user may have changed
// since.
func readSmall(name string) ([]byte, error) {
	f, err := os.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, errors.Join(fs.ErrInvalid, err)
	}
	return io.ReadAll(io.LimitReader(f, 64<<10))
}

// ownedBy reports whether an account owns a directory. A nil account means root, which can access
// every directory.
func ownedBy(dir string, a *account.Account) bool {
	info, err := os.Lstat(dir)
	return err == nil && (a == nil || info.Sys().(*syscall.Stat_t).Uid == a.UID)
}

// makeOwnDir creates a user's directory on this machine, with a home directory inside it if the
// user has no other.
func (l *Layout) makeOwnDir(a *account.Account, home string) error {
	dir := l.ownDir(a.UID)
	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		err = os.Chmod(filepath.Dir(dir), passed)
	}
	if err == nil {
		err = os.Lchown(dir, int(a.UID), int(a.GID))
	}
	if err == nil {
		if err := reachable(filepath.Dir(dir), a); err != nil {
			return err
		}
	}
	for _, below := range []string{home, filepath.Join(dir, installedDir)} {
		if err == nil && filepath.Dir(below) == dir {
			err = asPerson(a, func() error { return os.MkdirAll(below, 0o700) })
		}
	}
	if err != nil {
		return fmt.Errorf("create the directory of user %d: %w", a.UID, err)
	}
	return nil
}

// dataFor returns the directory in which runs find and download datasets: the machine's common
// directory or, for a user's account, a per-user directory that includes everything in the common
// one.
func (l *Layout) dataFor(a *account.Account, common string) (string, error) {
	if a == nil {
		if err := os.MkdirAll(common, 0o755); err != nil {
			return "", fmt.Errorf("create a data directory: %w", err)
		}
		return common, nil
	}
	sum := sha256.Sum256([]byte(common))
	own := filepath.Join(l.ownDir(a.UID), "data", filepath.Base(common)+"-"+hex.EncodeToString(sum[:4]))
	err := asPerson(a, func() error {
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

// writeNote writes v as JSON to a run directory, for a restarted daemon that finds the attempt
// already prepared.
func writeNote(dir, name string, v any) error {
	data, err := json.Marshal(v)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, name), data, 0o644)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

// readNote reads a file written by writeNote and reports whether it succeeded. The job has not run
// yet, but the user may have changed the file; an unreadable file is treated as missing.
func (l *Layout) readNote(experiment uint64, attempt int, name string, v any) bool {
	dir := l.RunDir(experiment, attempt)
	data, err := readSmall(filepath.Join(dir, name))
	if err != nil && !hasManifest(dir) {
		data, err = readSmall(filepath.Join(dir, releasedNotes()[name]))
	}
	return err == nil && json.Unmarshal(data, v) == nil
}

// releasedNotes returns the names that notes have in a run directory without a manifest. Jobs use
// such names too.
func releasedNotes() map[string]string {
	return map[string]string{resumeFile: "resume.json", gangFile: "gang.json"}
}

func hasManifest(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, runs.InputsFile))
	return err == nil
}
