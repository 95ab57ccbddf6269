package supervisor

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/cgroup"
	"github.com/deveronica/cvlab/executor/internal/mounts"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

const defaultPath = "/usr/local/bin:/usr/bin:/bin"

// Exit codes of a job that could not be started, as shells give them.
const (
	codeNotFound      = 127
	codeNotExecutable = 126
)

// startError is why the job's program could not be started.
type startError struct {
	code int
	err  error
}

func (e *startError) Error() string { return e.err.Error() }
func (e *startError) Unwrap() error { return e.err }

// codeOf returns the exit code for a job that could not be started.
func codeOf(err error) int {
	if se, ok := errors.AsType[*startError](err); ok {
		return se.code
	}
	return codeNotExecutable
}

// death is what reap has to tell: the main process ended, or one that had lost its parent, or nothing of the job is left.
type death struct {
	pid    int
	status syscall.WaitStatus
	used   time.Duration // processor time, with that of the children it waited for
	all    bool
}

// birth is the outcome of the start.
type birth struct {
	main Proc
	ns   namespace
	err  error
}

// reap starts the job and waits for it and for every process it leaves behind. It must run in a goroutine of its own:
// the job is killed when the *thread* that forked it ends (Pdeathsig), so the goroutine locks its thread, keeps it as long
// as anything of the job lives, and takes the thread with it when it returns.
//
// Because the supervisor is a subreaper, every descendant whose parent has ended becomes its child. So "no child is left"
// is the kernel's word that nothing of the job lives.
//
// The job writes into out. When that is its terminal, it reads from there, too.
func reap(rec Record, group *cgroup.Group, out *os.File, log *slog.Logger, births chan<- birth, deaths chan<- death) {
	runtime.LockOSThread()
	var ns namespace
	pid, err := start(rec, group, &ns, out, log)
	if err != nil {
		births <- birth{err: err}
		return
	}
	main := Proc{PID: pid}
	if s, err := proc.Of(pid).Stat(); err == nil { // our own child, not yet waited for: it is there
		main = s.ID
	}
	births <- birth{main: main, ns: ns}
	begun := time.Now()
	for {
		d, err := waitAny(0)
		if err != nil { // ECHILD
			deaths <- death{all: true}
			return
		}
		if d.pid == pid && time.Since(begun) >= launcherLife {
			for _, earlier := range reapDead() {
				deaths <- earlier
			}
		}
		deaths <- d
	}
}

// launcherLife is the run time below which a main process may have only started the work. Which of
// the two ends first is then a matter of chance.
const launcherLife = time.Second

// reapDead waits for the children that have already exited. Those that the main process leaves
// behind ended before it did, so they are not work that it has left in the background.
func reapDead() (dead []death) {
	for {
		d, err := waitAny(unix.WNOHANG)
		if err != nil || d.pid == 0 {
			return dead
		}
		dead = append(dead, d)
	}
}

// waitAny waits for any child.
func waitAny(options int) (death, error) {
	for {
		var status syscall.WaitStatus
		var use syscall.Rusage
		pid, err := syscall.Wait4(-1, &status, unix.WALL|options, &use)
		if !errors.Is(err, syscall.EINTR) {
			return death{pid: pid, status: status, used: time.Duration(use.Utime.Nano() + use.Stime.Nano())}, err
		}
	}
}

