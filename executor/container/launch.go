package container

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
)

// planVariable passes the Plan to Launch.
const planVariable = "CVLAB_CONTAINER_PLAN"

// Variable returns the NAME=value entry that Launch needs in its environment.
func (p *Plan) Variable() string {
	data, _ := json.Marshal(p) // a Plan holds only strings and booleans
	return planVariable + "=" + string(data)
}

// launcher holds the state of Launch.
type launcher struct {
	Plan
	env    []string // of the runtime
	stderr io.Writer
	image  imageFacts
}

// imageError is a failure that another machine would not avoid, such as a misspelled image name.
type imageError struct{ error }

// Launch replaces this process with the runtime, which runs command in the planned container. It
// returns an exit code only if it fails.
func Launch(command []string, stderr io.Writer) int {
	l := &launcher{stderr: stderr}
	if err := json.Unmarshal([]byte(os.Getenv(planVariable)), &l.Plan); err != nil || len(command) == 0 {
		fmt.Fprintln(stderr, "cvlab: containers are launched by a supervisor, not by hand")
		return 2
	}
	l.env = without(os.Environ(), planVariable)
	argv, err := l.prepare(command)
	if err == nil {
		err = fmt.Errorf("run %s: %w", argv[0], syscall.Exec(argv[0], argv, l.env))
	}
	if _, ok := errors.AsType[imageError](err); ok {
		fmt.Fprintf(stderr, "cvlab: cannot use image %s; check its name and your access to it: %v\n", l.Image, err)
	} else {
		fmt.Fprintf(stderr, "%s%v\n", machinePrefix, err)
	}
	return codeFailed
}

// prepare fetches and inspects the image, and returns the runtime's command line.
func (l *launcher) prepare(command []string) ([]string, error) {
	if err := l.fetch(); err != nil {
		return nil, err
	}
	mounts, notes, err := planMounts("/", &l.Plan, l.probe)
	if err != nil {
		return nil, err
	}
	for _, note := range notes {
		fmt.Fprintf(l.stderr, "cvlab: %s\n", note)
	}
	// Wrappers, such as the one that prints notes, may precede the shell.
	if i := slices.Index(command, "bash"); l.Shell && i >= 0 && !l.image.bash {
		command = slices.Concat(command[:i], []string{"sh"}, command[i+1:])
	}
	if l.Runtime.Kind.isApptainer() {
		return l.apptainerCommand(mounts, command), nil
	}
	return l.engineCommand(mounts, command), nil
}

// without returns env without the named variables.
func without(env []string, names ...string) []string {
	return slices.DeleteFunc(slices.Clone(env), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return slices.Contains(names, name)
	})
}

// setenv sets a variable of the runtime.
func (l *launcher) setenv(name, value string) { l.env = append(without(l.env, name), name+"="+value) }
