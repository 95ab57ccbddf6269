package membership

import (
	"encoding/binary"
	"net/netip"
	"syscall"
	"testing"
)

// route is one entry of the kernel's routing table, as netlink returns it.
type route struct {
	bits, table byte // destination prefix length; routing table
	card        uint32
	metric      uint32
	from        string // preferred source
}

func (r route) encode(family byte) []byte {
	body := []byte{family, r.bits, 0, 0, r.table, 0, 0, 1, 0, 0, 0, 0}
	attribute := func(kind uint16, value []byte) {
		body = binary.NativeEndian.AppendUint16(body, uint16(4+len(value)))
		body = binary.NativeEndian.AppendUint16(body, kind)
		body = append(body, value...)
	}
	attribute(syscall.RTA_OIF, binary.NativeEndian.AppendUint32(nil, r.card))
	attribute(syscall.RTA_PRIORITY, binary.NativeEndian.AppendUint32(nil, r.metric))
	if r.from != "" {
		attribute(syscall.RTA_PREFSRC, netip.MustParseAddr(r.from).AsSlice())
	}
	head := binary.NativeEndian.AppendUint32(nil, uint32(16+len(body)))
	head = binary.NativeEndian.AppendUint16(head, syscall.RTM_NEWROUTE)
	head = append(head, make([]byte, 10)...) // flags, sequence number, port ID
	return append(head, body...)
}

func TestTheDefaultRoutesAddress(t *testing.T) {
	cards := map[int][]netip.Addr{
		1: {netip.MustParseAddr("172.17.0.1")},
		2: {netip.MustParseAddr("2001:db8::5"), netip.MustParseAddr("10.0.0.5")},
		3: {netip.MustParseAddr("10.8.0.2")},
	}
	const main = syscall.RT_TABLE_MAIN
	for _, c := range []struct {
		name   string
		family byte
		routes []route
		want   string
	}{
		{"none", syscall.AF_INET, []route{{bits: 16, table: main, card: 1}}, ""},
		{"a bridge comes first", syscall.AF_INET, []route{{bits: 16, table: main, card: 1}, {table: main, card: 2, metric: 100}}, "10.0.0.5"},
		{"the lesser metric", syscall.AF_INET, []route{{table: main, card: 3, metric: 600}, {table: main, card: 2, metric: 100}}, "10.0.0.5"},
		{"a VPN with a table of its own", syscall.AF_INET, []route{{table: 200, card: 3}, {table: main, card: 2, metric: 100}}, "10.0.0.5"},
		{"a VPN with two halves", syscall.AF_INET, []route{{bits: 1, table: main, card: 3}, {table: main, card: 2, metric: 100}}, "10.0.0.5"},
		{"a preferred source", syscall.AF_INET, []route{{table: main, card: 2, from: "10.0.0.6"}}, "10.0.0.6"},
		{"version 6", syscall.AF_INET6, []route{{table: main, card: 2}}, "2001:db8::5"},
		{"a card without an address", syscall.AF_INET, []route{{table: main, card: 9}}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			var list []byte
			for _, r := range c.routes {
				list = append(list, r.encode(c.family)...)
			}
			got := defaultSource(list, func(index int) []netip.Addr { return cards[index] })
			if want, _ := netip.ParseAddr(c.want); got != want {
				t.Errorf("got %v, want %v", got, want)
			}
		})
	}
}
