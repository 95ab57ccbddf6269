//go:build full

package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/terminal"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// sshUser is a member who has run cvlab login and cvlab ssh-config in a temporary home directory.
type sshUser struct {
	*person
	lab     *lab
	config  string
	tokenID string
}

// ownSSHOptions is a user's configuration before cvlab ssh-config. It keeps OpenSSH away from the
// keys of the account that runs the test.
const ownSSHOptions = "IdentityFile /dev/null\nIdentityAgent none\nGlobalKnownHostsFile /dev/null\nBatchMode yes\n"

func needOpenSSH(t *testing.T) {
	t.Helper()
	for _, program := range []string{"ssh", "scp", "sftp"} {
		needs.Program(t, program, "openssh-client")
	}
}

func newSSHUser(m *machine, name string, options ...string) *sshUser {
	l := m.lab
	t := m.lab.t
	t.Helper()
	u := &sshUser{person: newPerson(t), lab: l}
	tools := filepath.Join(u.home, "my tool's 100%") // needs every kind of quoting
	l.must(os.Mkdir(tools, 0o755))
	l.must(os.Symlink(testProgram.path, filepath.Join(tools, "cvlab")))
	u.env = append(u.env, "PATH="+tools+":"+os.Getenv("PATH"), "SHELL=/bin/sh")

	token, err := m.client().CreateToken(t.Context(), api.TokenRequest{Kind: fsm.AccessUser, User: name, Role: fsm.Member})
	l.must(err)
	status, err := m.client().Cluster(t.Context())
	l.must(err)
	u.tokenID = token.ID
	l.must(os.WriteFile(filepath.Join(u.home, "token"), []byte(token.Token), 0o600))
	u.must("login", "https://"+m.HTTP, "--token-file", filepath.Join(u.home, "token"), "--fingerprint", status.Answered.ID)
	u.configure(options...)
	return u
}

func (u *sshUser) configure(options ...string) {
	u.t.Helper()
	u.config = filepath.Join(u.home, ".ssh", "config")
	u.lab.must(os.Mkdir(filepath.Dir(u.config), 0o700))
	u.lab.must(os.WriteFile(u.config, []byte(ownSSHOptions), 0o600))
	if u.as != nil {
		u.lab.must(os.Chown(filepath.Dir(u.config), int(u.as.Uid), int(u.as.Gid)))
		u.lab.must(os.Chown(u.config, int(u.as.Uid), int(u.as.Gid)))
	}
	u.must(append([]string{"ssh-config"}, options...)...)
}

// tool is a running client program.
type tool struct {
	t              testing.TB
	cmd            *exec.Cmd
	stdout, stderr bytes.Buffer
	wait           func() error
}

// start starts cvlab, rsync or a program of OpenSSH, which would not look for its configuration in
// HOME.
func (u *sshUser) start(stdin, program string, args ...string) *tool {
	u.t.Helper()
	switch program {
	case "cvlab":
		program = testProgram.path
	case "rsync":
		args = append([]string{"-e", fmt.Sprintf("ssh -F %q", u.config)}, args...)
	default:
		args = append([]string{"-F", u.config}, args...)
	}
	ctx, cancel := context.WithTimeout(u.t.Context(), 2*time.Minute)
	x := &tool{t: u.t, cmd: exec.CommandContext(ctx, program, args...)}
	x.cmd.Env = append(processes.Environment(), u.env...)
	x.cmd.Dir = u.home
	x.cmd.Stdin = strings.NewReader(stdin)
	x.cmd.Stdout = &x.stdout
	x.cmd.Stderr = &x.stderr
	x.cmd.SysProcAttr = &syscall.SysProcAttr{Credential: u.as, Setsid: true}
	x.wait = sync.OnceValue(x.cmd.Wait)
	u.t.Cleanup(func() { cancel(); _ = x.wait() })
	u.lab.must(x.cmd.Start())
	return x
}

