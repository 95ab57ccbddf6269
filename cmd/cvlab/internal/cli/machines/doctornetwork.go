package machines

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// maxSkew is the difference between two clocks beyond which times in tables and logs mislead. No
// decision depends on the clocks.
const maxSkew = 2 * time.Second

// memberFinding is a finding about a member's connections, with the causes that mergeOffline needs.
type memberFinding struct {
	local.Finding
	isSilent    bool   // the member has not responded to this machine at all
	cannotReach string // the machine that has a port which the member cannot reach
}

func memberProblem(member, detail, fix string) memberFinding {
	return memberFinding{Check: member, Detail: detail, Fix: fix}
}

// examineMember checks that a member reaches the others, that its clock is right, and that large
// responses arrive from it. If compareClocks is set, this machine's clock is the reference.
func examineMember(ctx context.Context, o client.Options, n api.ClusterNode, compareClocks bool) []memberFinding {
	o.Fallback = nil // another machine's response says nothing about this one
	c, err := client.New(o)
	var r api.Reach
	began := time.Now()
	if err == nil {
		r, err = c.Reach(ctx)
	}
	// The token of a machine that has just joined is valid on the others about a second later.
	for try := 0; try < 3 && isUnauthorized(err) && backoff.Sleep(ctx, time.Second) == nil; try++ {
		began = time.Now()
		r, err = c.Reach(ctx)
	}
	if refusal, ok := errors.AsType[*api.Error](err); ok {
		return []memberFinding{memberProblem(n.Name, refusal.Detail, refusal.Hint)}
	}
	if err != nil {
		return []memberFinding{unanswered(n, err)}
	}
	var found []memberFinding
	for _, to := range r.To {
		found = append(found, unreached(n.Name, to)...)
		found = append(found, unreachedRanks(n, to)...)
	}
	// The request may take seconds, so a time is wrong only if it lies outside of the request.
	skew := max(time.Until(r.Now), began.Sub(r.Now), 0)
	if n.ClockAhead != 0 {
		found = append(found, wrongClock(n))
	} else if compareClocks && skew > maxSkew {
		detail := "clock differs from this machine's by " + term.Duration(skew)
		found = append(found, memberProblem(n.Name, detail, "On both machines: sudo timedatectl set-ntp true"))
	}
	if err := fetchLarge(ctx, c); err != nil {
		detail := fmt.Sprintf("small responses arrive, but large ones do not: %v", err)
		fix := "The network drops full-size packets. On both machines: sudo ip link set dev INTERFACE mtu 1400"
		found = append(found, memberProblem(n.Name, detail, fix))
	}
	if len(found) > 0 {
		return found
	}
	f := local.Finding{Check: n.Name, OK: true, Detail: "reaches all other machines over TCP and UDP; clock is in sync"}
	if len(r.To) == 0 {
		f.Detail = "reachable; clock is in sync"
	}
	return []memberFinding{{Finding: f}}
}

func isUnauthorized(err error) bool {
	rejected, ok := errors.AsType[*api.Error](err)
	return ok && rejected.Status == http.StatusUnauthorized
}

// unanswered describes a member to which this machine cannot connect.
func unanswered(n api.ClusterNode, err error) memberFinding {
	_, port, _ := net.SplitHostPort(n.HTTP)
	f := memberProblem(n.Name, err.Error(), remedy(err, n.Name, port, "tcp"))
	f.isSilent = dialFailureOf(err) == noResponse
	return f
}

// wrongClock describes a member whose clock differs from those of most others.
func wrongClock(n api.ClusterNode) memberFinding {
	ahead := time.Duration(n.ClockAhead * float64(time.Second))
	direction := "behind"
	if ahead > 0 {
		direction = "ahead of"
	}
	detail := fmt.Sprintf("clock is %s %s most other machines", term.Duration(ahead.Abs()), direction)
	return memberProblem(n.Name, detail, "On that machine: sudo timedatectl set-ntp true")
}

// unreached describes the ports of another node that a member cannot reach.
func unreached(from string, to api.ReachTo) []memberFinding {
	if strings.Contains(to.Mesh, "refused") && strings.Contains(to.Gossip, "refused") {
		detail := fmt.Sprintf("%s is reachable, but cvlab is not running", to.Name)
		return []memberFinding{memberProblem(from, detail, "Start cvlab on that machine: cvlab up")}
	}
	if to.From != "" {
		host, _, _ := net.SplitHostPort(to.MeshPort)
		detail := fmt.Sprintf("%s has moved to %s, but the cluster still knows it as %s", to.Name, to.From, host)
		return []memberFinding{memberProblem(from, detail, fmt.Sprintf("On %s: remove the old address from cvlab's options (--advertise, --mesh, --gossip), then restart it", to.Name))}
	}
	var found []memberFinding
	for _, tried := range []struct{ failure, addr, proto string }{
		{to.Mesh, to.MeshPort, "tcp"},
		{to.Gossip, to.GossipPort, "tcp"},
		{to.UDP, to.GossipPort, "udp"},
	} {
		if tried.failure == "" {
			continue
		}
		_, port, _ := net.SplitHostPort(tried.addr)
		detail := fmt.Sprintf("cannot reach %s at %s/%s: %s", to.Name, tried.addr, tried.proto, tried.failure)
		f := memberProblem(from, detail, remedy(errors.New(tried.failure), to.Name, port, tried.proto))
		f.cannotReach = to.Name
		found = append(found, f)
	}
	return found
}

