//go:build full

package writes

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// watch runs a script in the directory run of a new directory, and returns the paths seen there.
// Each "pause" in the script waits until the events so far have been taken.
func watch(t testing.TB, script string) string {
	t.Helper()
	needs.Root(t)
	top := t.TempDir()
	run := filepath.Join(top, "run")
	state := filepath.Join(run, "state")
	must(t, os.MkdirAll(state, 0o700))
	must(t, errors.Join(os.Mkdir(run+"/work", 0o700), os.WriteFile(run+"/work/best.pt", nil, 0o600)))
	c := exec.Command("sh", "-ec", "pause() { echo; read line; }; pause; "+script)
	c.Dir = run
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS}
	in, inErr := c.StdinPipe()
	out, outErr := c.StdoutPipe()
	must(t, errors.Join(inErr, outErr, c.Start()))
	w, err := Start(c.Process.Pid, nil, state, nil)
	must(t, err)
	w.Inherit()
	conn, err := w.events.SyscallConn()
	must(t, err)
	must(t, os.WriteFile(filepath.Join(top, "of another process"), []byte("text"), 0o600))
	for line := make([]byte, 1); ; {
		if _, err := out.Read(line); err != nil {
			break
		}
		must(t, conn.Control(func(fd uintptr) { w.drain(fd) }))
		_, err = in.Write(line)
		must(t, err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	must(t, errors.Join(c.Wait(), w.Run(ended)))
	seen := places.ReadSeen(state)
	if !seen.Final {
		t.Error("the record is not final")
	}
	return strings.ReplaceAll(strings.Join(seen.Paths, " "), top+"/", "")
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestWatcher(t *testing.T) {
	for name, c := range map[string]struct{ script, want string }{
		"inside":            {"echo >a", ""},
		"outside":           {"echo >../a; : >../empty", "a empty"},
		"deleted":           {"echo >../a; pause; rm ../a", ""},
		"moved out":         {"echo >a; pause; mv a ../b", "b"},
		"inherited":         {"mv work/best.pt ..", "best.pt"},
		"moved in":          {"echo >../a; pause; mv ../a .", ""},
		"a moved directory": {"mkdir d; echo >d/a; pause; mv d ../e", "e/a"},
		"a reused name":     {"for i in 1 2; do echo >a; pause; mv a ../$i; done", "1 2"},
		"bytecode":          {"mkdir ../__pycache__; echo >../__pycache__/a.pyc", ""},
		"too many files":    {"mkdir d ../e; for i in $(seq 10100); do : >d/$i >../e/$i; done; pause; rm -r d", "e"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := watch(t, c.script+"; pause"); got != c.want {
				t.Errorf("saw %q, want %q", got, c.want)
			}
		})
	}
}

func TestEveryLocalDiskIsWatched(t *testing.T) {
	var all []proc.Mount
	for _, line := range []string{
		"/ ext4", "/run tmpfs", "/run/user/7 tmpfs", "/run/media/ana/usb exfat", "/dev/shm tmpfs", "/ssd autofs", "/ssd xfs",
		"/pool fuse.mergerfs", "/bucket fuse.rclone", "/nas autofs", "/nas/a nfs4", "/nas/a/b ext4",
	} {
		point, kind, _ := strings.Cut(line, " ")
		all = append(all, proc.Mount{Point: point, Type: kind})
	}
	if got, want := strings.Join(slices.Compact(diskMounts(all)), " "), "/ /run/media/ana/usb /ssd /pool"; got != want {
		t.Errorf("watched %q, want %q", got, want)
	}
}
