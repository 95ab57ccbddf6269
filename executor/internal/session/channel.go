package session

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/sshclient"
)

// Exit codes of a command that could not be started, as in a shell.
const (
	codeNotExecutable = 126
	codeNotFound      = 127
)

// maxSFTPRead is the most that one SFTP read returns, as in OpenSSH. Some clients, such as sshfs,
// take a short read for the end of the file.
const maxSFTPRead = 255 << 10

// channel is a session channel (RFC 4254, section 6), which runs one shell, command or subsystem.
// Only the goroutine in serve changes its fields.
type channel struct {
	ssh.Channel
	server      *server
	env         environment
	terminal    *terminal // nil if the client requested none
	started     bool
	child       *child
	pipes       [3]*os.File // this process's ends of the child's streams, if it has no terminal
	killOnClose bool        // the child is killed when the channel closes
}

// serve handles requests until the channel is closed.
func (c *channel) serve(ctx context.Context, requests <-chan *ssh.Request) {
	defer c.hangUp()
	ended := c.server.ended
	for {
		select {
		case <-ended:
			ended = nil
			if c.terminal != nil {
				c.server.work.Go(func() { c.say("\r\ncvlab: the run has ended") })
			}
		case r, ok := <-requests:
			if !ok {
				return
			}
			run, ok := c.handle(ctx, r)
			_ = r.Reply(ok, nil) // the channel may be closed
			if run != nil {      // only now, because the reply must precede the exit status
				c.started = true
				c.server.activity.use(time.Now())
				c.server.work.Go(func() { c.exit(run()) })
			}
		}
	}
}

// handle applies a request and reports whether it succeeded. If the request starts something, run
// serves it and returns its exit code.
func (c *channel) handle(ctx context.Context, r *ssh.Request) (run func() int, ok bool) {
	var word struct{ Value string }
	switch r.Type {
	case "window-change":
		return nil, c.terminal != nil && c.terminal.change(r.Payload) == nil
	case "signal":
		if c.child == nil || ssh.Unmarshal(r.Payload, &word) != nil {
			return nil, false
		}
		sig := unix.SignalNum("SIG" + word.Value)
		return nil, sig != 0 && c.server.children.signal(c.child, sig)
	}
	if c.started {
		return nil, false
	}
	switch r.Type {
	case "env":
		return nil, c.setenv(r.Payload)
	case "pty-req":
		return nil, c.requestTerminal(r.Payload)
	case "auth-agent-req@openssh.com":
		path := c.server.agent(ctx)
		if path != "" {
			c.env = c.env.with("SSH_AUTH_SOCK", path)
		}
		return nil, path != ""
	case "shell":
		// Not a login shell: the run's environment already includes the login's, and /etc/profile
		// would reset PATH.
		run = c.start([]string{c.server.env.get("SHELL")})
	case "exec":
		if ssh.Unmarshal(r.Payload, &word) != nil {
			return nil, false
		}
		argv, exact := sshclient.Argv(word.Value)
		c.killOnClose = exact && c.terminal == nil
		if !exact {
			argv = []string{c.server.env.get("SHELL"), "-c", word.Value}
		}
		run = c.start(argv)
	case "subsystem":
		if ssh.Unmarshal(r.Payload, &word) == nil && word.Value == "sftp" {
			run = c.serveSFTP
		}
	}
	return run, run != nil
}

// setenv accepts any variable except those that identify the run's processes, since the client can
// run any command anyway.
func (c *channel) setenv(payload []byte) bool {
	var v struct{ Name, Value string }
	if ssh.Unmarshal(payload, &v) != nil || v.Name == "" || strings.ContainsAny(v.Name, "=\x00") || strings.ContainsRune(v.Value, 0) {
		return false
	}
	if strings.HasPrefix(v.Name, "CVLAB_") && strings.HasSuffix(v.Name, "_MARK") {
		return false
	}
	c.env = c.env.with(v.Name, v.Value)
	return true
}

