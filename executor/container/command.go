package container

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
)

// defaultPath is the PATH of an image that sets none.
const defaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// Docker's processes belong to its daemon. To make them exit even if the supervisor crashes, the
// client holds both ends of a pipe, and a watcher in the container kills the program when the pipe
// closes. The watcher ignores the signals meant for the program, and is not the program's child.
const (
	holdPipe  = `p=$(mktemp -u) && mkfifo "$p" && exec 3<>"$p" && exec 0<"$p" && rm "$p" && exec "$@"`
	watchPipe = `exec 3<&0; (trap '' HUP INT TERM USR1 USR2; (read -r _ <&3; kill -9 $$) &); exec "$@" 3<&- </dev/null`
)

// variables returns the values that the container receives directly.
func (l *launcher) variables() map[string]string {
	values := map[string]string{}
	maps.Copy(values, l.Set)
	for name, search := range l.Search {
		own := lookup(l.image.env, name)
		if name == "PATH" {
			own = cmp.Or(own, defaultPath)
		}
		values[name] = strings.Join(slices.Concat(search.Before, filepath.SplitList(own), search.After), ":")
	}
	return values
}

// apptainerCommand returns Apptainer's command line, and sets the variables that it reads.
func (l *launcher) apptainerCommand(mounts []Mount, command []string) []string {
	kind := l.Runtime.Kind
	values := l.variables()
	for _, name := range l.Override {
		values[name] = lookup(l.env, name)
	}
	// Without --quiet, a notice would follow the program's last line, which explains a failure.
	argv := []string{l.Runtime.Program, "--quiet", "exec", "--pwd", l.Dir}
	if home, ok := values["HOME"]; ok { // Apptainer refuses to set it like other variables
		if fsutil.IsDir(home) {
			argv = append(argv, "--home", home)
		}
		delete(values, "HOME")
	}
	for name, value := range values {
		l.setenv(kind.variable("ENV_")+name, value)
	}
	l.setenv(kind.variable("_NO_EVAL"), "1") // or a shell would expand the values
	switch {
	case UsesAMD(l.GPUs):
		argv = append(argv, "--rocm")
	case len(l.GPUs) > 0:
		argv = append(argv, "--nv")
	}
	for _, m := range mounts {
		if !strings.Contains(m.Source+m.Target, ",") {
			argv = append(argv, "--bind", m.String())
		}
	}
	return slices.Concat(argv, []string{l.Image}, command)
}

// engineCommand returns the command line of Podman or Docker.
func (l *launcher) engineCommand(mounts []Mount, command []string) []string {
	argv := slices.Concat([]string{l.Runtime.Program}, l.engineOptions(), l.limitOptions(), []string{"--workdir", l.Dir})
	for _, m := range mounts {
		argv = append(argv, "--volume", m.volume())
	}
	for _, name := range slices.Concat(l.Inherit, l.Override) {
		argv = append(argv, "--env", name)
	}
	values := l.variables()
	for _, name := range slices.Sorted(maps.Keys(values)) {
		argv = append(argv, "--env", name+"="+values[name])
	}
	switch {
	case l.Runtime.Kind == Docker && l.image.sh:
		return slices.Concat([]string{"/bin/sh", "-c", holdPipe, "sh"}, argv, []string{"--interactive", l.Image, "/bin/sh", "-c", watchPipe, "sh"}, command)
	case l.Terminal:
		argv = append(argv, "--interactive", "--tty")
	}
	return slices.Concat(argv, []string{l.Image}, command)
}

// engineOptions returns the arguments of Podman or Docker that the probe and the job share.
func (l *launcher) engineOptions() []string {
	// The supervisor grants the grace period, so removing a container never has to wait.
	args := []string{"run", "--rm", "--name", l.Name, "--stop-timeout", "0", "--network", "host", "--entrypoint", ""}
	if l.Runtime.Kind == Podman {
		args = append(args, podmanOptions()...)
	} else {
		args = append(args, dockerOptions()...)
	}
	switch {
	case UsesAMD(l.GPUs):
		// With all render nodes, the GPUs have the same indexes as on the host.
		args = append(args, "--device", "/dev/kfd", "--device", "/dev/dri")
	case l.Runtime.Kind == Podman:
		for _, uuid := range l.GPUs {
			args = append(args, "--device", "nvidia.com/gpu="+uuid)
		}
	case len(l.GPUs) > 0:
		args = append(args, "--gpus", `"device=`+strings.Join(l.GPUs, ",")+`"`)
	}
	return args
}

// limitOptions returns the arguments for the job's CPU weight and memory limit. Docker ignores
// those that the machine cannot enforce. Podman would fail, so it gets none.
func (p *Plan) limitOptions() (args []string) {
	if p.Runtime.Kind != Docker {
		return nil
	}
	if p.CPUShares > 0 {
		args = append(args, "--cpu-shares", strconv.FormatUint(p.CPUShares, 10))
	}
	if p.Memory > 0 {
		limit := strconv.FormatInt(max(p.Memory, 6<<20), 10) // Docker rejects less
		args = append(args, "--memory", limit, "--memory-swap", limit)
	}
	return args
}

// podmanOptions uses the host's PID namespace, because a program with PID 1 would ignore SIGTERM.
func podmanOptions() []string {
	args := []string{"--pid", "host"}
	if fsutil.IsDir("/dev/mqueue") {
		args = append(args, "--ipc", "host")
	} else { // which Podman requires for that; data loaders need only the shared memory
		args = append(args, "--volume", "/dev/shm:/dev/shm")
	}
	if os.Geteuid() != 0 {
		args = append(args, "--userns", "keep-id", "--group-add", "keep-groups")
	}
	return args
}

// dockerOptions makes the container use this process's credentials, rather than the daemon's.
func dockerOptions() []string {
	args := []string{"--init", "--ipc", "host", "--user", strconv.Itoa(os.Geteuid()) + ":" + strconv.Itoa(os.Getegid())}
	groups, _ := os.Getgroups() // cannot fail on Linux
	for _, gid := range slices.Compact(groups) {
		args = append(args, "--group-add", strconv.Itoa(gid))
	}
	// RDMA needs locked memory. The other runtimes inherit this limit.
	var memlock unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_MEMLOCK, &memlock) == nil {
		args = append(args, memlockOptions(memlock.Cur)...)
	}
	if confined, _ := unix.PrctlRetInt(unix.PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0); confined == 1 {
		args = append(args, "--security-opt", "no-new-privileges")
	}
	return args
}

// memlockOptions lifts Docker's limit on locked memory if the job has none. Otherwise the daemon's
// default applies, which may be higher than the job's.
func memlockOptions(limit uint64) []string {
	if limit != unix.RLIM_INFINITY {
		return nil
	}
	return []string{"--ulimit", "memlock=-1"}
}