// want waits for the program, checks its exit code and that its error output matches a pattern, and
// returns its output.
func (x *tool) want(code int, stderr string) string {
	x.t.Helper()
	if err := x.wait(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		x.t.Fatal(err)
	}
	if got := x.cmd.ProcessState.ExitCode(); got != code || !regexp.MustCompile(stderr).Match(x.stderr.Bytes()) {
		x.t.Fatalf("%q: exit code %d, want %d and %q in:\n%s\noutput: %.500s", x.cmd.Args, got, code, stderr, &x.stderr, &x.stdout)
	}
	return x.stdout.String()
}

func (u *sshUser) ssh(args ...string) string {
	u.t.Helper()
	return u.start("", "ssh", args...).want(0, "")
}

// awaitFile returns the line that a process in a run writes to the lab's witness directory.
func (l *lab) awaitFile(name string) string {
	l.t.Helper()
	var text []byte
	l.eventually(60*time.Second, "a line in "+name, func() bool {
		text, _ = os.ReadFile(filepath.Join(l.witness, name)) // missing at first
		return bytes.HasSuffix(text, []byte("\n"))
	})
	return strings.TrimSpace(string(text))
}

// hold opens a session whose command never exits, and waits until it runs.
func (u *sshUser) hold(name, program string, args ...string) *tool {
	u.t.Helper()
	x := u.start(fmt.Sprintf("echo $$ > %s/%s; exec sleep 600\n", u.lab.witness, name), program, args...)
	u.lab.awaitFile(name)
	return x
}

// awaitExit waits until the process whose ID is in a witness file has exited.
func (l *lab) awaitExit(name string) {
	l.t.Helper()
	pid := l.awaitFile(name)
	l.eventually(60*time.Second, name+" to exit", func() bool {
		stat, err := os.ReadFile("/proc/" + pid + "/stat")
		return err != nil || bytes.Contains(stat, []byte(") Z "))
	})
}

// identity prints what a session must share with its run.
const identity = `echo $(id -u) $CVLAB_EXPERIMENT $CVLAB_NODE gpus=$CUDA_VISIBLE_DEVICES $COLOR $(pwd -P) $(cat /proc/self/cgroup)`

