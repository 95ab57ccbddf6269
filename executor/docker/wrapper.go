package docker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"github.com/deveronica/cvlab/fsm/message"
)

// codeFailed is Docker's exit code for its own errors.
const codeFailed = 125

// maxTyped keeps WrappedVariable below the kernel's limit for one variable.
const maxTyped = 64 << 10

// wrapper is one call of the job's docker command.
type wrapper struct {
	getenv func(name string) string
	stderr io.Writer
	// ask sends a request, with an optional file, to the supervisor.
	ask func(Request, *os.File) (Response, error)
	// markVariable holds the mark of the job's processes.
	markVariable string
	hasTerminal  bool
	client       Client
	security     *string // the daemon's security options, once they are known
}

// Main is the job's docker command. args are the wrapper's directory and Docker's arguments. Unless
// a container outlives the call, Main replaces this process with the real client.
func Main(args []string, markVariable string, stderr io.Writer) int {
	w := &wrapper{getenv: os.Getenv, stderr: stderr, markVariable: markVariable, hasTerminal: term.IsTerminal(0)}
	w.ask = w.askSupervisor
	program := findReal(args[0], os.Getenv("PATH"))
	if program == "" {
		fmt.Fprintln(stderr, "docker: command not found")
		return 127
	}
	typed := strings.Join(append([]string{"docker"}, args[1:]...), "\n")
	args, detaches, err := w.rewrite(program, args[1:])
	if err == nil {
		argv := append([]string{program}, args...)
		env := append(os.Environ(), WrappedVariable+"="+typed[:min(len(typed), maxTyped)])
		if detaches {
			return w.runDetached(argv, env)
		}
		err = syscall.Exec(program, argv, env)
	}
	fmt.Fprintf(stderr, "cvlab: cannot run docker: %v; submit with --image instead\n", err)
	return codeFailed
}

// findReal returns the docker command that follows the wrapper's directory in a search path, or "".
func findReal(own, search string) string {
	dirs := filepath.SplitList(search)
	for _, dir := range dirs[slices.Index(dirs, own)+1:] {
		if program, err := exec.LookPath(filepath.Join(dir, "docker")); err == nil && dir != own {
			return program
		}
	}
	return ""
}

func (w *wrapper) say(m message.Message) { fmt.Fprintf(w.stderr, "cvlab: %s\n", m) }

func (w *wrapper) mark() string { return w.getenv(w.markVariable) }

// rewrite returns the arguments for the real client, and whether that leaves a container running.
func (w *wrapper) rewrite(program string, args []string) (_ []string, detaches bool, err error) {
	global, rest := parseOptions(args, globalSwitches)
	if len(rest) > 1 && rest[0] == "container" {
		rest = rest[1:]
	}
	if len(rest) == 0 {
		return args, false, nil
	}
	w.client = Client{Command: append([]string{program}, words(global)...), Env: slices.DeleteFunc(os.Environ(), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return !strings.HasPrefix(name, "DOCKER_") && !slices.Contains([]string{"HOME", "PATH", "XDG_RUNTIME_DIR"}, name)
	})}
	isFollowed := true
	switch command := rest[0]; command {
	case "run", "create":
		if isFollowed = w.mark() != "" && w.isLocal(global); !isFollowed {
			break
		}
		options, image := parseOptions(rest[1:], runSwitches)
		detaches = command == "run" && enabled(options, "-d", "--detach")
		wantsTerminal := command == "run" && !detaches && enabled(options, "-t", "--tty")
		if wantsTerminal && !w.hasTerminal { // Docker refuses -it without one
			options = slices.DeleteFunc(options, func(o option) bool { return o.is("-i", "--interactive") })
		}
		if options, err = w.adopt(options); err != nil {
			return nil, false, err
		}
		return slices.Concat(words(global), rest[:1], words(options), image), detaches, nil
	case "exec", "start", "restart":
		options, names := parseOptions(rest[1:], startSwitches)
		if len(names) > 0 {
			mark, err := w.labelOf(names[0], markLabel)
			isFollowed = err != nil || mark == w.mark() // Docker reports an unknown container
			detaches = isFollowed && command != "exec" && !enabled(options, "-a", "--attach", "-i", "--interactive")
		}
	case "compose":
		isFollowed = !slices.ContainsFunc(rest, func(word string) bool { return word == "up" || word == "run" || word == "exec" })
	}
	if !isFollowed {
		w.say(message.New("container.not_followed", "command", "docker "+rest[0]))
	}
	return args, detaches, nil
}

