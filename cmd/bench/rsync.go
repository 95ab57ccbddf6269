package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/deveronica/cvlab/executor/lib/processes"
)

// rsyncServers are what rsync copies to on this computer: its own daemon, which sends in the clear, and, where there is one, an sshd, which is how
// labs copy between machines.
type rsyncServers struct {
	dir      string
	rsync    string // address of the daemon
	ssh      string // port of the sshd
	kinds    []string
	commands []*exec.Cmd
	clients  map[string]time.Duration // processor time, by kind
}

const (
	plainRsync = "rsync, not encrypted"
	sshRsync   = "rsync over ssh"
	sshdPath   = "/usr/sbin/sshd"
)

func startRsync(ctx context.Context, dir string) (*rsyncServers, error) {
	s := &rsyncServers{dir: dir, kinds: []string{plainRsync}, clients: map[string]time.Duration{}}
	if err := os.MkdirAll(filepath.Join(dir, "to"), 0o700); err != nil {
		return nil, fmt.Errorf("start rsync: %w", err)
	}
	addr, err := processes.FreeAddress()
	if err != nil {
		return nil, err
	}
	_, port, _ := net.SplitHostPort(addr) // just made
	s.rsync = addr
	conf := fmt.Sprintf("address=127.0.0.1\nport=%s\nuse chroot=no\n[to]\npath=%s/to\nread only=no\nuid=%d\ngid=%d\n", port, dir, os.Getuid(), os.Getgid())
	if err := os.WriteFile(filepath.Join(dir, "rsyncd.conf"), []byte(conf), 0o600); err != nil {
		return nil, fmt.Errorf("start rsync: %w", err)
	}
	if err := s.start(addr, "rsync", "--daemon", "--no-detach", "--config="+filepath.Join(dir, "rsyncd.conf")); err != nil {
		return nil, errors.Join(err, s.end())
	}
	if _, err := exec.LookPath(sshdPath); err != nil {
		return s, nil
	}
	if err := s.startSSH(ctx); err != nil {
		return nil, errors.Join(err, s.end())
	}
	return s, nil
}

func (s *rsyncServers) startSSH(ctx context.Context) error {
	addr, err := processes.FreeAddress()
	if err != nil {
		return err
	}
	_, s.ssh, _ = net.SplitHostPort(addr) // just made
	if err := s.prepareSSH(ctx); err != nil {
		return err
	}
	argv := s.sshd(addr)
	if err := s.start(addr, argv[0], argv[1:]...); err != nil {
		return err
	}
	s.kinds = append(s.kinds, sshRsync)
	return nil
}

// prepareSSH creates the key that both ends use, and the directory that sshd requires.
func (s *rsyncServers) prepareSSH(ctx context.Context) error {
	if out, err := exec.CommandContext(ctx, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", s.key()).CombinedOutput(); err != nil {
		return fmt.Errorf("create an ssh key: %w: %s", err, out)
	}
	if os.Getuid() == 0 {
		if err := os.MkdirAll("/run/sshd", 0o755); err != nil {
			return fmt.Errorf("start sshd: %w", err)
		}
	}
	return nil
}

func (s *rsyncServers) key() string { return filepath.Join(s.dir, "key") }

// sshd returns the command line of a server that listens on addr and accepts only the key.
func (s *rsyncServers) sshd(addr string) []string {
	return []string{
		sshdPath, "-D", "-e", "-f", "/dev/null", "-h", s.key(), "-o", "ListenAddress=" + addr, "-o", "AuthorizedKeysFile=" + s.key() + ".pub",
		"-o", "PasswordAuthentication=no", "-o", "StrictModes=no", "-o", "UsePAM=no", "-o", "PidFile=none",
	}
}

// shell returns the ssh command with which rsync reaches such a server.
func (s *rsyncServers) shell(port string) string {
	return fmt.Sprintf("ssh -F /dev/null -p %s -i %s -o IdentitiesOnly=yes -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR", port, s.key())
}

// start starts a server and waits until it answers.
func (s *rsyncServers) start(addr, name string, args ...string) error {
	c := exec.Command(name, args...)
	if err := c.Start(); err != nil {
		return fmt.Errorf("start %s: %w", name, err)
	}
	s.commands = append(s.commands, c)
	for range 500 {
		if conn, err := net.Dial("tcp", addr); err == nil {
			return conn.Close()
		}
		<-time.After(10 * time.Millisecond)
	}
	return fmt.Errorf("start %s: no response", name)
}

func (s *rsyncServers) end() error {
	for _, c := range s.commands {
		_ = c.Process.Kill() // it may have ended already
		_ = c.Wait()
	}
	return nil
}

// spent gives the seconds of processor time that all copies have taken at both ends, by kind.
func (s *rsyncServers) spent() map[string]float64 {
	all := map[string]float64{}
	for i, kind := range s.kinds {
		server, _ := measureProcess(s.commands[i].Process.Pid) // one that is gone has failed a copy
		all[kind] = (s.clients[kind] + server.children).Seconds()
	}
	return all
}

func (s *rsyncServers) copyOnce(ctx context.Context, kind, file string) (ms float64, err error) {
	if err := os.RemoveAll(filepath.Join(s.dir, "to", filepath.Base(file))); err != nil {
		return 0, fmt.Errorf("remove the last copy: %w", err)
	}
	args := []string{"-a", "--whole-file", file, "rsync://" + s.rsync + "/to/"}
	if kind == sshRsync {
		args = []string{"-a", "--whole-file", "-e", s.shell(s.ssh), file, "127.0.0.1:" + filepath.Join(s.dir, "to") + "/"}
	}
	began := time.Now()
	c := exec.CommandContext(ctx, "rsync", args...)
	if out, err := c.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("%w: %s", err, out)
	}
	s.clients[kind] += c.ProcessState.UserTime() + c.ProcessState.SystemTime()
	return float64(time.Since(began).Microseconds()) / 1000, nil
}
