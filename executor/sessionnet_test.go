//go:build full

package executor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// shortDir returns a directory whose path is short enough for sockets.
func shortDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "s")
	check(t, err)
	t.Cleanup(func() { check(t, os.RemoveAll(dir)) })
	return dir
}

// roundTrip checks a forward from dial to l. The server replies only after the end of its input.
func roundTrip(t *testing.T, l net.Listener, dial func(network, address string) (net.Conn, error)) {
	t.Helper()
	served := make(chan error, 1)
	go func() {
		conn, err := l.Accept()
		if err == nil {
			data, readErr := io.ReadAll(conn)
			_, err = conn.Write(bytes.ToUpper(data))
			err = errors.Join(err, readErr)
			_ = conn.Close() // a channel returns io.EOF if the peer was faster
		}
		served <- err
	}()
	conn, err := dial(l.Addr().Network(), l.Addr().String())
	check(t, err)
	defer func() { _ = conn.Close() }()
	_, err = io.WriteString(conn, "hello")
	check(t, errors.Join(err, conn.(interface{ CloseWrite() error }).CloseWrite()))
	if reply, err := io.ReadAll(conn); err != nil || string(reply) != "HELLO" {
		t.Errorf("through %s: %q, %v", l.Addr(), reply, err)
	}
	check(t, errors.Join(<-served, l.Close()))
}

func TestSessionForwards(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.startHost("")
	client := b.connect()
	socket := filepath.Join(shortDir(t), "socket")
	for network, address := range map[string]string{"tcp": "127.0.0.1:0", "unix": socket} {
		l, err := net.Listen(network, address)
		check(t, err)
		roundTrip(t, l, client.Dial)
		l, err = client.Listen(network, address)
		check(t, err)
		if info, err := os.Stat(socket); network == "unix" && (err != nil || info.Mode().Perm() != 0o600) {
			t.Errorf("the forwarded socket is not private: %v, %v", info, err)
		}
		roundTrip(t, l, net.Dial)
	}
	if _, err := client.Dial("unix", socket); err == nil || !strings.Contains(err.Error(), "no such file") {
		t.Errorf("connecting to a canceled forward: %v", err)
	}
	l, err := client.Listen("tcp", "0.0.0.0:0")
	check(t, err)
	table, err := os.ReadFile("/proc/net/tcp")
	check(t, err)
	if loopback := fmt.Sprintf("0100007F:%04X 00000000:0000 0A", l.Addr().(*net.TCPAddr).Port); !bytes.Contains(table, []byte(loopback)) {
		t.Errorf("%s does not listen on the loopback address", l.Addr())
	}
}

// serveSessions connects each client of a loopback port to attempt 1-1, as a node would.
func (b *bench) serveSessions() (port int) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(b.t, err)
	context.AfterFunc(b.t.Context(), func() { _ = l.Close() })
	copyAndClose := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for outside, err := l.Accept(); err == nil; outside, err = l.Accept() {
			inside, err := b.Session(b.t.Context(), "1-1")
			if err != nil {
				_ = outside.Close()
				continue
			}
			go copyAndClose(inside, outside)
			go copyAndClose(outside, inside)
		}
	}()
	return l.Addr().(*net.TCPAddr).Port
}

func TestSessionWithOpenSSH(t *testing.T) {
	needs.Slow(t)
	needs.Program(t, "ssh", "openssh-client")
	needs.Program(t, "rsync", "rsync")
	t.Parallel()
	b := newBench(t)
	b.startHost("")
	dir := shortDir(t)
	config := fmt.Appendf(nil, "HostName 127.0.0.1\nPort %d\nStrictHostKeyChecking no\nUserKnownHostsFile /dev/null\nLogLevel ERROR\nBatchMode yes\n", b.serveSessions())
	check(t, os.WriteFile(dir+"/config", config, 0o600))
	const script = `
		ssh -F config run 'exit 42' || echo code $?
		echo 'echo piped' | ssh -F config -T run
		ssh -F config -tt run 'test -t 0 && echo terminal' | tr -d '\r'
		mkdir -p tree/sub; seq 300000 >tree/sub/data; printf x >'tree/한 글'; chmod 750 tree/sub/data
		scp -F config -rp tree run:; scp -F config -rp run:tree by-scp; diff -r tree by-scp; stat -c %a by-scp/sub/data
		printf '%s\n' 'put tree/sub/data a' 'rename a b' 'ln -s b c' 'get c by-sftp' 'df' | sftp -F config -b - run >/dev/null
		cmp tree/sub/data by-sftp; ssh -F config run readlink c
		rsync -a -e 'ssh -F config' tree/ run:synced; rsync -a -e 'ssh -F config' run:synced/ by-rsync; diff -r tree by-rsync
		ssh-keygen -q -t ed25519 -N '' -C forwarded -f key
		ssh-agent sh -c 'ssh-add -q key; ssh -F config -A run ssh-add -L' | cut -d' ' -f3`
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-ec", script)
	cmd.Dir = dir
	cmd.WaitDelay = time.Second
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != "code 42\npiped\nterminal\n750\nb\nforwarded\n" {
		t.Errorf("%v\n%s", err, out)
	}
}