// isLocal reports whether the daemon is on this machine.
func (w *wrapper) isLocal(global []option) bool {
	host := w.getenv("DOCKER_HOST")
	for _, o := range global {
		if o.is("-H", "--host") {
			host = o.value
		}
	}
	if host == "" { // a client without contexts fails, and uses the local socket
		host, _ = w.client.call(context.Background(), nil, "context", "inspect", "--format", "{{.Endpoints.docker.Host}}")
	}
	address, err := url.Parse(host)
	return err != nil || slices.Contains([]string{"", "localhost", "127.0.0.1", "::1"}, address.Hostname())
}

// isRootless reports whether the daemon runs under the user's account.
func (w *wrapper) isRootless() bool {
	if w.security == nil {
		options, _ := w.client.call(context.Background(), nil, "info", "--format", "{{.SecurityOptions}}") // Docker reports it later
		w.security = &options
	}
	return strings.Contains(*w.security, "rootless")
}

// adopt returns the options with which a new container belongs to the job.
func (w *wrapper) adopt(options []option) ([]option, error) {
	if _, err := w.ask(Request{Client: &w.client}, nil); err != nil {
		return nil, err
	}
	for _, o := range options {
		if o.is("--name") {
			w.freeName(o.value)
		}
	}
	options, err := w.translateVolumes(w.limitGPUs(options))
	return append([]option{
		newOption("--label", markLabel+"="+w.mark()),
		newOption("--label", runLabel+"="+w.getenv("CVLAB_RUN_DIR")),
		newOption("--env", w.markVariable+"="+w.mark()),
	}, options...), err
}

// labelOf returns the value of a container's label.
func (w *wrapper) labelOf(name, label string) (string, error) {
	return w.client.call(context.Background(), nil, "container", "inspect", "--format", `{{index .Config.Labels "`+label+`"}}`, name)
}

// freeName renames the container that an earlier attempt of the experiment has left under a name.
func (w *wrapper) freeName(name string) {
	if run, err := w.labelOf(name, runLabel); err != nil || run != w.getenv("CVLAB_RUN_DIR") {
		return
	}
	if mark, err := w.labelOf(name, markLabel); err == nil && mark != w.mark() {
		_, _ = w.client.call(context.Background(), nil, "rename", name, name+"-"+mark) // otherwise Docker reports the conflict
	}
}

// await ends with the container that is its last argument. One that was stopped ends it by a
// signal, which the supervisor does not take for a failure.
const await = `code=$("$@"); case $code in 137 | 143) kill $$ ;; esac; exit "${code:-0}"`

// runDetached runs a client that prints the names of the containers that it leaves running. A
// process stays behind for each, so that the job continues as it does for other work in the
// background.
func (w *wrapper) runDetached(argv, env []string) int {
	var names strings.Builder
	client := exec.Command(argv[0], argv[1:]...)
	client.Env = env
	client.Stdin = os.Stdin
	client.Stdout = io.MultiWriter(os.Stdout, &names)
	client.Stderr = w.stderr
	err := client.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	for name := range strings.FieldsSeq(names.String()) {
		waiter := exec.Command("/bin/sh", slices.Concat([]string{"-c", await, "sh"}, w.client.Command, []string{"wait", name})...)
		waiter.Env = append(os.Environ(), helperEntry)
		startErr := waiter.Start()
		err = cmp.Or(err, startErr)
	}
	if err != nil {
		fmt.Fprintf(w.stderr, "cvlab: cannot run docker: %v\n", err)
		return codeFailed
	}
	return 0
}

func (w *wrapper) askSupervisor(q Request, f *os.File) (r Response, err error) {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: Socket(w.mark())})
	if err != nil {
		return r, fmt.Errorf("reach the run's supervisor: %w", err)
	}
	defer conn.Close()
	var rights []byte
	if f != nil {
		rights = unix.UnixRights(int(f.Fd()))
	}
	line, _ := json.Marshal(q) // it holds only strings
	if _, _, err = conn.WriteMsgUnix(line, rights, nil); err == nil {
		err = json.NewDecoder(conn).Decode(&r)
	}
	if err == nil && r.Error != "" {
		err = errors.New(r.Error)
	}
	return r, err
}
