//go:build integration

package main

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

// dataGroup is a supplementary group of ana's.
const dataGroup = 30100

// containerLab is a machine with one real container runtime, a registry, and the user ana.
type containerLab struct {
	*sharedMachine
	t        *testing.T
	ana      *person
	registry string // host and port
	image    string
	last     uint64 // ID of the latest experiment
}

// newContainerLab prepares an isolated test. It hides the machine's other runtimes.
func newContainerLab(t *testing.T, program string) *containerLab {
	for _, dir := range []string{"/run", "/srv", "/mnt", "/var/tmp"} {
		needs.Disk(t, dir, "mode=755")
	}
	s := newSharedMachine(t, "ana", "bo")
	c := &containerLab{sharedMachine: s, t: t, ana: s.people["ana"], registry: serveImage(t)}
	c.image = c.registry + "/lab/box"
	c.shell(`echo "data:x:$1:ana" >>/etc/group
echo ana:300000:65536 >subid; mount --bind subid /etc/subuid; mount --bind subid /etc/subgid
chmod 1777 /var/tmp; install -d -m 700 -o ana /run/user/30001
mkdir /srv/host /var/tmp/sets; echo secret >/srv/host/data; chgrp "$1" /srv/host/data; chmod 640 /srv/host/data
echo linked >/var/tmp/sets/data; ln -s /var/tmp/sets /mnt/sets
if [ -d /sys/fs/cgroup/unified ]; then umount /sys/fs/cgroup/unified; fi # crun rejects hybrid cgroups
mkdir bin; for name in apptainer singularity podman docker; do
	if [ "${2##*/}" = $name ]; then ln -s "$2" bin/$name; else ln -s /bin/false bin/$name; fi
done
mkdir -p "$3/.config/containers"
echo "export PATH=$PWD/bin:/usr/bin:/bin APPTAINER_UNSQUASH=1 APPTAINER_NOHTTPS=1" >"$3/.profile"
printf '[[registry]]\nprefix="%s"\nlocation="%s"\ninsecure=true\n' docker.io "$4" "$4" "$4" >"$3/.config/containers/registries.conf"
chown -R ana: "$3"`, strconv.Itoa(dataGroup), program, c.ana.home, c.registry)
	return c
}

// shell runs a script as root in the lab's directory.
func (c *containerLab) shell(script string, args ...string) string {
	c.t.Helper()
	cmd := exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...)
	cmd.Dir = c.lab.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

// asAna runs a command in ana's login.
func (c *containerLab) asAna(command string) string {
	c.t.Helper()
	return c.shell(`cd /; setpriv --reuid ana --regid ana --init-groups env -i HOME="$1" sh -lc "$2"`, c.ana.home, command)
}

// serveImage starts a registry whose only image, lab/box, has BusyBox but neither bash nor glibc.
func serveImage(t *testing.T) string {
	const build = `mkdir -p bin srv/own etc tmp; mkdir -m 700 root; cp "$0" bin/busybox; echo own >srv/own/data; chmod 755 .
for name in $("$0" --list); do [ -e bin/$name ] || ln -s busybox bin/$name; done; tar -c .`
	cmd := exec.Command("sh", "-ec", build, needs.Program(t, "busybox", "busybox-static"))
	cmd.Dir = t.TempDir()
	files, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	var layer bytes.Buffer
	zip := gzip.NewWriter(&layer)
	_, _ = zip.Write(files) // a buffer does not fail
	zip.Close()
	digest := func(data []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(data)) }
	const media = "application/vnd.docker."
	config := fmt.Appendf(nil, `{"architecture":%q,"os":"linux","config":{"Env":["PATH=/bin","PYTHONPATH=/app","MODE=image"]},
		"rootfs":{"type":"layers","diff_ids":[%q]}}`, runtime.GOARCH, digest(files))
	manifest := fmt.Appendf(nil, `{"schemaVersion":2,"mediaType":%q,"config":{"mediaType":%q,"size":%d,"digest":%q},"layers":[{"mediaType":%q,"size":%d,"digest":%q}]}`,
		media+"distribution.manifest.v2+json", media+"container.image.v1+json", len(config), digest(config),
		media+"image.rootfs.diff.tar.gzip", layer.Len(), digest(layer.Bytes()))
	content := map[string][]byte{
		"/v2/": nil, "/v2/lab/box/manifests/latest": manifest, "/v2/lab/box/manifests/" + digest(manifest): manifest,
		"/v2/lab/box/blobs/" + digest(config): config, "/v2/lab/box/blobs/" + digest(layer.Bytes()): layer.Bytes(),
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		data, ok := content[r.URL.Path]
		if !ok {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, `{"errors":[{"code":"MANIFEST_UNKNOWN","message":"manifest unknown"}]}`)
			return
		}
		w.Header().Set("Content-Type", media+"distribution.manifest.v2+json")
		w.Header().Set("Docker-Content-Digest", digest(data))
		_, _ = w.Write(data) // the pull reports a failure
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// run submits a shell command as a user. The flags may override the image and the GPUs.
func (c *containerLab) run(as *person, script string, flags ...string) uint64 {
	c.t.Helper()
	return c.submit(as, fmt.Sprintf("command: %q", script), flags...)
}