// A user with only a token enters a batch job on another machine, with OpenSSH and with cvlab exec.
func TestSSH(t *testing.T) {
	needs.Slow(t)
	needOpenSSH(t)
	needs.Program(t, "rsync", "rsync")
	t.Parallel()
	l := newLab(t, 3, "--sim-gpus", "1", "--cpu-slots", "2")
	entry, works := l.machines[0], l.machines[1]
	home := "HOME=" + t.TempDir() // so that login shells skip the profile of whoever runs the test
	ana := newSSHUser(entry, "ana", "--gpus", "1", "--device", works.Name, "--env", home, "--env", "COLOR=deep blue")
	ana.must("run", "--no-code", "--device", works.Name, "--gpus", "1", "--env", home, "--env", "COLOR=green", "--",
		"sh", "-c", identity+` > "$0/job"; exec sleep 600`, l.witness)

	// The first connection waits for the run to start.
	got := strings.TrimSpace(ana.ssh("1.cvlab", identity))
	if want := l.awaitFile("job"); got != want || !strings.Contains(got, " 1 m2 gpus=") || !strings.Contains(got, " green ") {
		t.Errorf("the session has %q, the job %q", got, want)
	}
	sshCommands(t, ana)
	sshFiles(t, ana)
	sshEditor(t, ana)
	execCommands(t, ana, entry)
	restCommands(t, entry)
	browserShell(t, entry)

	bob := newSSHUser(entry, "bob")
	bob.start("", "ssh", "1.cvlab", "true").want(255, "ana")
	bob.start("", "cvlab", "exec", "1", "--", "true").want(exitNotAllowed, "ana")
	audit, err := client.Get[api.Audit](t.Context(), entry.client(), "/api/audit", nil)
	l.must(err)
	var visitors []string
	for _, e := range audit.Entries {
		if e.What == "access" && !slices.Contains(visitors, e.By) {
			visitors = append(visitors, e.By)
		}
	}
	if len(visitors) != 2 || !slices.Contains(visitors, "ana") || slices.Contains(visitors, "bob") {
		t.Errorf("audited %q, want ana and the administrator", visitors)
	}

	// The named host waits for the GPU of experiment 1. Cancelling that ends all its processes.
	var waiting []*tool
	for range 3 {
		waiting = append(waiting, ana.start("", "ssh", "dev.cvlab", "echo $CVLAB_EXPERIMENT $COLOR"))
	}
	l.waitStatus(entry, 2, fsm.Pending)
	held := ana.hold("held", "ssh", "-T", "1.cvlab", "sh")
	ana.must("cancel", "1")
	if err := held.wait(); err == nil {
		t.Error("ssh succeeded although its run was cancelled")
	}
	l.awaitExit("held")
	l.awaitExit("server")
	for _, x := range waiting {
		if got := x.want(0, ""); got != "2 deep blue\n" {
			t.Errorf("dev.cvlab printed %q, want experiment 2 with its options", got)
		}
	}
	ana.start("", "ssh", "1.cvlab", "true").want(255, "cvlab shell --like 1")
	ana.must("cancel", "2")
	if got := ana.ssh("dev.cvlab", "echo $CVLAB_EXPERIMENT"); got != "3\n" {
		t.Errorf("after a cancel, dev.cvlab is experiment %q, want 3", got)
	}

	ana.must("run", "--no-code", "--machines", "2", "--gpus", "1", "--", "sleep", "600")
	second := ana.ssh("4-rank1.cvlab", "echo $CVLAB_NODE") + ana.must("exec", "4", "--rank", "1", "--", "printenv", "CVLAB_NODE")
	if nodes := l.get(entry, 4).Nodes; second != strings.Repeat(nodes[1]+"\n", 2) {
		t.Errorf("rank 1 of %q is on %q", nodes, second)
	}
	ana.must("cancel", "4")

	held, heldExec := ana.hold("revoked", "ssh", "-T", "dev.cvlab", "sh"), ana.hold("revoked-exec", "cvlab", "exec", "3", "--", "sh")
	entry.must("token", "revoke", ana.tokenID)
	held.want(255, "")
	heldExec.want(exitNotAllowed, "token")
	l.awaitExit("revoked-exec")
	ana.start("", "ssh", "3.cvlab", "true").want(255, "token")

	// Another computer of the same user finds the run, even though its node is down.
	ana = newSSHUser(entry, "ana")
	l.eventually(60*time.Second, "all machines to know the new token", func() bool {
		return !slices.ContainsFunc(l.machines, func(m *machine) bool { return !strings.Contains(m.must("token", "list"), ana.tokenID) })
	})
	entry.kill()
	if got := ana.ssh("dev.cvlab", "echo $CVLAB_EXPERIMENT"); got != "3\n" {
		t.Errorf("through another node, dev.cvlab is experiment %q, want 3", got)
	}

	ana.must("ssh-config", "--remove")
	if text, err := os.ReadFile(ana.config); err != nil || string(text) != ownSSHOptions {
		t.Errorf("after --remove, the configuration is %q, %v", text, err)
	}
}

func sshCommands(t *testing.T, u *sshUser) {
	if got := u.start("in", "ssh", "1.cvlab", "cat; echo err >&2; exit 42").want(42, "^err\n$"); got != "in" {
		t.Errorf("cat printed %q", got)
	}
	if got := u.start("test -t 0 && echo terminal $((6*7)); exit 7\n", "ssh", "-tt", "1-rank0.cvlab").want(7, ""); !strings.Contains(got, "terminal 42\r\n") {
		t.Errorf("the terminal shows %q", got)
	}
	u.start("", "ssh", "1-rank1.cvlab", "true").want(255, "no rank 1")
	u.start("", "ssh", "1x.cvlab", "true").want(255, "Unknown host")
}

func sshFiles(t *testing.T, u *sshUser) {
	data := make([]byte, 3<<20) // more than an SSH window
	_, err := rand.Read(data)
	u.lab.must(err)
	u.lab.must(os.WriteFile(filepath.Join(u.home, "data"), data, 0o600))
	u.start("", "scp", "data", "1.cvlab:a").want(0, "")
	u.start("mkdir dir\nrename a \"dir/b c\"\nget \"dir/b c\" by-sftp\n", "sftp", "-b", "-", "1.cvlab").want(0, "")
	u.start("", "rsync", "-a", "1.cvlab:dir/", "by-rsync/").want(0, "")
	for _, name := range []string{"by-sftp", "by-rsync/b c"} {
		if got, err := os.ReadFile(filepath.Join(u.home, name)); err != nil || !bytes.Equal(got, data) {
			t.Errorf("%s differs from the upload: %d bytes, %v", name, len(got), err)
		}
	}
}

