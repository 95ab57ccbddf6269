//go:build full

package executor

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/container"
	"github.com/deveronica/cvlab/executor/sshclient"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// awaitDone is a script that prints "ready" and waits for the file "done".
const awaitDone = `echo ready; until [ -e done ]; do sleep 0.02; done`

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startHost starts a job that runs awaitDone and then a script.
func (b *bench) startHost(script string, change ...func(*Job)) Job {
	b.t.Helper()
	j := b.job("1-1", "sh", "-c", awaitDone+"; "+script)
	j.Env = append(j.Env, "SHELL=/bin/sh")
	for _, c := range change {
		c(&j)
	}
	b.start(j)
	b.untilLog(j.Token, "ready")
	return j
}

// connect opens a session in attempt 1-1. The connection fails if the test hangs.
func (b *bench) connect() *ssh.Client {
	b.t.Helper()
	conn, err := b.Session(b.t.Context(), "1-1")
	check(b.t, err)
	check(b.t, conn.SetDeadline(time.Now().Add(3*patience)))
	client, err := sshclient.New(b.t.Context(), conn)
	check(b.t, err)
	b.t.Cleanup(func() { _ = client.Close() })
	return client
}

func newSession(t testing.TB, client *ssh.Client) *ssh.Session {
	t.Helper()
	s, err := client.NewSession()
	check(t, err)
	return s
}

// output runs a command that must succeed.
func output(t testing.TB, client *ssh.Client, command string) string {
	t.Helper()
	out, err := newSession(t, client).CombinedOutput(command)
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return string(out)
}

// startCommand starts a command whose first line of output is a process ID, and returns that ID.
func startCommand(t testing.TB, s *ssh.Session, command string) int {
	t.Helper()
	out, err := s.StdoutPipe()
	check(t, err)
	check(t, s.Start(command))
	var pid int
	_, err = fmt.Fscan(out, &pid)
	check(t, err)
	return pid
}

func alive(pid int) bool { return unix.Kill(pid, 0) == nil }

func TestSessionCommands(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	scripts := t.TempDir()
	check(t, os.WriteFile(scripts+"/session", []byte(`echo noise; export CUDA_HOME=/cuda; exec "$@"`), 0o644))
	j := b.startHost("", func(j *Job) { j.Env = append(j.Env, "CUDA_VISIBLE_DEVICES=2,3", "CVLAB_SHELL_DIR="+scripts) })
	groups, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", b.life("1-1").Job.PID))
	check(t, err)
	descriptors, err := exec.Command("ls", "/proc/self/fd").Output() // the test may have inherited some
	check(t, err)
	large := strings.Repeat("0123456789abcdef", 1<<18) // more than the window of a channel
	for _, c := range []struct {
		name                  string
		argv                  []string
		stdin, stdout, stderr string
		code                  int
	}{
		{name: "streams", argv: []string{"sh", "-c", "cat; echo err >&2; exit 7"}, stdin: large, stdout: large, stderr: "err\n", code: 7},
		{name: "unread input", argv: []string{"true"}, stdin: large},
		{name: "exact arguments", argv: []string{"printf", "[%s]", "a b", "", "$HOME'"}, stdout: "[a b][][$HOME']"},
		{name: "directory", argv: []string{"pwd"}, stdout: j.Dir + "\n"},
		{name: "environment", argv: []string{"sh", "-c", "echo $CUDA_VISIBLE_DEVICES $CUDA_HOME $CVLAB_SUPERVISOR_NONCE"}, stdout: "2,3 /cuda\n"},
		{name: "cgroup", argv: []string{"cat", "/proc/self/cgroup"}, stdout: string(groups)},
		{name: "descriptors", argv: []string{"ls", "/proc/self/fd"}, stdout: string(descriptors)},
		{name: "no ignored signals", argv: []string{"sh", "-c", "kill -HUP $$"}, code: 129},
		{name: "missing", argv: []string{"no-such"}, stderr: "cvlab: cannot run \"no-such\": not found in the run's PATH\n", code: 127},
		{name: "not executable", argv: []string{"/"}, stderr: "cvlab: cannot run \"/\": permission denied\n", code: 126},
	} {
		conn, err := b.Session(t.Context(), "1-1")
		check(t, err)
		var stdout, stderr bytes.Buffer
		code, err := sshclient.Run(t.Context(), conn, c.argv, strings.NewReader(c.stdin), &stdout, &stderr)
		if err != nil || code != c.code || stdout.String() != c.stdout || stderr.String() != c.stderr {
			t.Errorf("%s: code %d, error %v, stdout %q, stderr %q", c.name, code, err, tailOf(stdout.String()), stderr.String())
		}
	}

	client := b.connect()
	s := newSession(t, client)
	check(t, s.Setenv("LC_TEST", "a b"))
	if s.Setenv(supervisor.MarkVariable, "") == nil {
		t.Error("the client replaced the mark of the run")
	}
	if out, err := s.Output(`echo "$LC_TEST"`); err != nil || string(out) != "a b\n" {
		t.Errorf("requested variable: %q, %v", out, err)
	}
	s = newSession(t, client)
	pid := startCommand(t, s, "echo $$; exec sleep 1000")
	if life := b.life("1-1"); !supervisor.InSession(life, pid) || supervisor.InSession(life, life.Job.PID) {
		t.Error("InSession confuses the session with the job")
	}
	check(t, s.Signal(ssh.SIGINT))
	if code, err := sshclient.ExitCode(s.Wait()); code != 130 || err != nil {
		t.Errorf("after SIGINT: code %d, %v", code, err)
	}
	if log := b.log("1-1"); log != "ready\n" {
		t.Errorf("the job's output is %q", log)
	}
}