// submit submits a config with the given options.
func (c *containerLab) submit(as *person, options string, flags ...string) uint64 {
	c.t.Helper()
	config := filepath.Join(c.lab.dir, "job.yaml")
	c.lab.must(os.WriteFile(config, fmt.Appendf(nil, "cvlab:\n  %s\n  gpus: 0\n  image: %s\n", options, c.image), 0o644))
	as.must(append([]string{"run", config, "--no-code"}, flags...)...)
	c.last++
	return c.last
}

func (c *containerLab) output(id uint64) string {
	out, _, _ := c.cvlab("logs", word(id))
	return out
}

// await waits until a command about an experiment prints some text.
func (c *containerLab) await(command string, id uint64, want string) {
	c.t.Helper()
	var out string
	defer func() {
		if c.t.Failed() {
			c.t.Logf("%s%s", c.must("show", word(id)), c.output(id))
		}
	}()
	c.lab.eventually(time.Minute, fmt.Sprintf("%q from cvlab %s %d", want, command, id), func() bool {
		out, _, _ = c.cvlab(append(strings.Fields(command), word(id))...)
		return strings.Contains(out, want)
	})
}

// expectFault checks that an experiment keeps waiting, with the remedy as its reason.
func (c *containerLab) expectFault(id uint64, remedy string) {
	c.t.Helper()
	c.await("why --details", id, remedy)
	c.must("cancel", word(id))
}

// expectEnd checks the status of an experiment that needs one attempt.
func (c *containerLab) expectEnd(id uint64, status fsm.Status) {
	c.t.Helper()
	c.await("show", id, string(status))
	if d := c.lab.waitStatus(c.machine, id, status); len(d.Attempts) != 1 || strings.Contains(c.output(id), "background") {
		c.t.Errorf("%s%s", c.must("show", word(id)), c.output(id))
	}
}

// checkRuntime checks what all runtimes must do. leftovers lists the runtime's containers.
func (c *containerLab) checkRuntime(leftovers string) {
	t := c.t
	id := c.run(c.ana, `set -e; cat /srv/own/data /srv/host/data /mnt/sets/data
echo "$PYTHONPATH $LD_LIBRARY_PATH $XDG_DATA_HOME"; echo "$MODE" | tr a-z A-Z; echo 1 >last.ckpt; cvlab ckpt done last.ckpt`,
		"--env", "LD_LIBRARY_PATH=/x", "--env", "XDG_DATA_HOME=/proc/y", "--env", "MODE=$(id) 'a'")
	c.expectEnd(id, fsm.Completed)
	for _, want := range []string{"own\nsecret\nlinked\n", "/python:/app /x", " /proc/y\n$(ID) 'A'\n"} {
		if out := c.output(id); !strings.Contains(out, want) {
			t.Errorf("no %q in the output:\n%s", want, out)
		}
	}
	if out := c.must("files", word(id)); !strings.Contains(out, "last.ckpt") {
		t.Errorf("checkpoints: %s", out)
	}

	c.submit(c.ana, fmt.Sprintf("sbatch: true\n  script: %q", "#!/bin/sh\ncommand -v srun && echo job $SLURM_JOB_ID\n"))
	c.expectEnd(c.last, fsm.Completed)
	c.await("logs", c.last, "job "+word(c.last))

	// The first run outlives others, and then ignores SIGTERM until it is killed.
	const counting = `trap 'echo got-usr1' USR1; trap 'echo got-term' TERM; echo ready; while :; do sleep 0.1; done`
	stubborn := c.run(c.ana, counting, "--time-limit", "30s")
	c.await("logs", stubborn, "ready")
	if out := c.ana.must("exec", word(stubborn), "--", "cat", "/srv/own/data"); !strings.Contains(out, "own") {
		t.Errorf("a command in the container printed %q", out)
	}
	c.expectEnd(c.run(c.ana, "true"), fsm.Completed)
	misspelled := c.run(c.ana, "true", "--image", c.image+"x")
	if c.expectEnd(misspelled, fsm.Failed); c.lab.get(c.machine, misspelled).Class != fsm.ClassUserError {
		t.Error(c.must("show", word(misspelled)))
	}
	c.await("logs", stubborn, "got-term")
	c.expectEnd(stubborn, fsm.Failed)
	if out := c.output(stubborn); strings.Count(out, "got-usr1") != 1 || strings.Count(out, "got-term") != 1 {
		t.Errorf("want each signal once:\n%s", out)
	}
	if left := c.asAna(leftovers); left != "" {
		t.Errorf("left after a kill:\n%s", left)
	}

	crashed := c.run(c.ana, `[ "$CVLAB_ATTEMPT" = 2 ] && exit; echo ready; sleep 1000`)
	c.await("logs", crashed, "ready")
	token := c.lab.get(c.machine, crashed).Attempts[0].Token
	life, err := supervisor.ReadLife(filepath.Join(c.Dir, "attempts", fmt.Sprint(token)))
	c.lab.must(err)
	c.lab.must(unix.Kill(life.Supervisor.PID, unix.SIGKILL))
	c.lab.waitStatus(c.machine, crashed, fsm.Completed)
	if left := c.asAna(leftovers); left != "" {
		t.Errorf("left after a crash of the supervisor:\n%s", left)
	}
}