// sshEditor replays an editor's start: a piped script leaves a server in the background, and a
// second connection reaches it through forwards.
func sshEditor(t *testing.T, u *sshUser) {
	const size = 3 << 20
	l := u.lab
	self, err := os.Executable()
	l.must(err)
	u.start(fmt.Sprintf("nohup %s %s %d > %s/port 2>&1 < /dev/null &\necho $! > %[4]s/server\n", self, servingJob, size, l.witness), "ssh", "-T", "1.cvlab").want(0, "")
	server := "127.0.0.1:" + strings.Trim(l.awaitFile("port"), "servat .")

	socket := filepath.Join(l.witness, "socket")
	listener, err := net.Listen("unix", socket)
	l.must(err)
	onSocket := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, size)) })}
	var serving sync.WaitGroup
	serving.Go(func() { _ = onSocket.Serve(listener) })
	defer serving.Wait()
	defer func() { l.must(onSocket.Close()) }()

	toPort := freePort(t)
	toSocket := freePort(t)
	socks := freePort(t)
	u.hold("forwards", "ssh", "-T", "-o", "ExitOnForwardFailure yes", "-L", toPort+":"+server, "-L", toSocket+":"+socket, "-D", socks, "1.cvlab", "sh")
	for address, proxy := range map[string]*url.URL{toPort: nil, toSocket: nil, server: {Scheme: "socks5", Host: socks}} {
		c := http.Client{Timeout: time.Minute, Transport: &http.Transport{Proxy: http.ProxyURL(proxy), DisableKeepAlives: true}}
		resp, err := c.Get("http://" + address)
		l.must(err)
		n, err := io.Copy(io.Discard, resp.Body)
		if err = errors.Join(err, resp.Body.Close()); err != nil || n != size {
			t.Errorf("%s through proxy %v: %d bytes, %v", address, proxy, n, err)
		}
	}
}

func execCommands(t *testing.T, u *sshUser, m *machine) {
	l := u.lab
	if got := u.start("\x00\xff\n", "cvlab", "exec", "1", "--", "sh", "-c", `cat; echo "$0" >&2; exit 9`, "a  '$b'").want(9, `^a  '\$b'\n$`); got != "\x00\xff\n" {
		t.Errorf("cat printed %q", got)
	}
	u.start(strings.Repeat("unread\n", 1<<20), "cvlab", "exec", "1", "--", "true").want(0, "^$")
	u.start("", "cvlab", "exec", "1", "--", "no-such-program").want(127, "no-such-program")
	u.start("", "cvlab", "exec", "1", "ls").want(exitUsage, "Expected --")
	u.start("", "cvlab", "exec", "1", "ls", "-l").want(exitUsage, "Put -- before")

	interrupted := u.hold("interrupted", "cvlab", "exec", "1", "--", "sh")
	l.must(interrupted.cmd.Process.Signal(os.Interrupt))
	interrupted.want(130, "^$")
	l.awaitExit("interrupted")

	w := m.window("exec", "1", "--", "env", "PS1=ready> ", "sh", "-i") // as the administrator
	w.until("ready> ")
	w.typeIn("echo $COLOR; stty size\r")
	w.until("green\r\n24 80")
	w.resize(33, 101)
	w.typeUntil("stty size", "33 101\r\n")
	w.typeIn("exit 5\r")
	if code := w.code(); code != 5 {
		t.Errorf("exit code %d, want 5:\n%s", code, w.text())
	}
}

