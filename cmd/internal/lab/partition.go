package lab

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
)

// DropAddress takes a host's address away; nothing on it is told.
func (m *Node) DropAddress(ctx context.Context) error {
	return ip(ctx, fmt.Sprintf("-n %s addr del %s/24 dev eth0", m.Host.space, m.Host.addr))
}

// AssignAddress gives a host an address again, another one if it is to move. New ones lie 50 above the old ones.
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

// DropIncoming makes a host lose, without a word, all that comes from others.
func (m *Node) DropIncoming(ctx context.Context, from ...*Node) error {
	return m.nft(ctx, drop("input", "saddr", from))
}

// Isolate cuts a host off others, in both directions. What is under way is lost without a word.
func (m *Node) Isolate(ctx context.Context, from ...*Node) error {
	return m.nft(ctx, drop("input", "saddr", from)+drop("output", "daddr", from))
}

// drop gives the rules that lose one direction of what goes between a host and others.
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

// Partition cuts every host of one side off every host of the other.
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