// newPodmanLab returns a lab whose image has a short name.
func newPodmanLab(t *testing.T) *containerLab {
	needs.Program(t, "newuidmap", "uidmap")
	c := newContainerLab(t, needs.Program(t, "podman", "podman"))
	c.image = "lab/box"
	t.Cleanup(func() { c.asAna("podman system migrate") }) // stops the pause process
	return c
}

func TestRealPodmanOnRootNode(t *testing.T) {
	if !isolated(t) {
		return
	}
	c := newPodmanLab(t)
	c.shell("rm bin/apptainer bin/singularity")
	c.up(nil)
	c.expectFault(c.run(c.ana, "true"), "--allow-setuid")
	c.must("cluster", "accounts", "--allow-setuid")
	c.checkRuntime("podman ps --all --quiet")
	c.expectFault(c.run(c.ana, "true", "--gpus", "1"), "nvidia-ctk cdi generate")
	c.asAna("podman tag lab/box myimg")
	for _, local := range []string{"myimg", "localhost/myimg"} {
		c.expectEnd(c.run(c.ana, "true", "--image", local), fsm.Completed)
	}
}

func TestRealPodmanMountsDatasets(t *testing.T) {
	if !isolated(t) {
		return
	}
	if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_SHARED, ""); err != nil { // as systemd does
		t.Fatal(err)
	}
	c := newPodmanLab(t)
	c.up(nil)
	c.must("cluster", "accounts", "--allow-setuid")
	c.asAna("mkdir ~/pets; echo cat >~/pets/1.png")
	c.ana.must("dataset", "add", "pets", filepath.Join(c.ana.home, "pets"))
	id := c.run(c.ana, `for dir in data/pets /sets/pets ~/pets; do cat $dir/1.png; echo dog >$dir/1.png; done`,
		"--dataset", "pets", "--dataset", "pets=/sets/pets")
	c.expectEnd(id, fsm.Completed)
	if out := c.output(id); !strings.Contains(out, "cat\ndog\ndog\n") {
		t.Errorf("output:\n%s", out)
	}
	c.asAna("grep cat ~/pets/1.png && ! grep /layers /proc/mounts")
}

func TestRealPodmanFindsLinkedData(t *testing.T) {
	if !isolated(t) {
		return
	}
	c := newPodmanLab(t)
	c.up(nil)
	c.must("cluster", "accounts", "--allow-setuid")
	c.asAna(`cd; tools=$(for name in sh env find realpath dirname sort; do echo /usr/bin/$name; done)
tar -ch $tools /bin/sh $(ldd $tools | grep -o '/lib[^ ]*' | sort -u) | podman import - gnu
mkdir -p project/data/pets; cd project; git init -q; echo data >.gitignore; echo cat >data/pets/1.png
echo 'find data -type f' >gnu.sh; echo 'find data/ -type f' >box.sh`)
	project := filepath.Join(c.ana.home, "project")
	for image, script := range map[string]string{"localhost/gnu": "gnu.sh", c.image: "box.sh"} { // BusyBox keeps its own find
		c.ana.must("run", "--gpus", "0", "--image", image, "--code", project, "--", "sh", script)
		c.last++
		c.expectEnd(c.last, fsm.Completed)
		if out := c.output(c.last); !strings.HasSuffix(out, "data/pets/1.png\n") || strings.Contains(out, "realpath") {
			t.Errorf("output with %s:\n%s", image, out)
		}
	}
}