// unreachedRanks describes closed ports on which the ranks of a run would wait for each other
// forever.
func unreachedRanks(from api.ClusterNode, to api.ReachTo) []memberFinding {
	if to.Ranks == "" {
		return nil
	}
	there, _, _ := net.SplitHostPort(to.MeshPort)
	here, _, _ := net.SplitHostPort(from.HTTP)
	_, err := exec.LookPath("firewall-cmd")
	detail := fmt.Sprintf("cannot reach %s at %s/tcp: multi-machine runs cannot span both machines", to.Name, to.RankPorts)
	fix := fmt.Sprintf("On %s: %s", to.Name, openRanks(err == nil, to.RankPorts, sharedNetwork(here, there)))
	f := memberProblem(from.Name, detail, fix)
	f.cannotReach = to.Name
	return []memberFinding{f}
}

// mergeOffline leaves one finding for an offline machine that does not respond here either. It is
// more often off than behind a firewall, and each other machine would report all of its ports.
func mergeOffline(found []memberFinding, nodes []api.ClusterNode) []memberFinding {
	for _, n := range nodes {
		silent := slices.IndexFunc(found, func(f memberFinding) bool { return f.Check == n.Name && f.isSilent })
		if n.State != "dead" || silent < 0 {
			continue
		}
		f := &found[silent]
		f.Detail = "offline: " + f.Detail
		f.Fix = fmt.Sprintf("Check that %s is powered on and connected. If it is, open this port and run cvlab doctor again.\n%s", n.Name, f.Fix)
		found = slices.DeleteFunc(found, func(f memberFinding) bool { return f.cannotReach == n.Name })
	}
	return found
}

// dialFailure is the way in which a connection has failed.
type dialFailure int

const (
	noResponse dialFailure = iota
	unknownHost
	portRefused
	noRoute
)

// dialFailureOf reads the system's error text, because other machines report only that.
func dialFailureOf(err error) dialFailure {
	var lookup *net.DNSError
	switch {
	case errors.As(err, &lookup):
		return unknownHost
	case strings.Contains(err.Error(), "refused"):
		return portRefused
	case strings.Contains(err.Error(), "network is unreachable"):
		return noRoute
	}
	return noResponse
}

// remedy says what to do about an unreachable port. A machine that refuses the connection runs no
// node, and one that does not respond has a firewall.
func remedy(err error, host, port, proto string) string {
	switch dialFailureOf(err) {
	case unknownHost:
		return "Check the host name, or use the IP address"
	case portRefused:
		return "Start cvlab on that machine: cvlab up"
	case noRoute:
		return "No route to the host. Check with: ip route get " + strings.Trim(host, "[]")
	}
	return fmt.Sprintf("On %s: %s", host, membership.OpenPorts(port+"/"+proto))
}

// fetchLarge requests a response that needs full-size packets.
func fetchLarge(ctx context.Context, c *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	text, err := c.Description(ctx)
	if err != nil {
		return err
	}
	defer text.Close()
	_, err = io.Copy(io.Discard, text)
	return err
}

// sharedNetwork returns the /24 network that has both addresses, or else the first address.
func sharedNetwork(a, b string) string {
	x, err1 := netip.ParseAddr(a)
	y, err2 := netip.ParseAddr(b)
	if err1 == nil && err2 == nil && x.Is4() {
		if near := netip.PrefixFrom(x, 24).Masked(); near.Contains(y) {
			return near.String()
		}
	}
	return a
}

// openRanks returns the command that opens a range of ports. It admits only one network, because
// training programs accept connections without a password.
func openRanks(firewalld bool, ports, source string) string {
	if firewalld {
		family := "ipv4"
		if strings.Contains(source, ":") {
			family = "ipv6"
		}
		return fmt.Sprintf(`sudo firewall-cmd --permanent --add-rich-rule='rule family=%s source address=%s port port=%s protocol=tcp accept' && sudo firewall-cmd --reload`, family, source, ports)
	}
	return fmt.Sprintf("sudo ufw allow proto tcp from %s to any port %s", source, strings.Replace(ports, "-", ":", 1))
}
