package node

import (
	"cmp"
	"net"
	"net/netip"
	"os"
	"strings"
)

// URL is where programs of this machine reach the node.
func (n *Node) URL() string {
	host, port, _ := net.SplitHostPort(n.http.Addr().String())
	if ip, err := netip.ParseAddr(host); err != nil || ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return "http://" + net.JoinHostPort(host, port)
}

// publicURL returns the URL of the web UI for browsers on other machines. It uses the name in the
// certificate of --tls-cert, because browsers trust the node only under that name. It returns "" if
// the node has no such name and listens only on loopback.
func (n *Node) publicURL() string {
	host, port, _ := net.SplitHostPort(n.member.Address(n.http.Addr()))
	name := n.certs.Name(n.hosts.List())
	if name == "" && net.ParseIP(host).IsLoopback() {
		return ""
	}
	return "https://" + net.JoinHostPort(cmp.Or(name, host), port)
}

// names are what people may call this machine in a URL: its names and its addresses. They go into the
// node's own certificate, which scripts pin, so an upgrade must not change them.
func (n *Node) names() []string {
	names := append([]string{"localhost", "127.0.0.1", "::1", n.o.Name}, n.o.AllowedHosts...)
	if host, err := os.Hostname(); err == nil {
		names = append(names, host)
		if short, _, found := strings.Cut(host, "."); found {
			names = append(names, short)
		}
	}
	if n.o.Advertise != "" {
		names = append(names, n.o.Advertise)
	}
	addresses, _ := net.InterfaceAddrs() // without them it has the others
	for _, a := range addresses {
		if n, ok := a.(*net.IPNet); ok {
			names = append(names, n.IP.String())
		}
	}
	return names
}

// knownHost reports whether the name in a Host header belongs to this machine.
func (n *Node) knownHost(host string) bool { return n.certs.Covers(host) || n.hosts.Has(host) }
