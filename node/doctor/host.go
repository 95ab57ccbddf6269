package doctor

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/gpu"
)

// Host checks the GPUs and the system settings of a machine that runs experiments.
type Host struct {
	GPUs func() gpu.Reading
	// Held reports whether an experiment holds the GPU.
	Held func(uuid string) bool
	// TestGPU runs a command as a test job that is assigned the GPU, under an ordinary account.
	TestGPU func(ctx context.Context, uuid string, argv []string) (account string, output []byte, err error)
	// NoAccess is why this node cannot run jobs under other accounts, or the zero message.
	NoAccess message.Message
}

// hostSettings are the settings that experiments get from the machine and from the node's process.
type hostSettings struct {
	removesIPC bool
	// shared is the account of all experiments, or "" if each runs as its user.
	shared string
	// exempt is set if logind never cleans up after that account.
	exempt  bool
	memlock uint64
	rdma    bool // the machine has an InfiniBand or RoCE device
	root    bool
	// noNamespaces is set if AppArmor denies mounts in user namespaces, as on Ubuntu 24.04.
	noNamespaces bool
}

// lastSystemUID is the usual end of the system accounts, whose shared memory logind leaves alone.
const lastSystemUID = 999

func readHostSettings(ctx context.Context, shared string) hostSettings {
	s := hostSettings{removesIPC: RemovesIPC(ctx), shared: shared, memlock: unix.RLIM_INFINITY, root: os.Geteuid() == 0}
	s.exempt = shared != "" && (os.Geteuid() <= lastSystemUID || Lingers(shared))
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_MEMLOCK, &limit) == nil {
		s.memlock = limit.Cur
	}
	devices, _ := os.ReadDir("/sys/class/infiniband") // missing without RDMA
	s.rdma = len(devices) > 0
	restricted, _ := os.ReadFile(proc.Root.Path("sys/kernel/apparmor_restrict_unprivileged_userns")) // missing elsewhere
	s.noNamespaces = strings.TrimSpace(string(restricted)) == "1"
	return s
}

// judge returns a warning for each setting that can break experiments.
func (s hostSettings) judge() (found []Finding) {
	if s.removesIPC && !s.exempt {
		fix := message.New("doctor.remove_ipc_fix")
		if s.shared != "" {
			fix = message.New("doctor.remove_ipc_linger", "account", s.shared)
		}
		found = append(found, warning(checkSharedMemory, message.New("doctor.remove_ipc"), fix))
	}
	if s.rdma && s.memlock != unix.RLIM_INFINITY {
		fix := message.New("doctor.memlock_fix")
		if !s.root {
			fix = message.New("doctor.memlock_user_fix")
		}
		found = append(found, warning(checkLockedMemory, message.New("doctor.memlock", "limit", bytesize.Short(s.memlock)), fix))
	}
	if s.noNamespaces && !s.root {
		found = append(found, warning(checkMounts, message.New("doctor.userns"), message.New("doctor.userns_fix")))
	}
	return found
}

// RemovesIPC reports whether systemd-logind deletes a user's shared memory and semaphores when the
// user's last session ends. It asks the running daemon, and returns false if there is none.
func RemovesIPC(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	// Without an ID, show-session prints the properties of the daemon.
	out, _ := exec.CommandContext(ctx, "loginctl", "show-session", "--property=RemoveIPC").Output()
	return strings.TrimSpace(string(out)) == "RemoveIPC=yes"
}

// Lingers reports whether systemd-logind treats an account as always logged in.
func Lingers(account string) bool {
	return fsutil.Exists(filepath.Join("/var/lib/systemd/linger", account))
}
