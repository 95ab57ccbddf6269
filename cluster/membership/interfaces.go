package membership

import (
	"cmp"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
)

// OwnAddresses lists the addresses at which other machines may reach this one, likeliest first:
// Ethernet before InfiniBand, which not all machines have, and both before bridges and tunnels,
// which lead to containers and elsewhere. likely is the number of addresses before that last group.
func OwnAddresses() (all []netip.Addr, likely int) {
	cards, err := net.Interfaces()
	if err != nil {
		return nil, 0
	}
	type address struct {
		netip.Addr
		rank int
	}
	var found []address
	for _, card := range cards {
		rank := unlikely("/sys/class/net", card.Name)
		for _, ip := range addressesOf(card) {
			found = append(found, address{ip, rank})
		}
	}
	slices.SortStableFunc(found, func(a, b address) int {
		return cmp.Or(cmp.Compare(a.rank/elsewhere, b.rank/elsewhere), cmp.Compare(a.BitLen(), b.BitLen()), cmp.Compare(a.rank, b.rank))
	})
	for _, a := range found {
		all = append(all, a.Addr)
		if a.rank < elsewhere {
			likely++
		}
	}
	return all, likely
}

func addressesOf(card net.Interface) []netip.Addr {
	list, err := card.Addrs()
	if err != nil || card.Flags&net.FlagUp == 0 {
		return nil
	}
	var all []netip.Addr
	for _, a := range list {
		n, ok := a.(*net.IPNet)
		if !ok {
			continue
		}
		if ip, ok := netip.AddrFromSlice(n.IP); ok && !ip.Unmap().IsLoopback() && !ip.Unmap().IsLinkLocalUnicast() {
			all = append(all, ip.Unmap())
		}
	}
	return all
}

// Interface ranks, from most to least likely to reach other machines.
const (
	wired     = iota
	special   // not Ethernet, such as InfiniBand
	pretended // of a container or VM, or a bridge over a NIC
	elsewhere
)

// unlikely ranks an interface by its attributes in sysfs. dir is /sys/class/net.
func unlikely(dir, name string) int {
	is := func(parts ...string) bool {
		_, err := os.Stat(filepath.Join(append([]string{dir}, parts...)...))
		return err == nil
	}
	kind, err := os.ReadFile(filepath.Join(dir, name, "type"))
	const ethernet = "1\n"
	switch {
	case is(name, "device") && string(kind) == ethernet:
		return wired
	case is(name, "device"):
		return special
	case is(name, "bridge"):
		ports, err := os.ReadDir(filepath.Join(dir, name, "brif"))
		if err == nil && slices.ContainsFunc(ports, func(p os.DirEntry) bool { return is(p.Name(), "device") }) {
			return pretended
		}
		return elsewhere
	case err == nil && string(kind) != ethernet:
		return elsewhere
	}
	return pretended
}
