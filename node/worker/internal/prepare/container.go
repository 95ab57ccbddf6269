package prepare

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// contain wraps the command to run in a container with its GPUs. The run directory and users' files
// have the same paths as on the host.
func (p *Preparer) contain(s *fsm.Spec, job *executor.Job, env map[string]string) error {
	c := container{image: s.Image, job: job, env: env, runs: []string{filepath.Dir(p.cfg.RunsDir)}, uid: os.Geteuid(), gid: os.Getegid()}
	if as := job.Account; as != nil { // only the user's files, none of the node's
		c.runs = []string{filepath.Dir(env["CVLAB_RUN_DIR"]), p.dirs.ownDir(as.UID), p.dirs.pythonDir(), p.dirs.dataDir()}
		c.uid, c.gid = int(as.UID), int(as.GID)
	}
	for _, kind := range []struct {
		program string
		argv    func(program string) []string
	}{{"apptainer", c.apptainer}, {"singularity", c.apptainer}, {"podman", c.podman}, {"docker", c.docker}} {
		if isFileOfApptainer(s.Image) && kind.program != "apptainer" && kind.program != "singularity" {
			continue
		}
		if program := findProgram(kind.program, env["PATH"], job.Dir); program != "" {
			// The container would outlive a killed client.
			if kind.program == "docker" && job.Terminal != nil {
				return message.Err("job.no_terminal_in_docker", "image", s.Image)
			}
			job.Argv = kind.argv(program)
			return nil
		}
	}
	if isFileOfApptainer(s.Image) {
		return message.Err("job.no_apptainer", "image", s.Image)
	}
	return message.Err("job.no_container_runtime", "image", s.Image)
}

// isFileOfApptainer reports whether an image is a file or a directory that only Apptainer can run.
func isFileOfApptainer(image string) bool {
	return strings.HasSuffix(image, ".sif") || strings.HasPrefix(image, "/") || strings.HasPrefix(image, "./") || strings.Contains(image, "://")
}

type container struct {
	image string
	job   *executor.Job
	env   map[string]string
	runs  []string // the directories of runs and their data
	// The user and group that the program runs as.
	uid, gid int
}

// apptainer returns the Apptainer command line. Apptainer runs as an ordinary child, passes on the
// environment, and mounts the home directory itself.
func (c *container) apptainer(program string) []string {
	argv := []string{program, "exec", "--pwd", c.job.Dir}
	if len(c.job.GPUs) > 0 {
		argv = append(argv, "--nv")
	}
	for _, dir := range c.mounts() {
		argv = append(argv, "--bind", dir)
	}
	image := c.image
	if !isFileOfApptainer(image) {
		image = "docker://" + image
	}
	return append(append(argv, image), c.job.Argv...)
}

// podman returns the Podman command line. Podman also runs as a child. The host's PID namespace is
// used so that a program exits on SIGTERM as it does outside a container; PID 1 would ignore the
// signal.
func (c *container) podman(program string) []string {
	argv := []string{program, "run", "--pid", "host"}
	for _, uuid := range c.job.GPUs {
		argv = append(argv, "--device", "nvidia.com/gpu="+uuid)
	}
	if c.job.Terminal != nil {
		argv = append(argv, "--interactive", "--tty")
	}
	if c.uid != 0 {
		argv = append(argv, "--userns", "keep-id")
	}
	return slices.Concat(argv, c.common(), []string{c.image}, c.job.Argv)
}

// Docker's processes belong to its daemon. To make them exit however the run ends, the client holds
// both ends of a pipe, and a watcher in the container kills the program when the pipe closes, which
// stops the container.
const (
	holdPipe  = `p=$(mktemp -u) && mkfifo "$p" && exec 3<>"$p" && exec 0<"$p" && rm "$p" && exec "$@"`
	watchPipe = `exec 3<&0; (cat <&3 >/dev/null; kill -9 $$) & exec "$@" 3<&- </dev/null`
)

func (c *container) docker(program string) []string {
	// Another daemon's processes cannot be frozen, so the job is killed if contact with the cluster
	// is lost.
	if c.job.ContactLoss == "freeze" {
		c.job.ContactLoss = "kill"
	}
	argv := []string{"sh", "-c", holdPipe, "sh", program, "run", "--interactive", "--init", "--user", strconv.Itoa(c.uid) + ":" + strconv.Itoa(c.gid)}
	if as := c.job.Account; as != nil && !as.MayGain {
		argv = append(argv, "--security-opt", "no-new-privileges")
	}
	if len(c.job.GPUs) > 0 {
		argv = append(argv, "--gpus", `"device=`+strings.Join(c.job.GPUs, ",")+`"`)
	}
	return slices.Concat(argv, c.common(), []string{c.image, "sh", "-c", watchPipe, "sh"}, c.job.Argv)
}

// common returns the arguments that Podman and Docker share. Variables are passed by name only, to
// keep their values out of process listings.
func (c *container) common() []string {
	argv := []string{"--rm", "--name", "cvlab-" + c.job.Token, "--network", "host", "--ipc", "host", "--entrypoint", "", "--workdir", c.job.Dir}
	for _, dir := range c.mounts() {
		argv = append(argv, "--volume", dir+":"+dir)
	}
	if cards := len(c.job.GPUs); cards > 0 { // the container sees only these, numbered from 0
		numbers := make([]string, cards)
		for i := range numbers {
			numbers[i] = strconv.Itoa(i)
		}
		c.env[visibleDevices] = strings.Join(numbers, ",")
	}
	for _, name := range append(sortedNames(c.env), supervisor.MarkVariable) {
		if !ofTheMachine(name) {
			argv = append(argv, "--env", name)
		}
	}
	return argv
}

// ofTheMachine reports whether a variable refers to locations on the host, outside the container.
func ofTheMachine(name string) bool {
	switch name {
	case "PATH", "SHELL", "TMPDIR", "LD_LIBRARY_PATH", "LD_PRELOAD", "LIBRARY_PATH", "CPATH", "PYTHONHOME", "VIRTUAL_ENV", "BASH_ENV", "ENV", "MANPATH", "DBUS_SESSION_BUS_ADDRESS", "HOSTNAME":
		return true
	}
	for _, start := range []string{"CONDA_", "XDG_", "BASH_FUNC_", "SSH_", "CUDA_HOME"} {
		if strings.HasPrefix(name, start) {
			return true
		}
	}
	return strings.ContainsAny(name, " %()")
}

// mounts returns the directories that a run may need: the runs and their data, the home directory,
// and the host's non-system top-level directories.
func (c *container) mounts() []string {
	system := []string{"bin", "boot", "dev", "etc", "lib", "lib32", "lib64", "libx32", "lost+found", "opt", "proc", "root", "run", "sbin", "sys", "tmp", "usr", "var"}
	dirs := slices.Clone(c.runs)
	if home := c.env["HOME"]; isDir(home) && home != "/" {
		dirs = append(dirs, home)
	}
	entries, _ := os.ReadDir("/") // on error, mount only the others
	for _, e := range entries {
		if e.IsDir() && !slices.Contains(system, e.Name()) {
			dirs = append(dirs, "/"+e.Name())
		}
	}
	return slices.DeleteFunc(dirs, func(dir string) bool {
		return strings.Contains(dir, ":") || slices.ContainsFunc(dirs, func(other string) bool { return other != dir && strings.HasPrefix(dir, other+"/") })
	})
}

func sortedNames(env map[string]string) []string {
	names := make([]string, 0, len(env))
	for name := range env {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}
