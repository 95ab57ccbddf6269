package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/cgroup"
	"github.com/deveronica/cvlab/executor/internal/mounts"
	"github.com/deveronica/cvlab/executor/internal/writes"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// Mount makes a file or directory appear at another path for one job.
type Mount = mounts.Mount

// A job with mounts starts as a stage: this binary in a new mount namespace, which performs the
// mounts, drops its privileges and executes the program in the same process. The supervisor cannot
// do that itself, because a process with threads cannot enter a user namespace.
const (
	stageWord = "--stage"
	stageFD   = 3 // a socket that carries the plan and the reports
)

// stagePlan is the input of a stage. Without Record.Argv, the stage exits after the mounts.
type stagePlan struct {
	Record Record
	Parent int
	// Session makes the stage a session process, which sends no reports. With Join, the descriptors
	// after stageFD are the job's namespace.
	Session, Join bool
}

// stageReport is the output of a stage: an empty report once the mounts exist, and one with an
// error if it fails. The socket closes when the program starts.
type stageReport struct {
	Code  int
	Error string
}

// errNoNamespace is returned when the stage could not be started in a namespace.
var errNoNamespace = errors.New("cannot create a mount namespace")

// CheckMounts returns an error if a job of user cannot get the mounts on this machine. It tries
// them, because kernels, containers and security modules deny different steps. argv is as in
// Launch.
func CheckMounts(ctx context.Context, argv []string, user *account.Account, list []Mount) error {
	for _, m := range list {
		if err := m.Validate(); err != nil {
			return err
		}
	}
	ours, theirs, err := stageSocket()
	if err != nil {
		return err
	}
	defer ours.Close()
	c := exec.CommandContext(ctx, argv[0], append(slices.Clone(argv[1:]), stageWord)...)
	c.Env = environ()
	c.Dir = "/"
	c.ExtraFiles = []*os.File{theirs}
	c.SysProcAttr = inNamespace(syscall.SysProcAttr{Setsid: true})
	err = c.Start()
	theirs.Close()
	if err != nil {
		return fmt.Errorf("%w: %w", errNoNamespace, errors.Unwrap(err))
	}
	err = direct(ours, Record{Account: user, Mounts: list}, nil)
	_ = c.Wait() // the reports are authoritative
	return err
}

// startStaged starts the program of rec through a stage. attr is for the program. It opens the
// job's namespace in ns.
func startStaged(rec Record, attr syscall.ProcAttr, group *cgroup.Group, ns *namespace, log *slog.Logger) (int, error) {
	ours, theirs, err := stageSocket()
	if err != nil {
		return 0, err
	}
	defer ours.Close()
	rec.Env = attr.Env
	attr.Dir = "/"
	attr.Env = environ(markVar + "=" + Mark(rec.Nonce))
	attr.Files = append(slices.Clip(attr.Files), theirs.Fd())
	attr.Sys = inNamespace(*attr.Sys)
	pid, err := fork(proc.Executable, append([]string{os.Args[0]}, trialArguments(stageWord)...), &attr, group, log)
	theirs.Close()
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errNoNamespace, err)
	}
	ready := func() (err error) {
		if rec.watchesWrites() {
			if ns.writes, err = writes.Start(pid, rec.Mounts, rec.State, rec.Env); err != nil {
				log.Info("cannot watch the job's writes", "error", err)
			} else if rec.Attempt > 1 {
				ns.writes.Inherit()
			}
		}
		return ns.open(pid)
	}
	if err := direct(ours, rec, ready); err != nil {
		_ = unix.Kill(pid, unix.SIGKILL) // it is exiting anyway
		for {
			if _, werr := unix.Wait4(pid, nil, 0, nil); !errors.Is(werr, unix.EINTR) {
				return 0, err
			}
		}
	}
	return pid, nil
}

// inNamespace returns the attributes of a stage. An ordinary user needs a user namespace in order
// to mount; it maps only that user's own IDs.
func inNamespace(sys syscall.SysProcAttr) *syscall.SysProcAttr {
	sys.Cloneflags = unix.CLONE_NEWNS
	sys.Credential = nil
	if uid, gid := os.Geteuid(), os.Getegid(); uid != 0 {
		sys.Cloneflags |= unix.CLONE_NEWUSER
		sys.UidMappings = []syscall.SysProcIDMap{{ContainerID: uid, HostID: uid, Size: 1}}
		sys.GidMappings = []syscall.SysProcIDMap{{ContainerID: gid, HostID: gid, Size: 1}}
		// An overlay needs the last one for its work directory, which has no permissions.
		sys.AmbientCaps = []uintptr{unix.CAP_SYS_ADMIN, unix.CAP_SYS_CHROOT, unix.CAP_DAC_OVERRIDE}
	}
	return &sys
}

