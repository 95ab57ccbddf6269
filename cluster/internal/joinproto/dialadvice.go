package joinproto

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/fsm/message"
)

// DialAdvice explains why a dial to addr failed, and what the user can check.
func DialAdvice(addr string, err error) error {
	refusal, isRefusal := errors.AsType[*mesh.RefusedError](err)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("join %s: nothing is listening there; check that cvlab is running on that machine and that this is its mesh port (default 8001): %w", addr, err)
	case isRefusal && refusal.PeerCluster == "":
		return fmt.Errorf("join %s: that machine is not in a cluster; run cvlab up there to create one: %w", addr, err)
	}
	host, port, _ := net.SplitHostPort(addr)
	if _, unknown := errors.AsType[*net.DNSError](err); unknown {
		return message.Err("cluster.join_unknown_name", "host", host).Because(err)
	}
	if errors.Is(err, syscall.ENETUNREACH) {
		return message.Err("cluster.join_no_route", "address", addr, "host", host).Because(err)
	}
	if strings.Contains(err.Error(), "no application protocol") || isPlain(err) {
		return message.Err("cluster.join_not_mesh", "address", addr).Because(err)
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, syscall.ETIMEDOUT) || errors.Is(err, syscall.EHOSTUNREACH) {
		ports := []string{port + "/tcp"}
		if port == "8001" {
			ports = []string{"8000/tcp", "8001/tcp", "8002/tcp", "8002/udp"}
		}
		return message.Err("cluster.join_no_answer", "address", addr, "ufw", membership.PortCommand(false, ports), "firewalld", membership.PortCommand(true, ports)).Because(err)
	}
	return fmt.Errorf("join %s: %w", addr, err)
}

// isPlain reports whether err indicates that the remote end responded but does not speak TLS.
func isPlain(err error) bool {
	_, is := errors.AsType[tls.RecordHeaderError](err)
	return is
}
