package container

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
)

// imageFacts is what Launch has learned about the image.
type imageFacts struct {
	env      []string // NAME=value
	sh, bash bool
}

// fetch makes the image available and reads its variables. Apptainer does both during the probe.
func (l *launcher) fetch() error {
	if l.Runtime.Kind.isApptainer() {
		if err := os.Mkdir(l.setUpApptainer(), 0o700); err != nil {
			return fmt.Errorf("create a temporary directory: %w", err)
		}
		return nil
	}
	if l.inspect() == nil {
		return nil
	}
	output, err := l.call(l.stderr, l.env, "pull", l.Image)
	// Podman resolves a short name only if the machine has an alias or a search list for it.
	if err != nil && containsAny(output, "short-name") && registryOf(l.Image) == "" {
		l.Image = dockerHub + "/" + l.Image
		output, err = l.call(l.stderr, l.env, "pull", l.Image)
	}
	if err != nil {
		return l.failure(output, err)
	}
	return l.inspect()
}

// setUpApptainer passes the image URL and a scratch directory to Apptainer, and returns the latter.
func (l *launcher) setUpApptainer() (scratch string) {
	if !NeedsApptainer(l.Image) {
		l.Image = "docker://" + l.Image
	}
	scratch = l.scratch(l.env)
	l.setenv(l.Runtime.Kind.variable("_TMPDIR"), scratch)
	return scratch
}

// inspect reads the variables of a local image.
func (l *launcher) inspect() error {
	var config bytes.Buffer
	if output, err := l.call(&config, l.env, "image", "inspect", "--format", "{{json .Config.Env}}", l.Image); err != nil {
		return l.failure(output, err)
	}
	if err := json.Unmarshal(config.Bytes(), &l.image.env); err != nil {
		return fmt.Errorf("read the image's variables: %w", err)
	}
	return nil
}

// probeScript prints the image's search paths, its bash, and the entries of the given directories.
// A file is listed as its own entry. Images may lack every program but the shell.
const probeScript = `printf '%s\0' cvlab-probe "$PATH" "$PYTHONPATH" "$(command -v bash)"
for d; do
	if [ -f "$d" ]; then printf '%s\0' "$d/."; fi
	for e in "$d"/* "$d"/.[!.]*; do
		if [ -e "$e" ] || [ -L "$e" ]; then printf '%s\0' "$e"; fi
	done
done`

// probe starts the image without mounts, and returns the entries that it has in each directory. It
// uses the job's options and GPUs, so it also reveals what the machine lacks.
func (l *launcher) probe(dirs []string) (map[string][]string, error) {
	args := slices.Concat(l.engineOptions(), []string{"--workdir", "/"})
	env := l.env
	if l.Runtime.Kind.isApptainer() {
		args = []string{"exec", "--contain", "--no-home", "--cleanenv", "--pwd", "/"}
		for _, suffix := range []string{"_BIND", "_BINDPATH", "_MOUNT"} {
			env = without(env, Apptainer.variable(suffix), Singularity.variable(suffix))
		}
	}
	var listing bytes.Buffer
	output, err := l.call(&listing, env, slices.Concat(args, []string{l.Image, "/bin/sh", "-c", probeScript, "sh"}, dirs)...)
	_, text, _ := strings.Cut(listing.String(), "cvlab-probe\x00")
	fields := strings.Split(text, "\x00")
	switch {
	case len(fields) > 3:
	case strings.Contains(output, "/bin/sh") && containsAny(output, "no such file", "not found"):
		return nil, nil // an image without a shell
	case err == nil:
		return nil, imageError{errors.New("its /bin/sh is not a POSIX shell")}
	default:
		return nil, l.failure(output, err)
	}
	l.image = imageFacts{env: []string{"PATH=" + fields[0], "PYTHONPATH=" + fields[1]}, sh: true, bash: fields[2] != ""}
	entries := map[string][]string{}
	for _, entry := range fields[3 : len(fields)-1] {
		dir, name := path.Split(entry)
		dir = path.Clean(dir)
		entries[dir] = append(entries[dir], name)
	}
	return entries, nil
}

// failure returns the error for a failed call of the runtime.
func (l *launcher) failure(output string, err error) error {
	err = errors.New(cmp.Or(lastLine(output), err.Error()))
	if aboutImage(l.Image, output) {
		return imageError{err}
	}
	return err
}

// call runs the runtime and returns its error output. Lines that report the progress of a download
// also go to the job's output.
func (l *launcher) call(stdout io.Writer, env []string, args ...string) (string, error) {
	cmd := exec.Command(l.Runtime.Program, args...)
	output := &progress{to: l.stderr}
	cmd.Env = env
	cmd.Stdout = stdout
	cmd.Stderr = output
	err := cmd.Run()
	return output.all.String(), err
}

// progress collects a runtime's error output, and forwards the lines that report progress.
type progress struct {
	to   io.Writer
	all  bytes.Buffer
	done int // bytes of all that were examined
}

// Write implements io.Writer.
func (p *progress) Write(data []byte) (int, error) {
	p.all.Write(data)
	for {
		line, _, complete := bytes.Cut(p.all.Bytes()[p.done:], []byte("\n"))
		if !complete {
			return len(data), nil
		}
		p.done += len(line) + 1
		if containsAny(string(line), "trying to pull", "copying ", "converting ", "creating sif", "downloading ") {
			fmt.Fprintf(p.to, "%s\n", line)
		}
	}
}