func TestRealPodmanOnUserNode(t *testing.T) {
	if !isolated(t) {
		return
	}
	c := newPodmanLab(t)
	// An ordinary user's node passes on its own environment, in which only Podman may be found.
	c.ana.env = append(c.ana.env, "PATH="+filepath.Join(c.lab.dir, "bin")+":/usr/bin:/bin")
	c.up(c.ana)
	c.ana.env = append(c.ana.env, "CVLAB_DATA_DIR="+c.Dir)
	c.checkRuntime("podman ps --all --quiet")
}

func TestRealDocker(t *testing.T) {
	if !isolated(t) {
		return
	}
	c := newDockerLab(t)
	c.up(nil)
	c.checkRuntime("docker ps --all --quiet")
	c.expectFault(c.run(c.ana, "true", "--gpus", "1"), "nvidia-ctk runtime configure")
}

// newDockerLab returns a lab with a Docker daemon of its own.
func newDockerLab(t *testing.T) *containerLab {
	c := newContainerLab(t, needs.Program(t, "docker", "docker.io"))
	c.shell(`echo '{"deprecated-key-path": "/run/docker-key.json"}' >daemon.json`)
	daemon, err := processes.Start(exec.Command(needs.Program(t, "dockerd", "docker.io"), "--config-file", filepath.Join(c.lab.dir, "daemon.json"),
		"--data-root", "/var/tmp/docker", "--storage-driver", "vfs", "--bridge", "none", "--iptables=false", "--group", "data",
	), filepath.Join(c.lab.dir, "dockerd.log"))
	c.lab.must(err)
	t.Cleanup(func() {
		_ = daemon.Process.Signal(unix.SIGTERM)
		<-daemon.Ended
	})
	c.lab.eventually(time.Minute, "Docker to start", func() bool { return c.asAna("docker ps >/dev/null 2>&1 || echo down") == "" })
	return c
}

func TestRealApptainer(t *testing.T) {
	if !isolated(t) {
		return
	}
	c := newApptainerLab(t)
	c.up(nil)
	c.checkRuntime("find /var/tmp -maxdepth 1 -name 'cvlab-*' -o -name 'rootfs-*'")
}

func newApptainerLab(t *testing.T) *containerLab {
	program := needs.Program(t, "apptainer", "apptainer")
	c := newContainerLab(t, program)
	c.shell(`echo "export TMPDIR=/var/tmp PATH=\$PATH:${2%/*}" >>"$1/.profile"`, c.ana.home, program)
	return c
}

// checkBelowRoot checks a runtime on a node whose data is below /root, which is closed on the host
// and in the image.
func checkBelowRoot(t *testing.T, newLab func(*testing.T) *containerLab) {
	if !isolated(t) {
		return
	}
	c := newLab(t)
	needs.Disk(t, "/root", "mode=700")
	c.shell("mkdir -m 700 /root/.local; echo secret >/root/notes")
	c.Dir = "/root/.local/cvlab"
	c.up(nil)
	c.must("cluster", "accounts", "--allow-setuid")
	c.asAna("mkdir ~/pets; echo cat >~/pets/1.png")
	c.ana.must("dataset", "add", "pets", filepath.Join(c.ana.home, "pets"))
	id := c.run(c.ana, `set -e; cd "$CVLAB_RUN_DIR"; echo "$(cat data/pets/1.png; cat /root/notes 2>/dev/null || echo hidden)"
touch "$CVLAB_SCRATCH/cache"; echo 1 >"$CVLAB_RUN_DIR/last.ckpt"; cvlab ckpt done last.ckpt`, "--dataset", "pets")
	c.expectEnd(id, fsm.Completed)
	if out := c.output(id); !strings.Contains(out, "cat\nhidden\n") {
		t.Errorf("output:\n%s", out)
	}
}

func TestRealPodmanBelowRoot(t *testing.T)    { checkBelowRoot(t, newPodmanLab) }
func TestRealDockerBelowRoot(t *testing.T)    { checkBelowRoot(t, newDockerLab) }
func TestRealApptainerBelowRoot(t *testing.T) { checkBelowRoot(t, newApptainerLab) }
