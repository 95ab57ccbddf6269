package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/ui/api"
)

// hosts simulates machines with their own network stack and firewall, as network namespaces
// connected by a bridge in a further namespace. It does not touch the real network.
type hosts struct {
	t   *testing.T
	dir string
	all []*host
}

// host is one simulated machine and its node, if running.
type host struct {
	of                *hosts
	name, space, addr string
	cmd               *processes.Process
	ended             chan struct{}
}

// newHosts creates n hosts named m1, m2 and so on.
func newHosts(t *testing.T, n int) *hosts {
	t.Helper()
	needs.Root(t)
	needs.Program(t, "ip", "iproute2")
	needs.Program(t, "nft", "nftables")
	h := &hosts{t: t, dir: t.TempDir()}
	hub := fmt.Sprintf("cvt%d-hub", os.Getpid())
	h.space(hub)
	h.ip("-n", hub, "link", "add", "br0", "type", "bridge")
	h.ip("-n", hub, "link", "set", "br0", "up")
	for i := 1; i <= n; i++ {
		x := &host{of: h, name: "m" + strconv.Itoa(i), space: fmt.Sprintf("cvt%d-%d", os.Getpid(), i), addr: fmt.Sprintf("10.77.0.%d", 40+i)}
		h.all = append(h.all, x)
		h.space(x.space)
		port := "port" + strconv.Itoa(i)
		h.ip("-n", hub, "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", x.space)
		h.ip("-n", hub, "link", "set", port, "master", "br0", "up")
		h.ip("-n", x.space, "addr", "add", x.addr+"/24", "dev", "eth0")
		h.ip("-n", x.space, "link", "set", "lo", "up")
		h.ip("-n", x.space, "link", "set", "eth0", "up")
	}
	return h
}

func (h *hosts) space(name string) {
	h.t.Helper()
	h.ip("netns", "add", name)
	h.t.Cleanup(func() {
		if out, err := exec.Command("ip", "netns", "del", name).CombinedOutput(); err != nil {
			h.t.Errorf("remove namespace %s: %v: %s", name, err, out)
		}
	})
}

func (h *hosts) ip(args ...string) {
	h.t.Helper()
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		h.t.Fatalf("ip %v: %v: %s", args, err, out)
	}
}

// closeFirewall blocks all inbound traffic except ssh, replies and the ports in open, like a fresh
// firewalld installation.
func (x *host) closeFirewall(open ...string) {
	x.of.t.Helper()
	more := ""
	for _, ports := range open {
		more += "; add rule inet wall in " + ports + " accept"
	}
	x.of.ip("netns", "exec", x.space, "nft", "add table inet wall; add chain inet wall in { type filter hook input priority 0; policy drop; }; "+
		"add rule inet wall in ct state established,related accept; add rule inet wall in iif lo accept; add rule inet wall in tcp dport 22 accept"+more)
}

func (x *host) openFirewall() {
	x.of.t.Helper()
	x.of.ip("netns", "exec", x.space, "nft", "delete table inet wall")
}

func (x *host) dir() string { return filepath.Join(x.of.dir, x.name) }

// start runs the node until the test ends. Its terminal output is captured in said.
func (x *host) start(env []string, args ...string) {
	t := x.of.t
	t.Helper()
	args = append([]string{"netns", "exec", x.space, testProgram.path}, append(args, "--data", x.dir(), "--name", x.name, "--sim-gpus", "2")...)
	cmd := exec.Command("ip", args...)
	cmd.Env = append(processes.Environment(), env...)
	p, err := processes.Start(cmd, x.dir()+".log")
	if err != nil {
		t.Fatal(err)
	}
	x.cmd, x.ended = p, p.Ended
	t.Cleanup(func() {
		x.kill()
		if err := processes.EndSupervisors(x.dir()); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			said := strings.Split(x.said(), "\n")
			t.Logf("%s said:\n%s", x.name, strings.Join(said[max(0, len(said)-30):], "\n"))
		}
	})
}

// kill stops the node abruptly, as in a power loss.
func (x *host) kill() {
	_ = x.cmd.Process.Kill() // it may have exited already
	<-x.ended
}

func (x *host) said() string {
	text, err := os.ReadFile(x.dir() + ".log")
	if err != nil {
		return ""
	}
	return string(text)
}

// try runs a client command on the host.
func (x *host) try(args ...string) (stdout string, err error) {
	cmd := exec.CommandContext(x.of.t.Context(), "ip", append([]string{"netns", "exec", x.space, testProgram.path}, args...)...)
	cmd.Env = append(processes.Environment(), "CVLAB_DATA_DIR="+x.dir())
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("cvlab %v on %s: %w: %s", args, x.name, err, errs.String())
	}
	return out.String(), nil
}

func (x *host) must(args ...string) string {
	x.of.t.Helper()
	out, err := x.try(args...)
	if err != nil {
		x.of.t.Fatal(err)
	}
	return out
}

// cluster returns the cluster status reported by the host, or the zero value if it does not
// respond.
func (x *host) cluster() (s api.ClusterStatus) {
	if out, err := x.try("cluster", "--json"); err == nil {
		if err := json.Unmarshal([]byte(out), &s); err != nil {
			x.of.t.Errorf("cluster on %s: %v", x.name, err)
		}
	}
	return s
}

// member returns the host's view of the named node.
func (x *host) member(name string) api.ClusterNode {
	for _, n := range x.cluster().Nodes {
		if n.Name == name {
			return n
		}
	}
	return api.ClusterNode{}
}

func (h *hosts) eventually(limit time.Duration, what string, holds func() bool) {
	h.t.Helper()
	began := time.Now()
	(&lab{t: h.t}).eventually(limit, what, holds)
	h.t.Logf("after %.1f s: %s", time.Since(began).Seconds(), what)
}
