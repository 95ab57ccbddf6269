//go:build full

package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// runTool runs a program, and returns the CPU time that it and its children have used.
func runTool(b *testing.B, name string, args ...string) time.Duration {
	b.Helper()
	cmd := exec.CommandContext(b.Context(), name, args...)
	if out, err := cmd.CombinedOutput(); err != nil {
		b.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}

// copyTime returns how long cp -r takes for a directory.
func copyTime(b *testing.B, source string) time.Duration {
	into := b.TempDir()
	defer os.RemoveAll(into)
	runTool(b, "sync", "-f", source)
	began := time.Now()
	runTool(b, "cp", "-r", source, into)
	return time.Since(began)
}

// rsyncCost copies a directory through a private sshd, and returns the CPU time of both ends and
// the elapsed time.
func rsyncCost(b *testing.B, source string, options ...string) (cpu, took time.Duration) {
	needs.Root(b)
	dir := b.TempDir()
	defer os.RemoveAll(dir)
	key := filepath.Join(dir, "key")
	runTool(b, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
	runTool(b, "mkdir", "-p", "/run/sshd") // sshd requires it
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		b.Fatal(err)
	}
	defer listener.Close()
	// With -i, sshd serves one connection and exits, so its CPU time includes the receiver's.
	sshd := exec.CommandContext(b.Context(), needs.Program(b, "sshd", "openssh-server"), "-i", "-f", os.DevNull, "-h", key,
		"-o", "AuthorizedKeysFile="+key+".pub", "-o", "StrictModes=no", "-o", "AuthenticationMethods=publickey")
	var server errgroup.Group
	server.Go(func() error {
		conn, err := listener.AcceptTCP()
		if err != nil {
			return err
		}
		defer conn.Close()
		socket, err := conn.File()
		if err != nil {
			return err
		}
		defer socket.Close()
		sshd.Stdin, sshd.Stdout = socket, socket
		return sshd.Run()
	})
	ssh := fmt.Sprintf("ssh -F none -p %d -i %s -o IdentitiesOnly=yes -o IdentityAgent=none -o BatchMode=yes -o StrictHostKeyChecking=accept-new -o UserKnownHostsFile=%s/hosts",
		listener.Addr().(*net.TCPAddr).Port, key, dir)
	began := time.Now()
	client := runTool(b, needs.Program(b, "rsync", "rsync"), append(options, "-a", "-e", ssh, source, "127.0.0.1:"+dir)...)
	took = time.Since(began)
	if err := server.Wait(); sshd.ProcessState == nil { // it exits with 255 after a disconnect
		b.Fatal(err)
	}
	return client + sshd.ProcessState.UserTime() + sshd.ProcessState.SystemTime(), took
}

// diskMiB returns the disk use of a directory. A file with several names counts once.
func diskMiB(b *testing.B, dir string) (size int) {
	out, failed := exec.CommandContext(b.Context(), "du", "-sm", dir).Output() // files may vanish
	if _, err := fmt.Sscan(string(out), &size); err != nil {
		b.Fatalf("du %s: %v, %v", dir, failed, err)
	}
	return size
}

func loopbackMiB(b *testing.B) float64 { return procField(b, "/proc/net/dev", " lo:", 0) / (1 << 20) }

// procField returns the number at an index among the fields that follow a label in a file.
func procField(b *testing.B, file, label string, index int) float64 {
	text, err := os.ReadFile(file)
	_, rest, found := strings.Cut(string(text), label)
	if !found {
		b.Fatalf("%s has no %q: %v", file, label, err)
	}
	value, err := strconv.ParseFloat(strings.Fields(rest)[index], 64)
	if err != nil {
		b.Fatal(err)
	}
	return value
}
