package lab

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
)

// DropAddress removes a host's address without notifying its processes.
func (m *Node) DropAddress(ctx context.Context) error {
	return ip(ctx, fmt.Sprintf("-n %s addr del %s/24 dev eth0", m.Host.space, m.Host.addr))
}

// AssignAddress assigns the host an address again. If another is set, the new address is 50 above
// the old one.
func (m *Node) AssignAddress(ctx context.Context, another bool) error {
	if another {
		dot := strings.LastIndexByte(m.Host.addr, '.')
		last := 0
		if _, err := fmt.Sscan(m.Host.addr[dot+1:], &last); err != nil {
			return fmt.Errorf("read the address %s: %w", m.Host.addr, err)
		}
		m.Host.addr = fmt.Sprintf("%s.%d", m.Host.addr[:dot], (last+50)%250)
		m.meet()
	}
	return ip(ctx, fmt.Sprintf("-n %s addr add %s/24 dev eth0", m.Host.space, m.Host.addr))
}

// DropIncoming makes m's host silently drop all packets from the given nodes.
func (m *Node) DropIncoming(ctx context.Context, from ...*Node) error {
	return m.nft(ctx, drop("input", "saddr", from))
}

// Isolate cuts m's host off from the given nodes in both directions. Packets in flight are silently
// dropped.
func (m *Node) Isolate(ctx context.Context, from ...*Node) error {
	return m.nft(ctx, drop("input", "saddr", from)+drop("output", "daddr", from))
}

// drop returns the nftables rules that drop one direction of the traffic between a host and others.
func drop(hook, side string, others []*Node) string {
	var addrs []string
	for _, o := range others {
		addrs = append(addrs, o.Host.addr)
	}
	return fmt.Sprintf("add table inet fault; add chain inet fault %[1]s { type filter hook %[1]s priority 0; policy accept; }; "+
		"add rule inet fault %[1]s ip %[2]s { %[3]s } drop; ", hook, side, strings.Join(addrs, ", "))
}

// Reconnect undoes DropIncoming and Isolate.
func (m *Node) Reconnect(ctx context.Context) error {
	return m.nft(ctx, "add table inet fault; delete table inet fault")
}

func (m *Node) nft(ctx context.Context, rules string) error {
	out, err := exec.CommandContext(ctx, "ip", "netns", "exec", m.Host.space, "nft", rules).CombinedOutput()
	if err != nil {
		return fmt.Errorf("nft on %s: %w: %s", m.Name, err, strings.TrimSpace(string(out)))
	}
	return nil
}

// Partition cuts every host on one side off from every host on the other.
func Partition(ctx context.Context, one, other []*Node) error {
	var all []error
	for _, m := range one {
		all = append(all, m.DropIncoming(ctx, other...))
	}
	for _, m := range other {
		all = append(all, m.DropIncoming(ctx, one...))
	}
	return errors.Join(all...)
}

// HealNetwork reconnects all nodes.
func (l *Cluster) HealNetwork(ctx context.Context) error {
	var all []error
	for _, m := range l.Nodes {
		all = append(all, m.Reconnect(ctx))
	}
	return errors.Join(all...)
}
