//go:build full

package container

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/account"
)

// standIn is a runtime whose images have sh but no bash. It has the image "myimg", and can pull
// from Docker Hub only. It records its calls in $0.calls.
const standIn = `#!/bin/sh
echo "$1 $2" >>"$0.calls"
for last; do :; done
case "$1 $last" in
"image myimg" | "image docker.io/lab/box" | "image distroless") echo '["PYTHONPATH=/app"]' ;;
"pull docker.io/lab/box") ;;
"pull docker.io/"*) echo 'Error: reading manifest latest: requested access to the resource is denied' >&2; exit 125 ;;
pull* | image*) echo "Error: short-name \"$last\" did not resolve to an alias" >&2; exit 125 ;;
*) case "$*" in
	*distroless*) echo 'Error: crun: executable file /bin/sh not found in $PATH' >&2; exit 127 ;;
	*) printf '%s\0' cvlab-probe /image/bin /app '' ;;
	esac ;;
esac
`

func writeRuntime(t *testing.T, dir string, kind Kind, script string) Runtime {
	t.Helper()
	r := Runtime{Kind: kind, Program: filepath.Join(dir, string(kind))}
	if err := os.WriteFile(r.Program, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	return r
}

func newLauncher(t *testing.T, kind Kind, image string, gpus ...string) *launcher {
	return &launcher{stderr: io.Discard, env: []string{"TMPDIR=" + t.TempDir(), "KEY=secret"}, Plan: Plan{
		Runtime: writeRuntime(t, t.TempDir(), kind, standIn), Image: image, Name: "cvlab-1", Dir: "/runs/7", Shell: true, GPUs: gpus,
		Override: []string{"KEY"}, Set: map[string]string{"LD_LIBRARY_PATH": "/x"},
		Search: map[string]SearchPath{"PYTHONPATH": {Before: []string{"/hooks"}}, "PATH": {Before: []string{"/tools"}}},
	}}
}

func TestCommandLines(t *testing.T) {
	engine := []string{"--env KEY ", "--env LD_LIBRARY_PATH=/x ", "--env PYTHONPATH=/hooks:/app ", "--env PATH=/tools:/image/bin ", "--workdir /runs/7 "}
	apptainer := []string{"APPTAINERENV_KEY=secret", "APPTAINERENV_LD_LIBRARY_PATH=/x", "APPTAINERENV_PYTHONPATH=/hooks:/app", "docker://myimg"}
	podman, docker := slices.Clone(engine), slices.Clone(engine)
	if os.Geteuid() != 0 {
		podman = append(podman, "--group-add keep-groups")
	}
	groups, _ := os.Getgroups()
	for _, gid := range groups {
		docker = append(docker, "--group-add "+strconv.Itoa(gid))
	}
	for _, c := range []struct {
		kind         Kind
		gpu, yes, no string
		want         []string
	}{
		{Podman, "GPU-a", "--device nvidia.com/gpu=GPU-a", "kfd", podman},
		{Podman, "AMD-a", "--device /dev/kfd --device /dev/dri", "nvidia.com", podman},
		{Docker, "GPU-a", `--gpus "device=GPU-a"`, "kfd", docker},
		{Docker, "AMD-a", "--device /dev/kfd --device /dev/dri", "--gpus", docker},
		{Apptainer, "GPU-a", " --nv ", " --rocm ", apptainer},
		{Apptainer, "AMD-a", " --rocm ", " --nv ", apptainer},
	} {
		l := newLauncher(t, c.kind, "myimg", c.gpu)
		argv, err := l.prepare([]string{"bash", "-c", "train"})
		line := strings.Join(argv, " ")
		if err != nil || !strings.HasSuffix(line, " sh -c train") || strings.Contains(line, c.no) || strings.Contains(line, "secret") {
			t.Errorf("%s on %s: %s, %v", c.kind, c.gpu, line, err)
		}
		for _, want := range append(c.want, c.yes) {
			if !strings.Contains(line+" "+strings.Join(l.env, " "), want) {
				t.Errorf("%s on %s: no %q in %s %q", c.kind, c.gpu, want, line, l.env)
			}
		}
	}
}

func TestImageNames(t *testing.T) {
	for image, want := range map[string]string{"myimg": "myimg", "lab/box": "docker.io/lab/box", "distroless": "distroless", "lab/bxo": ""} {
		l := newLauncher(t, Podman, image)
		argv, err := l.prepare([]string{"train"})
		if want == "" {
			if _, ok := errors.AsType[imageError](err); !ok {
				t.Errorf("%s: got %v, want an error about the image", image, err)
			}
			continue
		}
		if err != nil || argv[len(argv)-2] != want || !slices.Contains(argv, "PYTHONPATH=/hooks:/app") {
			t.Errorf("%s: %q, %v", image, argv, err)
		}
		if calls, _ := os.ReadFile(l.Runtime.Program + ".calls"); strings.Contains(string(calls), "pull") != (image != want) {
			t.Errorf("%s: calls:\n%s", image, calls)
		}
	}
}

func TestFindSkipsUnusableRuntimes(t *testing.T) {
	dir := t.TempDir()
	find := func(image string, terminal bool) (Runtime, error) {
		return Find(t.Context(), Caller{}, image, terminal, func(name string) string {
			if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
				return ""
			}
			return filepath.Join(dir, name)
		})
	}
	fails := func(image string, terminal bool, want string) {
		t.Helper()
		if _, err := find(image, terminal); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	fails("box", false, "no container runtime")
	docker := writeRuntime(t, dir, Docker, "#!/bin/sh\n")
	fails("box", true, "interactively")
	fails("/images/box.sif", false, "Apptainer is required")
	writeRuntime(t, dir, Apptainer, "#!/bin/sh\necho 'FATAL: user: unknown userid 7' >&2; exit 255\n")
	fails("/images/box.sif", false, "Unix account")
	if got, err := find("box", false); got != docker {
		t.Errorf("got %v, %v; want Docker", got, err)
	}
}

func TestFaults(t *testing.T) {
	const newuidmap = machinePrefix + `Error: cannot set up namespace using "/usr/bin/newuidmap": exit status 1`
	for _, c := range []struct {
		kind       Kind
		code       int
		tail, want string
	}{
		{Podman, 125, newuidmap, "container.needs_setuid"},
		{Podman, 125, machinePrefix + "Error: potentially insufficient UIDs or GIDs available", "container.no_namespaces"},
		{Podman, 125, machinePrefix + "Error: setting up CDI devices: unresolvable CDI devices nvidia.com/gpu=GPU-a", "container.no_cdi"},
		{Podman, 125, machinePrefix + "Error: dial tcp 127.0.0.1:5000: connect: connection refused", "container.no_registry"},
		{Podman, 125, "Error: statfs /data: stale file handle", "container.failed"},
		{Docker, 125, machinePrefix + "permission denied while trying to connect to the Docker daemon socket", "container.docker_group"},
		{Docker, 125, "docker: Cannot connect to the Docker daemon.\nSee 'docker run --help'.\n", "container.docker_down"},
		{Docker, 125, machinePrefix + `could not select device driver "" with capabilities: [[gpu]].`, "container.no_nvidia_runtime"},
		{Apptainer, 255, "\x1b[31mFATAL:  \x1b[0m container creation failed: failed to open /dev/fuse", "container.no_fuse"},
		{Podman, 125, "cvlab: cannot use image lab/bxo", ""},
		{Podman, 127, "Error: crun: executable file `pyton` not found: OCI runtime attempted to invoke a command that was not found", ""},
		{Podman, 125, "Error: the loss is NaN", ""},
		{Podman, 1, newuidmap, ""},
		{Apptainer, 255, "FATAL:   stat /bin/pyton: no such file or directory", ""},
	} {
		p := Plan{Runtime: Runtime{Kind: c.kind}}
		if got := p.Fault(c.code, c.tail, &account.Account{UID: 7}); got.Code() != c.want {
			t.Errorf("%s: got %q (%s), want %q", c.tail, got.Code(), got, c.want)
		}
	}
}

func TestShellIsReplacedBehindAWrapper(t *testing.T) {
	argv, err := newLauncher(t, Podman, "myimg", "").prepare([]string{"sh", "wrapper", "bash", "-c", "train"})
	if line := strings.Join(argv, " "); err != nil || !strings.HasSuffix(line, " sh wrapper sh -c train") {
		t.Errorf("%s, %v", line, err)
	}
}