func stageSocket() (ours, theirs *os.File, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("create a socket pair: %w", err)
	}
	return os.NewFile(uintptr(fds[0]), "stage"), os.NewFile(uintptr(fds[1]), "stage"), nil
}

// direct sends a stage its plan, and waits until the stage has started the program or exited. A
// stage with a program pauses for the call of ready, once the mounts exist.
func direct(socket *os.File, rec Record, ready func() error) error {
	plan, err := json.Marshal(stagePlan{Record: rec, Parent: os.Getpid()})
	if err == nil {
		_, err = socket.Write(plan)
	}
	reports := json.NewDecoder(socket)
	for mounted := false; err == nil; mounted = true {
		var r stageReport
		if err = reports.Decode(&r); mounted && errors.Is(err, io.EOF) {
			return nil
		}
		if r.Error != "" {
			return &startError{r.Code, errors.New(r.Error)}
		}
		if err == nil && ready != nil {
			err = ready()
			if err == nil {
				_, err = socket.WriteString("{}")
			}
		}
	}
	return fmt.Errorf("set up the mount namespace: %w", err)
}

// stage is the main function of a stage. It returns only if no program was started.
func stage() int {
	runtime.LockOSThread() // capabilities and the parent-death signal are per thread
	syscall.CloseOnExec(stageFD)
	socket := os.NewFile(stageFD, "stage")
	reports := json.NewEncoder(socket)
	var plan stagePlan
	orders := json.NewDecoder(socket)
	err := orders.Decode(&plan)
	if err == nil && plan.Session {
		fmt.Fprintln(os.Stderr, executeSession(plan))
		return 1
	}
	if err == nil {
		err = mounts.Apply(plan.Record.Mounts, plan.Record.Account)
	}
	if err == nil {
		err = reports.Encode(stageReport{})
	}
	if err == nil && len(plan.Record.Argv) > 0 {
		if err = orders.Decode(&struct{}{}); err == nil {
			err = execute(plan.Record, plan.Parent)
		}
	}
	if err == nil {
		return 0
	}
	_ = reports.Encode(stageReport{Code: codeOf(err), Error: err.Error()}) // the parent may be gone
	return 1
}

// becomeJob switches the stage to the job's privileges, and makes it die with its supervisor.
func becomeJob(rec Record, parent int) error {
	if os.Geteuid() != 0 {
		if err := account.DropCapabilities(); err != nil {
			return err
		}
	}
	if err := rec.Account.Become(); err != nil {
		return err
	}
	// A change of credentials clears the signal.
	if err := unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0); err != nil {
		return fmt.Errorf("set the parent-death signal: %w", err)
	}
	if os.Getppid() != parent {
		return errors.New("the supervisor has exited")
	}
	return nil
}

// execute replaces the stage with the program of rec.
func execute(rec Record, parent int) error {
	if err := becomeJob(rec, parent); err != nil {
		return err
	}
	path, err := locate(rec)
	if err != nil {
		return err
	}
	if err := os.Chdir(rec.Dir); err != nil {
		return fmt.Errorf("working directory: %w", err)
	}
	return fmt.Errorf("run %s: %w", path, syscall.Exec(path, rec.Argv, rec.Env))
}

// namespace is a job's mount namespace and root directory, which its sessions share because a layer
// can be mounted only once. It is opened before the job's program could change either, and stays
// open until the supervisor exits. The zero value is the machine's own.
type namespace struct {
	mounts, root *os.File
	writes       *writes.Watcher // nil if it is not watched
}

func (n *namespace) open(pid int) (err error) {
	if n.mounts, err = os.Open(proc.Of(pid).Path("ns/mnt")); err == nil {
		n.root, err = os.OpenFile(proc.Of(pid).Path("root"), unix.O_PATH, 0)
	}
	return err
}

// joinNamespace moves the calling thread of a stage into the namespace that it was passed. Without
// root it changes only its root directory, because a Go program cannot join a user namespace.
func joinNamespace() error {
	const mountsFD, rootFD = stageFD + 1, stageFD + 2
	syscall.CloseOnExec(mountsFD)
	syscall.CloseOnExec(rootFD)
	err := unix.Unshare(unix.CLONE_FS)
	if err == nil && os.Geteuid() == 0 {
		err = unix.Setns(mountsFD, unix.CLONE_NEWNS)
	}
	if err == nil {
		err = unix.Fchdir(rootFD)
	}
	if err == nil {
		err = unix.Chroot(".")
	}
	return err
}
