//go:build full

package executor

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/container"
	"github.com/deveronica/cvlab/executor/supervisor"
)

// standInRuntime has the process structure of Podman and Docker. Podman's client and conmon both
// forward SIGTERM. Docker's container is a child of its daemon, which reads commands from a pipe.
// The file $0.exists stands for the container, which only "rm" removes.
const standInRuntime = `#!/bin/bash
case "$*" in
image*) echo null; exit ;;
rm*) rm -f "$0.exists"; exit ;;
exec*) [ -e "$0.exists" ] || { echo "no such container" >&2; exit 125; }
	CONTAINER=${@: -4:1} "${@: -3}"; exit ;;
*cvlab-probe*) printf '%s\0' cvlab-probe "$PATH" '' bash; exit ;;
esac
case "${0##*/}" in
podman) touch "$0.exists"; "${0%/*}/conmon" "${@: -3}" & ;;
conmon) "$@" & ;;
docker)
	touch "$0.exists"
	{ export -p; printf '%q ' "${@: -3}"; echo ">>/proc/$$/fd/1; echo >$0.done"; } >"$0.socket"
	read -r <"$0.done" &
esac
trap 'echo forwarded; kill $!' TERM
trap : USR1 USR2
while kill -0 $! 2>/dev/null; do wait $!; done
`

// containerJob returns a job that runs a script in a stand-in runtime, and a function that reports
// whether its container exists.
func (b *bench) containerJob(kind container.Kind, script string) (Job, func() bool) {
	b.t.Helper()
	dir := b.t.TempDir()
	program := filepath.Join(dir, string(kind))
	// Written by a child, so that no fork of this process holds the files open while they run.
	const install = `printf %s "$1" | tee conmon >"$0" && chmod +x conmon "$0" && mkfifo "$0.socket" "$0.done"`
	c := exec.Command("sh", "-c", install, program, standInRuntime)
	c.Dir = dir
	if out, err := c.CombinedOutput(); err != nil {
		b.t.Fatalf("%v: %s", err, out)
	}
	if kind == container.Docker {
		daemon := exec.Command("bash", "-c", `eval "$(cat "$0.socket")"`, program)
		daemon.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		if err := daemon.Start(); err != nil {
			b.t.Fatal(err)
		}
		b.t.Cleanup(func() {
			_ = unix.Kill(-daemon.Process.Pid, unix.SIGKILL)
			_ = daemon.Wait()
		})
	}
	j := b.job("1-1", "sh", "-c", script)
	j.Container = &container.Plan{Runtime: container.Runtime{Kind: kind, Program: program}, Image: "box", Name: "cvlab-1-1", Dir: j.Dir}
	return j, func() bool {
		_, err := os.Stat(program + ".exists")
		return err == nil
	}
}

func TestContainerGetsEachSignalOnce(t *testing.T) {
	for _, kind := range []container.Kind{container.Podman, container.Docker} {
		t.Run(string(kind), func(t *testing.T) {
			b := newBench(t)
			j, exists := b.containerJob(kind, `trap 'echo usr1' USR1; trap 'echo term; exit' TERM; echo ready; while :; do sleep 0.05; done 2>/dev/null`)
			j.Grace = time.Minute
			b.start(j)
			b.untilLog("1-1", "ready")
			if reached, err := b.Signal(t.Context(), "1-1", "SIGUSR1"); reached != 1 || err != nil {
				t.Errorf("SIGUSR1 reached %d processes: %v", reached, err)
			}
			b.untilLog("1-1", "usr1")
			if err := b.Stop(t.Context(), "1-1", "test"); err != nil {
				t.Fatal(err)
			}
			b.wait("1-1")
			if got := b.log("1-1"); !strings.HasSuffix(got, "ready\nusr1\nterm\n") || exists() {
				t.Errorf("output %q, container left: %v", got, exists())
			}
		})
	}
}

func TestContainerIsRemoved(t *testing.T) {
	for name, end := range map[string]func(b *bench) *bench{
		"after a kill": func(b *bench) *bench {
			if err := b.Revoke(b.t.Context(), "1-1", "test"); err != nil {
				b.t.Fatal(err)
			}
			return b
		},
		"after a crash of the node and the supervisor": func(b *bench) *bench {
			b.stop()
			kill(b.t, b.life("1-1").Supervisor.PID, unix.SIGKILL)
			if err := b.attempts["1-1"].child.Reap(); err != nil {
				b.t.Fatal(err)
			}
			b, _ = b.again()
			return b
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			j, exists := b.containerJob(container.Podman, `trap '' TERM; echo ready; exec sleep 1000`)
			b.start(j)
			b.untilLog("1-1", "ready")
			if !exists() {
				t.Fatal("no container was created")
			}
			if end(b).wait("1-1"); exists() || len(b.living()) > 0 {
				t.Errorf("container left: %v, processes left: %v", exists(), b.living())
			}
		})
	}
}

func TestContainerDirectoryNeedNotExistOnTheHost(t *testing.T) {
	b := newBench(t)
	j, _ := b.containerJob(container.Podman, "echo started")
	j.Mounts = []Mount{{Source: j.Dir, Target: filepath.Join(j.Dir, "of", "another", "machine")}}
	j.Dir = j.Mounts[0].Target
	b.start(j)
	if e := b.wait("1-1"); e.Reason != supervisor.ReasonExited || !strings.Contains(b.log("1-1"), "started") {
		t.Errorf("%+v: %s", e, b.log("1-1"))
	}
}

func TestPodmanPauseProcessDoesNotDelayTheExit(t *testing.T) {
	b := newBench(t)
	b.start(b.job("1-1", "bash", "-c", `mkfifo ready never
(printf 'podman pause' >/proc/self/comm; echo >ready; read -r <never) & read -r <ready`))
	if e := b.wait("1-1"); e.Reason != supervisor.ReasonExited || e.Code != 0 || e.Message != "" {
		t.Errorf("%+v", e)
	}
}
