//go:build full

package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	harness "github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/ui/api"
)

// host is a machine with its own network stack and firewall.
type host struct{ *machine }

// newHosts creates n hosts named m1, m2 and so on. The test must be isolated, because browsers
// of other tests abort their requests when this computer's interfaces change.
func newHosts(t *testing.T, n int) (l *lab, hosts []*host) {
	t.Helper()
	needs.Program(t, "nft", "nftables")
	l = &lab{t: t, dir: t.TempDir()}
	network, err := harness.NewNetwork(t.Context(), 0, n)
	l.must(err)
	t.Cleanup(func() { l.must(network.Remove()) })
	t.Cleanup(l.end)
	for i, h := range network.Hosts() {
		hosts = append(hosts, &host{l.machineOn(h, "m"+strconv.Itoa(i+1))})
	}
	return l, hosts
}

func (x *host) nft(rules string) {
	x.lab.t.Helper()
	x.lab.must(harness.Run(x.lab.t.Context(), x.Host.Wrap("nft", rules)...))
}

// closeFirewall blocks all inbound traffic except ssh, replies and the ports in open, like a fresh
// firewalld installation.
func (x *host) closeFirewall(open ...string) {
	x.lab.t.Helper()
	more := ""
	for _, ports := range open {
		more += "; add rule inet wall in " + ports + " accept"
	}
	x.nft("add table inet wall; add chain inet wall in { type filter hook input priority 0; policy drop; }; " +
		"add rule inet wall in ct state established,related accept; add rule inet wall in iif lo accept; add rule inet wall in tcp dport 22 accept" + more)
}

func (x *host) openFirewall() {
	x.lab.t.Helper()
	x.nft("delete table inet wall")
}

// start starts the node without telling it its address.
func (x *host) start(env []string, args ...string) {
	x.lab.t.Helper()
	x.lab.must(x.Start(env, slices.Concat([]string{testProgram.path}, args), "--sim-gpus", "2"))
}

// try runs a client command on the host.
func (x *host) try(args ...string) (stdout string, err error) {
	out, errs, code := x.cvlabWithin(5*time.Minute, args...)
	if code != 0 {
		err = fmt.Errorf("cvlab %v on %s: exit code %d: %s", args, x.Name, code, errs)
	}
	return out, err
}

// cluster returns the cluster status reported by the host, or the zero value if it does not
// respond.
func (x *host) cluster() (s api.ClusterStatus) {
	if out, err := x.try("cluster", "--json"); err == nil {
		if err := json.Unmarshal([]byte(out), &s); err != nil {
			x.lab.t.Errorf("cluster on %s: %v", x.Name, err)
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
