package diskspace

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

const mib = 1 << 20

// A shell is the run. The test's own process is another program that writes beside it.
func TestMeterCountsOnlyWhatTheRunWrote(t *testing.T) {
	disk := t.TempDir()
	needs.Disk(t, disk, "size=32m,mode=755")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	run := Run{Dir: filepath.Join(disk, "run"), Output: filepath.Join(disk, "out.log")}
	var st unix.Stat_t
	must(errors.Join(os.Mkdir(run.Dir, 0o700), os.Mkdir(filepath.Join(disk, "home"), 0o700), unix.Stat(disk, &st)))
	shell := exec.Command("sh")
	shell.Dir = disk
	stdin, inErr := shell.StdinPipe()
	stdout, outErr := shell.StdoutPipe()
	must(errors.Join(inErr, outErr, shell.Start()))
	defer func() { must(errors.Join(stdin.Close(), shell.Wait())) }()
	m := newMeter(run, st.Dev)
	step := func(what, script string, want int64) {
		t.Helper()
		_, err := io.WriteString(stdin, "mib() { head -c $(($1 << 20)) /dev/zero; }; "+script+"; echo\n")
		must(err)
		_, err = stdout.Read(make([]byte, 1))
		must(err)
		if m.measure(t.Context(), []int{shell.Process.Pid}, 2*mib); m.used[Bytes]/mib != want {
			t.Errorf("%s: %d bytes, want %d MiB", what, m.used[Bytes], want)
		}
	}
	step("an open file with two names", "mkdir run/d; exec 3> run/d/a; mib 1 >&3; ln run/d/a run/b", 1)
	step("a sparse file and a link", "truncate -s 1G run/sparse; ln -s .. run/up", 1)
	step("a writable layer", "mkdir state-run; mib 2 > state-run/a", 3)
	step("an empty layer", "rm state-run/a", 1)
	step("a small output", "exec 4> out.log; mib 2 >&4", 1)
	step("an open file elsewhere", "exec 5> home/a; mib 2 >&5", 3)
	step("closed files beside it", "exec 5>&-; mib 1 > home/b; mib 1 > home/c", 5)
	step("an overwritten file", "mib 1 > home/b", 5)
	must(os.WriteFile(filepath.Join(disk, "home", "download"), make([]byte, 8*mib), 0o600))
	step("another program's file", ":", 5)
	step("a deleted file that is open", "exec 6> temp; rm temp; mib 3 >&6", 8)
	step("after closing it", "exec 6>&-", 5)
	step("an output that is not truncated", "mib 2 >&4", 9)

	run.Started = time.Now().Add(time.Hour)
	m = newMeter(run, st.Dev)
	step("files from before the start", ":", 0)
}