// start forks the job: its own session, output straight to the file or to its terminal, in its group if there is one.
func start(rec Record, group *cgroup.Group, ns *namespace, out *os.File, log *slog.Logger) (int, error) {
	null, err := os.Open(os.DevNull)
	if err != nil {
		return 0, &startError{codeNotExecutable, fmt.Errorf("open input: %w", err)}
	}
	defer null.Close()
	defer plainOOM(log)()
	attr := &syscall.ProcAttr{
		Dir:   rec.Dir,
		Env:   append(rec.Env, markVar+"="+Mark(rec.Nonce)),
		Files: []uintptr{null.Fd(), out.Fd(), out.Fd()},
		Sys:   &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL, Credential: rec.Account.Credential()},
	}
	if rec.Terminal != nil {
		attr.Files[0], attr.Sys.Setctty = out.Fd(), true
	}
	if rec.Account != nil {
		defer unix.Umask(unix.Umask(int(rec.Account.Umask)))
	}
	if rec.Container != nil {
		rec.Mounts = nil // its runtime mounts them itself
	}
	if mounts.Needed(rec.Mounts, rec.Account) || rec.watchesWrites() {
		pid, err := startStaged(rec, *attr, group, ns, log)
		if !errors.Is(err, errNoNamespace) || mounts.Required(rec.Mounts, rec.Account) {
			return pid, err
		}
		log.Info("starting the job without a mount namespace", "error", err)
	}
	var path string
	if as := rec.Account.Do(func() { path, err = locate(rec) }); as != nil {
		err = as
	}
	if err != nil {
		return 0, err
	}
	if err := rec.Account.Confine(); err != nil {
		return 0, err
	}
	return fork(path, rec.Argv, attr, group, log)
}

// fork starts a process, in the group if there is one.
func fork(path string, argv []string, attr *syscall.ProcAttr, group *cgroup.Group, log *slog.Logger) (int, error) {
	pid, err := group.Start(path, argv, attr, log)
	if err != nil {
		return 0, &startError{codeNotExecutable, fmt.Errorf("run %s: %w", path, err)}
	}
	return pid, nil
}

// locate finds the program the way a shell in the job's own directory and environment would.
func locate(rec Record) (string, error) {
	if info, err := os.Stat(rec.Dir); err != nil {
		return "", &startError{codeNotExecutable, fmt.Errorf("working directory: %w", err)}
	} else if !info.IsDir() {
		return "", &startError{codeNotExecutable, fmt.Errorf("working directory: %s is not a directory", rec.Dir)}
	}
	name := rec.Argv[0]
	if strings.Contains(name, "/") {
		at := name
		if !filepath.IsAbs(at) {
			at = filepath.Join(rec.Dir, at)
		}
		return name, executable(at)
	}
	search := defaultPath
	for _, e := range rec.Env {
		if v, ok := strings.CutPrefix(e, "PATH="); ok {
			search = v
		}
	}
	var denied error
	for _, dir := range filepath.SplitList(search) {
		path := filepath.Join(dir, name)
		if !filepath.IsAbs(path) {
			path = filepath.Join(rec.Dir, path)
		}
		if _, err := os.Stat(path); err != nil { // also a directory of root's in the PATH of somebody else
			continue
		}
		err := executable(path)
		if err == nil {
			return path, nil
		}
		if denied == nil {
			denied = err
		}
	}
	if denied != nil {
		return "", denied
	}
	if name == "python" {
		rec.Argv = []string{"python3"}
		if _, err := locate(rec); err == nil {
			return "", &startError{codeNotFound, errors.New(`"python" is not installed, but "python3" is; run that, or activate an environment before you submit`)}
		}
	}
	return "", &startError{codeNotFound, fmt.Errorf("%q is not in the PATH %s", name, search)}
}

func executable(path string) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return &startError{codeNotFound, err}
	case err != nil:
		return &startError{codeNotExecutable, err}
	case info.IsDir():
		return &startError{codeNotExecutable, fmt.Errorf("%s is a directory", path)}
	}
	if err := unix.Faccessat(unix.AT_FDCWD, path, unix.X_OK, unix.AT_EACCESS); err != nil { // not by the real user, which is root where the account is another
		return &startError{codeNotExecutable, fmt.Errorf("%s is not executable: %w", path, err)}
	}
	return nil
}

// plainOOM gives the job an ordinary place in the kernel's order of whom to kill when memory runs out. The daemon is
// protected and its children inherit that; a job that inherited it would push the machine into killing everything else.
// The returned function gives the supervisor its own place back.
func plainOOM(log *slog.Logger) func() {
	old := proc.Self.OOMScore()
	if old >= 0 {
		return func() {}
	}
	if err := proc.Self.SetOOMScore(0); err != nil {
		log.Warn("reset the job's OOM score", "error", err)
	}
	return func() {
		if err := proc.Self.SetOOMScore(old); err != nil {
			log.Info("restore the supervisor's OOM score", "error", err)
		}
	}
}
