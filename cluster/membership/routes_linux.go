package membership

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// sourceOutward returns the address of the default route's interface, preferring IPv4 to IPv6. A
// VPN usually has its own routing table, or two routes that each cover half of the default; both
// are ignored.
func sourceOutward() netip.Addr {
	for _, family := range []int{syscall.AF_INET, syscall.AF_INET6} {
		routes, err := syscall.NetlinkRIB(syscall.RTM_GETROUTE, family)
		if err != nil {
			continue
		}
		if ip := defaultSource(routes, func(index int) []netip.Addr {
			card, err := net.InterfaceByIndex(index)
			if err != nil {
				return nil
			}
			return addressesOf(*card)
		}); ip.IsValid() {
			return ip
		}
	}
	return netip.Addr{}
}

// defaultSource returns the default route's source address from a netlink dump of the routes.
func defaultSource(list []byte, addresses func(index int) []netip.Addr) (source netip.Addr) {
	messages, err := syscall.ParseNetlinkMessage(list)
	if err != nil {
		return source
	}
	best := ^uint32(0)
	for i := range messages {
		m := &messages[i]
		// A struct rtmsg starts with: family, destination length, source length, TOS, table.
		if m.Header.Type != syscall.RTM_NEWROUTE || len(m.Data) < syscall.SizeofRtMsg || m.Data[1] != 0 || m.Data[4] != syscall.RT_TABLE_MAIN {
			continue
		}
		attributes, err := syscall.ParseNetlinkRouteAttr(m)
		if err != nil {
			continue
		}
		var preferred netip.Addr
		index := 0
		metric := uint32(0)
		for _, a := range attributes {
			switch {
			case a.Attr.Type == syscall.RTA_PREFSRC:
				preferred, _ = netip.AddrFromSlice(a.Value)
			case a.Attr.Type == syscall.RTA_OIF && len(a.Value) == 4:
				index = int(binary.NativeEndian.Uint32(a.Value))
			case a.Attr.Type == syscall.RTA_PRIORITY && len(a.Value) == 4:
				metric = binary.NativeEndian.Uint32(a.Value)
			}
		}
		if source.IsValid() && metric >= best {
			continue
		}
		if !preferred.IsValid() {
			for _, ip := range addresses(index) {
				if ip.Is4() == (m.Data[0] == syscall.AF_INET) {
					preferred = ip
					break
				}
			}
		}
		if preferred.IsValid() {
			source = preferred
			best = metric
		}
	}
	return source
}

// AddressChanges returns a channel that signals changes to this machine's addresses or routes until
// ctx is done. The caller must then call wait. If the kernel does not provide notifications, the
// channel never fires.
func AddressChanges(ctx context.Context) (news <-chan struct{}, wait func()) {
	told := make(chan struct{}, 1)
	socket, err := listenForAddresses()
	if err != nil {
		return told, func() {}
	}
	stop := context.AfterFunc(ctx, func() { _ = socket.SetReadDeadline(time.Unix(1, 0)) })
	var reading sync.WaitGroup
	reading.Go(func() {
		defer socket.Close()
		defer stop()
		// The content of a message is irrelevant. A buffer overflow error also signals a change.
		for buffer := make([]byte, 1<<16); ; {
			if _, err := socket.Read(buffer); err != nil && !errors.Is(err, syscall.ENOBUFS) {
				return
			}
			select {
			case told <- struct{}{}:
			default:
			}
		}
	})
	return told, reading.Wait
}

// Bitmask of the netlink multicast groups RTNLGRP_IPV4_IFADDR, RTNLGRP_IPV4_ROUTE,
// RTNLGRP_IPV6_IFADDR and RTNLGRP_IPV6_ROUTE.
const addressGroups = 1<<(5-1) | 1<<(7-1) | 1<<(9-1) | 1<<(11-1)

func listenForAddresses() (*os.File, error) {
	fd, err := syscall.Socket(syscall.AF_NETLINK, syscall.SOCK_RAW|syscall.SOCK_CLOEXEC|syscall.SOCK_NONBLOCK, syscall.NETLINK_ROUTE)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	if err := syscall.Bind(fd, &syscall.SockaddrNetlink{Family: syscall.AF_NETLINK, Groups: addressGroups}); err != nil {
		_ = syscall.Close(fd)
		return nil, os.NewSyscallError("bind", err)
	}
	return os.NewFile(uintptr(fd), "netlink"), nil
}