func (c *channel) requestTerminal(payload []byte) bool {
	if c.terminal != nil {
		return false
	}
	t, err := openTerminal(payload)
	if err != nil {
		return false
	}
	c.terminal = t
	c.env = c.env.with("SSH_TTY", t.slave.Name())
	if t.name != "" {
		c.env = c.env.with("TERM", t.name)
	}
	return true
}

// start starts a program. The returned function copies its streams and returns its exit code.
func (c *channel) start(argv []string) (run func() int) {
	path, err := c.env.lookPath(argv[0])
	switch t := c.terminal; {
	case err != nil:
	case t != nil:
		c.child, err = c.server.children.start(path, argv, c.env, [3]*os.File{t.slave, t.slave, t.slave}, true)
		closeAll(t.slave)
		run = c.copyTerminal
	default:
		c.child, c.pipes, err = c.server.children.startPiped(path, argv, c.env)
		run = c.copyPipes
	}
	if err == nil {
		return run
	}
	return func() int {
		c.say(fmt.Sprintf("cvlab: cannot run %q: %v", argv[0], err))
		if errors.Is(err, errNotInPath) || errors.Is(err, fs.ErrNotExist) {
			return codeNotFound
		}
		return codeNotExecutable
	}
}

// copyPipes returns once the child has exited and its output is complete. As with sshd, a
// background process delays that unless its output is redirected.
func (c *channel) copyPipes() int {
	meter := func(w io.Writer) io.Writer { return c.server.activity.meter(w, false) }
	// Each copy ends when either side closes, which is not an error.
	c.server.work.Go(func() {
		_, _ = io.Copy(meter(c.pipes[0]), c.Channel)
		closeAll(c.pipes[0])
		_, _ = io.Copy(io.Discard, c.Channel) // a client may block until it has sent all input
	})
	var output sync.WaitGroup
	output.Go(func() { _, _ = io.Copy(meter(c.Stderr()), c.pipes[2]) })
	_, _ = io.Copy(meter(c.Channel), c.pipes[1])
	output.Wait()
	return c.wait()
}

// copyTerminal returns once the child has exited, even if other processes still use its terminal.
func (c *channel) copyTerminal() int {
	t := c.terminal
	c.server.work.Go(func() { _, _ = io.Copy(c.server.activity.meter(t.master, true), c.Channel) })
	var output sync.WaitGroup
	output.Go(func() { t.copyOutput(c.server.activity.meter(c.Channel, true)) })
	code := c.wait()
	t.finish()
	output.Wait()
	return code
}

// wait returns the child's exit code, or -1 if the connection ends first.
func (c *channel) wait() int {
	select {
	case <-c.child.exited:
		return c.child.code
	case <-c.server.closed:
		return -1
	}
}

func (c *channel) serveSFTP() int {
	stream := struct {
		io.Reader
		io.Writer
		io.Closer
	}{io.TeeReader(c.Channel, c.server.activity.meter(io.Discard, false)), c.server.activity.meter(c.Channel, false), c.Channel}
	server, err := sftp.NewServer(stream, sftp.WithMaxTxPacket(maxSFTPRead))
	if err == nil {
		err = server.Serve()
	}
	if err != nil {
		c.say(fmt.Sprintf("cvlab: sftp: %v", err))
		return 1
	}
	return 0
}

// say writes a line to the client's standard error, if it is still connected.
func (c *channel) say(line string) {
	if c.terminal != nil {
		line += "\r"
	}
	_, _ = io.WriteString(c.Stderr(), line+"\n")
}

// exit reports an exit code and closes the channel, which the client may already have done.
func (c *channel) exit(code int) {
	_ = c.CloseWrite()
	if code >= 0 {
		_, _ = c.SendRequest("exit-status", false, ssh.Marshal(struct{ Code uint32 }{uint32(code)}))
	}
	_ = c.Close()
}

// hangUp releases a closed channel. A program with a terminal gets SIGHUP. Others continue, as with
// sshd, because editors start their servers that way.
func (c *channel) hangUp() {
	if c.killOnClose && c.child != nil {
		c.server.children.signal(c.child, unix.SIGKILL)
	}
	if t := c.terminal; t != nil {
		closeAll(t.master, t.slave)
	}
	closeAll(c.pipes[:]...)
}