func TestSessionTerminal(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.startHost("")
	client := b.connect()
	s := newSession(t, client)
	check(t, s.RequestPty("vt220", 30, 100, ssh.TerminalModes{ssh.ECHO: 0, ssh.VINTR: 'X' - '@'}))
	keys, err := s.StdinPipe()
	check(t, err)
	out, err := s.StdoutPipe()
	check(t, err)
	check(t, s.Shell())
	screen := bufio.NewReader(out)
	expect := func(typed, want string) {
		t.Helper()
		_, err := io.WriteString(keys, typed)
		check(t, err)
		var shown strings.Builder
		for found := false; !found; {
			line, err := screen.ReadString('\n')
			shown.WriteString(line)
			found = strings.Contains("\n"+line, want)
			if err != nil || strings.Contains(line, "echo") {
				t.Fatalf("waiting for %q without an echo: %v\n%s", want, err, &shown)
			}
		}
	}
	expect("echo $TERM $(stty size)\n", "vt220 30 100\r\n")
	expect(`sh -c 'trap "stty size" WINCH; trap "echo interrupted; exit" INT; echo waiting; while :; do sleep 0.02; done'`+"\n", "waiting")
	check(t, s.WindowChange(50, 132))
	expect("", "50 132")
	expect("\x18", "interrupted")
	// The output is complete, although a background process keeps the terminal open.
	expect("nohup sleep 1000 >/dev/null 2>&1 3>/dev/tty & seq 20000; exit 3\n", "\n20000\r\n")
	if code, err := sshclient.ExitCode(s.Wait()); code != 3 || err != nil {
		t.Errorf("code %d, %v", code, err)
	}
}

func TestSessionDisconnect(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.startHost("")
	client := b.connect()
	const script = "echo $$; exec sleep 1000"
	plain := startCommand(t, newSession(t, client), script)
	exact := startCommand(t, newSession(t, client), sshclient.Command("sh", "-c", script))
	s := newSession(t, client)
	check(t, s.RequestPty("xterm", 24, 80, nil))
	onTerminal := startCommand(t, s, script)
	check(t, client.Close())
	until(t, "the commands to be stopped", func() bool { return !alive(exact) && !alive(onTerminal) })
	output(t, b.connect(), fmt.Sprint("kill -0 ", plain))
}