func restCommands(t *testing.T, m *machine) {
	for _, c := range []struct {
		request api.ExecRequest
		want    api.ExecResult
	}{
		{api.ExecRequest{Command: []string{"sh", "-c", "cat; echo $COLOR >&2; exit 3"}, Stdin: "in"}, api.ExecResult{ExitCode: 3, Stdout: "in", Stderr: "green\n"}},
		{api.ExecRequest{Command: []string{"true"}, Stdin: strings.Repeat("x", 1<<20)}, api.ExecResult{}},
		{api.ExecRequest{Command: []string{"sh", "-c", "yes | head -c 3000000"}}, api.ExecResult{Stdout: strings.Repeat("y\n", api.MaxExecOutput/2), Truncated: true}},
		{api.ExecRequest{Command: []string{"sleep", "600"}, Timeout: 1}, api.ExecResult{ExitCode: -1, TimedOut: true}},
	} {
		if got, err := m.client().Exec(t.Context(), 1, c.request); err != nil || got != c.want {
			t.Errorf("%q: got %.300s, %v", c.request.Command, fmt.Sprintf("%+v", got), err)
		}
	}
}

func browserShell(t *testing.T, m *machine) {
	l := m.lab
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	token, err := datadir.ReadToken(m.Dir)
	l.must(err)
	ws, _, err := websocket.Dial(ctx, "http://"+m.HTTP+"/api/queue/1/shell?rows=30&columns=90", &websocket.DialOptions{
		HTTPHeader: http.Header{"Authorization": {"Bearer " + token}}, Subprotocols: []string{terminal.Protocol},
	})
	l.must(err)
	defer func() { _ = ws.CloseNow() }()
	l.must(terminal.Say(ctx, ws, terminal.Control{Rows: 31, Columns: 91}))
	l.must(ws.Write(ctx, websocket.MessageBinary, []byte(`until [ "$(stty size)" = "31 91" ]; do sleep 0.1; done; echo is $COLOR; exit 6`+"\r")))
	var screen []byte
	for {
		kind, data, err := ws.Read(ctx)
		if err != nil {
			t.Fatalf("%v after %q", err, screen)
		}
		if kind == websocket.MessageText {
			if string(data) != `{"exit":{"code":6}}` || !bytes.Contains(screen, []byte("is green")) {
				t.Errorf("got %s after %q", data, screen)
			}
			return
		}
		screen = append(screen, data...)
	}
}

// On root's node, commands, file transfers and forwards have only the rights of the run's account.
func TestSSHUsesTheRunsAccount(t *testing.T) {
	needOpenSSH(t)
	if !isolated(t) {
		return
	}
	s := newSharedMachine(t, "ana")
	s.up(nil)
	l := s.lab
	ana := &sshUser{person: s.people["ana"], lab: l}
	ana.env = append(ana.env, "SHELL=/bin/sh")
	ana.configure()
	if got := ana.ssh("dev.cvlab", "id -un"); got != "ana\n" {
		t.Errorf("the session runs as %q", got)
	}

	private := filepath.Join(l.witness, "private")
	l.must(os.WriteFile(private, []byte("root's"), 0o600))
	ana.start("", "scp", "dev.cvlab:"+private, "copy").want(1, "(?i)permission denied")
	ana.start("", "scp", ".ssh/config", "dev.cvlab:upload").want(0, "")
	if got := ana.ssh("dev.cvlab", "stat -c %U upload"); got != "ana\n" {
		t.Errorf("an upload belongs to %q", got)
	}

	socket := filepath.Join(l.witness, "socket")
	listener, err := net.Listen("unix", socket)
	l.must(err)
	var serving sync.WaitGroup
	defer serving.Wait()
	defer func() { l.must(listener.Close()) }()
	serving.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_, _ = io.WriteString(conn, "hello") // checked by the reader
			_ = conn.Close()
		}
	})
	local := freePort(t)
	ana.start("", "ssh", "-N", "-L", local+":"+socket, "dev.cvlab")
	for mode, want := range map[os.FileMode]string{0o600: "", 0o666: "hello"} {
		l.must(os.Chmod(socket, mode))
		var conn net.Conn
		l.eventually(60*time.Second, "ssh to listen", func() bool {
			conn, err = net.Dial("tcp", local)
			return err == nil
		})
		got, _ := io.ReadAll(conn) // a rejected forward may reset the connection
		l.must(conn.Close())
		if string(got) != want {
			t.Errorf("root's socket with mode %v sent %q, want %q", mode, got, want)
		}
	}
}
