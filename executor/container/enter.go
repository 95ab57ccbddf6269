package container

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
)

// Planned reports whether this process has the Plan of a container in its environment.
func Planned() bool { return os.Getenv(planVariable) != "" }

// Enter returns the command line and environment that run cvlab with args in the job's container,
// with its standard streams attached and the named variables of this process. Like Launch, it needs
// the job's account and environment, including Plan.Variable.
func Enter(args []string, variables ...string) (argv, env []string, err error) {
	l := &launcher{stderr: io.Discard, env: without(os.Environ(), planVariable)}
	if err := json.Unmarshal([]byte(os.Getenv(planVariable)), &l.Plan); err != nil {
		return nil, nil, fmt.Errorf("read the container's plan: %w", err)
	}
	argv, err = l.enter(args, variables)
	return argv, l.env, err
}

func (l *launcher) enter(args, variables []string) ([]string, error) {
	if l.Command == "" {
		return nil, errors.New("the node could not provide the cvlab command in it; see the node's log")
	}
	command := slices.Concat([]string{l.Command}, args)
	if !l.Runtime.Kind.isApptainer() {
		argv := []string{l.Runtime.Program, "exec", "--interactive"}
		for _, name := range variables {
			argv = append(argv, "--env", name)
		}
		return slices.Concat(argv, []string{l.Name}, command), nil
	}
	// Apptainer cannot join a container, so this starts a second one with the same image and
	// mounts. It inherits all variables. Only the job may create the scratch directory.
	if !fsutil.IsDir(l.setUpApptainer()) {
		return nil, errors.New("it has not started yet")
	}
	mounts, _, err := planMounts("/", &l.Plan, l.probe)
	if err != nil {
		return nil, err
	}
	return l.apptainerCommand(mounts, command), nil
}