// Processes that a session leaves behind hide from the supervisor as well as they can.
func TestSessionsEndWithTheRun(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		script, reason string
		code           int
		end            func(b *bench, client *ssh.Client)
	}{
		"exit": {script: "exit 0", reason: supervisor.ReasonExited, end: func(b *bench, client *ssh.Client) { output(b.t, client, "touch done") }},
		"background work": {
			script: `(until [ -e rest ]; do sleep 0.02; done; echo finished) & echo exiting`, reason: supervisor.ReasonExited,
			end: func(b *bench, client *ssh.Client) {
				main := b.life("1-1").Job.PID
				output(b.t, client, "touch done")
				until(b.t, "the main process to exit", func() bool { return !alive(main) })
				// An orphan that fails now would fail the run if it were the job's.
				orphan := output(b.t, client, `env -i setsid sh -c 'i=0; while [ $i -lt 200000 ]; do i=$((i+1)); done; exit 9' >/dev/null 2>&1 & echo $!`)
				pid, err := strconv.Atoi(strings.TrimSpace(orphan))
				check(b.t, err)
				until(b.t, "the orphan to fail", func() bool { return !alive(pid) })
				output(b.t, client, "touch rest")
				b.untilLog("1-1", "finished")
			},
		},
		"stop": {reason: supervisor.ReasonStopped, code: 143, end: func(b *bench, _ *ssh.Client) { check(b.t, b.Stop(b.t.Context(), "1-1", "test")) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBench(t)
			b.startHost(c.script, func(j *Job) { j.Grace = time.Hour })
			first := b.connect()
			daemon := startCommand(t, newSession(t, first), `trap '' TERM HUP; env -i setsid sh -c 'while :; do sleep 0.02; echo; done' >/dev/null 2>&1 & echo $!`)
			check(t, first.Close())
			client := b.connect()
			shell := newSession(t, client)
			check(t, shell.RequestPty("xterm", 24, 80, nil))
			startCommand(t, shell, "echo $$; exec sleep 1000")
			c.end(b, client)
			if e := b.wait("1-1"); e.Reason != c.reason || e.Code != c.code || (e.Reason == supervisor.ReasonExited && e.Message != "") {
				t.Errorf("the run ended with %+v", e)
			}
			if shell.Wait() == nil || alive(daemon) || len(b.living()) > 0 {
				t.Errorf("daemon alive: %v, other processes: %v", alive(daemon), b.living())
			}
		})
	}
}

func TestSessionGetsNoCheckpointSignal(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.startHost("")
	startCommand(t, newSession(t, b.connect()), `trap : USR1; echo $$; while :; do sleep 1; done`)
	if reached, err := b.Signal(t.Context(), "1-1", "SIGUSR1"); reached != 0 || err != nil {
		t.Errorf("SIGUSR1 reached %d processes: %v", reached, err)
	}
}

func TestFrozenRunAcceptsNoSession(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.startHost("")
	check(t, b.Freeze(t.Context(), "1-1", "test"))
	if _, err := b.Session(t.Context(), "1-1"); !errors.Is(err, supervisor.ErrNotAccepting) {
		t.Errorf("got %v", err)
	}
}

func TestSessionsDieWithTheirSupervisor(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.startHost("")
	client := b.connect()
	startCommand(t, newSession(t, client), "echo $$; exec sleep 1000")
	kill(t, b.life("1-1").Supervisor.PID, unix.SIGKILL)
	if e := b.wait("1-1"); e.Reason != supervisor.ReasonLost || len(b.living()) > 0 {
		t.Errorf("%+v, processes left: %v", e, b.living())
	}
}

func TestSessionActivityDelaysTheIdleTimeout(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	b := newBench(t)
	b.shell("1-1", 6*time.Second, "sh", "-i")
	client := b.connect()
	b.untilLog("1-1", "Press any key")
	output(t, client, "true")
	b.untilLog("1-1", "the run continues")
	until(t, "the idle timeout, despite keepalives", func() bool {
		<-time.After(100 * time.Millisecond)
		_, _, err := client.SendRequest("keepalive@openssh.com", false, nil)
		return err != nil
	})
	if e := b.wait("1-1"); !strings.Contains(e.Message, "idle_limit") {
		t.Errorf("the run ended with %+v", e)
	}
}

