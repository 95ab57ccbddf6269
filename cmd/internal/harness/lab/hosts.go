package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
)

// Hosts returns the network's hosts, in the order in which nodes are placed on them.
func (h *Network) Hosts() []*Host { return h.all }

// Addr returns the host's IP address.
func (h *Host) Addr() string { return h.addr }

// Wrap returns a command line that runs argv on the host, or on this computer if h is nil. The
// program replaces the wrapper, and so keeps its process ID.
func (h *Host) Wrap(argv ...string) []string {
	if h == nil {
		return argv
	}
	return append([]string{"ip", "netns", "exec", h.space}, argv...)
}

// Limit limits the host's link in each direction, with a queue like that of a switch.
func (h *Host) Limit(ctx context.Context, megabits int) error {
	shape := fmt.Sprintf(" root tbf rate %dmbit burst 256kb latency 10ms", megabits)
	return errors.Join(
		Run(ctx, strings.Fields("tc qdisc replace dev "+h.cable+shape)...),
		Run(ctx, h.Wrap(strings.Fields("tc qdisc replace dev eth0"+shape)...)...))
}

// Sent returns the number of bytes that the host has sent, including packet headers.
func (h *Host) Sent() (int64, error) {
	text, err := os.ReadFile("/sys/class/net/" + h.cable + "/statistics/rx_bytes")
	if err != nil {
		return 0, fmt.Errorf("read the traffic of a host: %w", err)
	}
	return strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
}

// Hide makes dir appear empty to a running node and its jobs. The node must be on a Network, where
// it has its own mount namespace.
func (m *Node) Hide(ctx context.Context, dir string) error {
	if m.Host == nil {
		return fmt.Errorf("hide %s: %s has no mount namespace", dir, m.Name)
	}
	return Run(ctx, "nsenter", "--target", strconv.Itoa(m.Daemon().Process.Pid), "--mount", "mount", "-t", "tmpfs", "hidden", dir)
}

// Run runs a command. If it fails, the error includes its output.
func Run(ctx context.Context, argv ...string) error {
	if out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(argv, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}