func TestSessionsHaveTheRightsOfTheRun(t *testing.T) {
	needs.Root(t)
	t.Parallel()
	a := someone()
	home := homeOf(t, a)
	private := shortDir(t)
	check(t, os.Chmod(private, 0o755))
	check(t, os.WriteFile(private+"/secret", nil, 0o600))
	l, err := net.Listen("unix", private+"/socket")
	check(t, err)
	defer func() { _ = l.Close() }()
	check(t, os.Chmod(private+"/socket", 0o700))

	// The account may not execute this copy of cvlab.
	program, err := os.Executable()
	check(t, err)
	check(t, exec.Command("install", "-m", "700", program, private+"/cvlab").Run())
	options := testOptions(t, filepath.Join(t.TempDir(), "attempts"))
	options.Supervisor[0] = private + "/cvlab"
	b := openBench(t, options)
	const rights = `pwd -P; umask; grep -E '^(Uid|Gid|Groups|Cap|NoNewPrivs)' /proc/$PID/status`
	work := private + "/work"
	b.startHost("", func(j *Job) {
		j.Account = a
		j.Dir = work
		j.Mounts = []Mount{{Source: home, Target: work}}
		j.Argv[2] = "PID=$$; " + rights + "; " + awaitDone
	})
	client := b.connect()
	for name, pid := range map[string]string{"command": "$$", "server": "$PPID"} {
		if got, want := output(t, client, "PID="+pid+"; "+rights+"; echo ready"), b.log("1-1"); got != want {
			t.Errorf("the %s has\n%s\nbut the job has\n%s", name, got, want)
		}
	}
	files, err := sftp.NewClient(client)
	check(t, err)
	defer func() { _ = files.Close() }()
	f, err := files.Create("made")
	check(t, err)
	check(t, f.Close())
	if info, err := os.Stat(home + "/made"); err != nil || info.Sys().(*syscall.Stat_t).Uid != a.UID || info.Mode().Perm() != 0o640 {
		t.Errorf("the uploaded file: %+v, %v", info, err)
	}
	if _, err := files.Open(private + "/secret"); !errors.Is(err, os.ErrPermission) {
		t.Errorf("reading root's file: %v", err)
	}
	if _, err := client.Dial("unix", private+"/socket"); err == nil || !strings.Contains(err.Error(), "permission denied") {
		t.Errorf("connecting to root's socket: %v", err)
	}
	if _, err := client.ListenUnix(private + "/new"); err == nil {
		t.Error("created a socket in root's directory")
	}
	s := newSession(t, client)
	check(t, s.RequestPty("xterm", 24, 80, nil))
	if out, err := s.Output(`stat -c %u "$SSH_TTY"`); err != nil || string(out) != "2100000001\r\n" {
		t.Errorf("the owner of the terminal: %q, %v", out, err)
	}
}

func TestSessionExplainsAMissingDirectory(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	check(t, os.Remove(b.startHost("").Dir))
	if _, err := b.connect().NewSession(); err == nil || !strings.Contains(err.Error(), "cannot enter the run: chdir") {
		t.Errorf("got %v", err)
	}
}

func TestSessionEntersTheContainer(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	j, _ := b.containerJob(container.Podman, awaitDone)
	program, err := os.Executable()
	check(t, err)
	j.Container.Command = program
	b.start(j)
	b.untilLog("1-1", "ready")
	if out := output(t, b.connect(), "echo $CONTAINER"); out != "cvlab-1-1\n" {
		t.Errorf("the command ran in container %q", out)
	}
	check(t, os.Remove(j.Container.Runtime.Program+".exists"))
	if _, err := b.connect().NewSession(); err == nil || !strings.Contains(err.Error(), "no such container") {
		t.Errorf("without a container: %v", err)
	}
	check(t, os.WriteFile(j.Dir+"/done", nil, 0o600))
	if e := b.wait("1-1"); e.Reason != supervisor.ReasonExited || e.Code != 0 || len(b.living()) > 0 {
		t.Errorf("%+v, processes left: %v", e, b.living())
	}
}
