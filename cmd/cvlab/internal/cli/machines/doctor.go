package machines

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func doctorCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "doctor [PEER]",
		Short: "Diagnose problems with this machine and the cluster network",
		Long: `Check that this machine can run cvlab: disk, GPUs, process control and free ports. If a cluster
is reachable, also test the ports between all machines, start a test run on each, and check their
clocks, certificates and accounts. The test run does not enter the queue. On each idle NVIDIA GPU,
it initializes CUDA under an ordinary account and checks that it sees exactly that GPU.

With PEER (host or host:port), check before joining that this member is reachable.
Exits with 1 if a check fails (✗), but not for a warning (!) or a skipped check (-).`,
		Args: cli.MaxArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := config.Load()
			if err != nil {
				return err
			}
			dir, _ := env.DataDir(s)
			here, err := local.ReadRunning(dir)
			owner := ""
			if here.PID == 0 {
				owner = otherNode(cmd.Context(), env, s)
			}
			if owner != "" {
				dir = "" // the caller's directory says nothing about that node
			}
			found := local.Examine(cmd.Context(), dir, s.Node.ExcludeGPUs)
			env.RenderFromCatalog(found)
			for i := range found {
				found[i].Codes = nil // --json has no codes for the local checks
			}
			switch {
			case len(args) == 1:
				found = append(found, reachPeer(cmd.Context(), env.IO, args[0])...)
			case err == nil || env.HasServer(s):
				found = append(found, examineCluster(cmd.Context(), env)...)
			}
			if owner != "" {
				found = append(found, local.Finding{Check: "ports", OK: true, Detail: env.Text("cli.doctor_ports_in_use", "account", owner),
					Fix: "To check its disk too, run cvlab doctor as that account"})
			} else if here.PID == 0 && local.Supported {
				found = append(found, freePorts(s)...)
			}
			return printFindings(env.IO, found)
		},
	}
}

func printFindings(ios *term.IO, found []local.Finding) error {
	bad := 0
	for _, f := range found {
		if !f.OK {
			bad++
		}
	}
	if ios.JSON {
		if err := ios.PrintJSON(map[string]any{"ok": bad == 0, "findings": found}); err != nil {
			return err
		}
	} else {
		for _, f := range found {
			printFinding(ios, f)
		}
	}
	if bad > 0 {
		return &exitcode.Error{Code: exitcode.Failed, Err: fmt.Errorf("%s found", term.Count(bad, "problem"))}
	}
	return nil
}

// checkTestRun is the Check of the findings about test runs.
const checkTestRun = "test job"

func printFinding(ios *term.IO, f local.Finding) {
	if f.Check == checkTestRun {
		f.Check = ios.Text("cli.doctor_test_run")
	}
	w := ios.Stdout
	mark := term.Paint(w, term.Green, "✓")
	switch {
	case !f.OK:
		mark = term.Paint(w, term.Red, "✗")
	case f.Warning:
		mark = term.Paint(w, term.Yellow, "!")
	case f.Skipped:
		mark = "-"
	}
	if f.Machine != "" {
		f.Detail = f.Machine + ": " + f.Detail
	}
	prefix := fmt.Sprintf("%s %-15s ", mark, term.Plain(f.Check))
	for line := range strings.SplitSeq(strings.TrimSpace(f.Detail+"\n"+f.Fix), "\n") {
		term.PrintText(w, prefix, line)
		prefix = strings.Repeat(" ", 18)
	}
}

// otherNode returns the other account that runs this machine's node, or "" if there is none. It tries
// the port in the settings, and that of the caller's login.
func otherNode(ctx context.Context, env *cli.Env, s config.Settings) string {
	addresses := []string{cmp.Or(s.Node.HTTP, ":8000")}
	if o, err := env.ClientOptions(); err == nil {
		if address, err := cli.HostPort(o.URL); err == nil {
			addresses = append(addresses, address)
		}
	}
	for _, address := range addresses {
		_, text, _ := net.SplitHostPort(address)
		if port, err := strconv.Atoi(text); err == nil {
			if owner := local.OtherNode(ctx, port); owner != "" {
				return owner
			}
		}
	}
	return ""
}

// freePorts looks whether a node could take its ports.
func freePorts(s config.Settings) []local.Finding {
	f := local.Finding{Check: "ports", OK: true, Detail: "available"}
	for _, x := range []struct{ flag, addr string }{{"http", cmp.Or(s.Node.HTTP, ":8000")}, {"mesh", cmp.Or(s.Node.Mesh, ":8001")}, {"gossip", cmp.Or(s.Node.Gossip, ":8002")}} {
		l, err := net.Listen("tcp", x.addr)
		if err == nil {
			err = l.Close()
		}
		if err != nil {
			f.OK, f.Detail = false, fmt.Sprintf("%s is in use by another program", x.addr)
			f.Fix = fmt.Sprintf("Find it with: sudo ss -ltnp 'sport = %s'; or choose another port with --%s", x.addr[strings.LastIndexByte(x.addr, ':'):], x.flag)
		}
	}
	return []local.Finding{f}
}

// reachPeer tries what joining needs. The ports beside the one of the mesh are known only where they are the usual ones.
func reachPeer(ctx context.Context, ios *term.IO, peer string) []local.Finding {
	addr, err := api.PeerAddress(peer)
	if err != nil {
		return []local.Finding{{Check: "peer", Detail: err.Error()}}
	}
	host, port, _ := net.SplitHostPort(addr)
	ports := []string{port}
	if port == "8000" || port == "8001" {
		ports = []string{"8001", "8002", "8000"}
	}
	var found []local.Finding
	for _, port := range ports {
		f := local.Finding{Check: "to " + host, OK: true, Detail: "port " + port + "/tcp is reachable"}
		conn, err := (&net.Dialer{Timeout: 3 * time.Second}).DialContext(ctx, "tcp", net.JoinHostPort(host, port))
		if err == nil {
			err = conn.Close()
		}
		if err != nil {
			f.OK, f.Detail = false, fmt.Sprintf("port %s/tcp is unreachable: %v", port, err)
			f.Fix = remedy(ios, err, host, port, "tcp")
		}
		found = append(found, f)
	}
	return found
}

// remedy says what to do about a port that does not answer: a machine that refuses has no node, one that is silent a firewall.
func remedy(ios *term.IO, err error, host, port, proto string) string {
	var lookup *net.DNSError
	switch {
	case errors.As(err, &lookup):
		return "Check the host name, or use the IP address"
	case strings.Contains(err.Error(), "refused"):
		return ios.Text("cli.doctor_start")
	case strings.Contains(err.Error(), "network is unreachable"):
		return "No route to the host. Check with: ip route get " + strings.Trim(host, "[]")
	}
	return fmt.Sprintf("On %s: %s", host, membership.OpenPorts(port+"/"+proto))
}

// maxSkew is between two clocks from which on times in tables and logs mislead; nothing that is decided rests on clocks.
const maxSkew = 2 * time.Second

// examineCluster has each member try all others.
func examineCluster(ctx context.Context, env *cli.Env) []local.Finding {
	asked := local.Finding{Check: "cluster"}
	o, err := env.ClientOptions()
	var c *client.Client
	if err == nil {
		c, err = env.Connect()
	}
	var s api.ClusterStatus
	if err == nil {
		s, err = c.Cluster(ctx)
	}
	if err != nil {
		asked.Detail, asked.Fix = err.Error(), strings.TrimSpace(cli.Advice(err))
		return []local.Finding{asked}
	}
	checked := checkMachines(ctx, env.IO, c)
	found := []local.Finding{judgeCluster(env.IO, s, checked)}
	if devices, err := c.Devices(ctx); err == nil { // else the members below say what is wrong
		found = append(found, faulty(devices, checked)...)
	}
	// Where the cluster itself knows whose clock is wrong, it may be that of the machine which asks.
	named := slices.ContainsFunc(s.Nodes, func(n api.ClusterNode) bool { return n.ClockAhead != 0 })
	for _, n := range s.Nodes {
		o.URL, o.Fingerprint = "https://"+n.HTTP, n.ID
		found = append(found, examineMember(ctx, env.IO, o, n, !named)...)
	}
	if env.Wording() == message.English { // pipes and JSON keep the released findings
		found = mergeOffline(found, s.Nodes)
	}
	return append(found, checked...)
}

// mergeOffline leaves one finding for an offline machine that does not respond here either. It is
// more often off than behind a firewall, and each other machine would report all of its ports.
func mergeOffline(found []local.Finding, nodes []api.ClusterNode) []local.Finding {
	for _, n := range nodes {
		// remedy suggests opening a port only if nothing responded.
		silent := slices.IndexFunc(found, func(f local.Finding) bool {
			return f.Check == n.Name && strings.HasPrefix(f.Fix, "On "+n.Name+": ")
		})
		if n.State != "dead" || silent < 0 {
			continue
		}
		f := &found[silent]
		f.Detail = "offline: " + f.Detail
		f.Fix = fmt.Sprintf("Check that %s is powered on and connected. If it is, open this port and run cvlab doctor again.\n%s", n.Name, f.Fix)
		found = slices.DeleteFunc(found, func(f local.Finding) bool {
			return strings.HasPrefix(f.Detail, "cannot reach "+n.Name+" at ")
		})
	}
	return found
}

// checkMachines has the cluster run a test job on each machine.
func checkMachines(ctx context.Context, ios *term.IO, c *client.Client) []local.Finding {
	result, err := c.Check(ctx)
	if err == nil {
		return result.Findings
	}
	f := local.Finding{Check: checkTestRun, Detail: err.Error(), Fix: strings.TrimSpace(cli.Advice(err))}
	if rejected, ok := errors.AsType[*api.Error](err); ok {
		switch rejected.Status {
		case http.StatusNotFound, http.StatusMethodNotAllowed:
			f.OK, f.Skipped = true, true
			f.Detail, f.Fix = ios.Text("cli.doctor_too_old"), message.New("doctor.upgrade").String()
		case http.StatusForbidden:
			f.OK, f.Skipped, f.Detail = true, true, "not checked: "+rejected.Detail
		}
	}
	return []local.Finding{f}
}

// reported reports whether one of the findings already describes a problem.
func reported(found []local.Finding, problem string) bool {
	return slices.ContainsFunc(found, func(f local.Finding) bool { return (!f.OK || f.Warning) && strings.Contains(problem, f.Detail) })
}

// faulty returns what keeps work from the machines, unless it is among the checked findings.
func faulty(devices []api.Device, checked []local.Finding) []local.Finding {
	var found []local.Finding
	for _, d := range devices {
		for _, why := range d.Faults {
			if !reported(checked, why) {
				found = append(found, local.Finding{Check: d.Name, Detail: why})
			}
		}
	}
	return found
}

func judgeCluster(ios *term.IO, s api.ClusterStatus, checked []local.Finding) local.Finding {
	s.Advice = slices.DeleteFunc(slices.Clone(s.Advice), func(advice string) bool { return reported(checked, advice) })
	f := local.Finding{Check: "cluster", OK: s.Health == api.Healthy && len(s.Problems) == 0, Detail: fmt.Sprintf("%s, %s, %s", s.Name, term.Count(len(s.Nodes), "machine"), s.Health)}
	if !f.OK {
		f.Detail = strings.Join(append([]string{cmp.Or(s.Trouble, f.Detail)}, s.Problems...), "; ")
		f.Fix = ios.Text("cli.doctor_see_offline")
	}
	if len(s.Advice) > 0 { // all well: what would stop it; else: what leads out
		f.Fix = strings.Join(s.Advice, "; ")
	}
	names := map[string]bool{}
	for _, n := range s.Nodes {
		if names[n.Name] {
			f.OK, f.Detail, f.Fix = false, "two machines are named "+n.Name, "Restart one of them with a different --name"
		}
		names[n.Name] = true
	}
	return f
}

// examineMember asks one member how it reaches the others, what its clock says if that is to be compared with this machine's, and for an
// answer of many full packets.
func examineMember(ctx context.Context, ios *term.IO, o client.Options, n api.ClusterNode, compare bool) []local.Finding {
	f := local.Finding{Check: n.Name}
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
		f.Detail, f.Fix = refusal.Detail, refusal.Hint
		return []local.Finding{f}
	}
	if err != nil {
		_, port, _ := net.SplitHostPort(n.HTTP)
		f.Detail, f.Fix = err.Error(), remedy(ios, err, n.Name, port, "tcp")
		return []local.Finding{f}
	}
	var found []local.Finding
	for _, to := range r.To {
		found = append(found, unreached(ios, n.Name, to)...)
		found = append(found, unreachedRanks(ios, n, to)...)
	}
	// It was asked between the two moments; what it did meanwhile took up to seconds, so only the overlap counts.
	skew := max(time.Until(r.Now), began.Sub(r.Now), 0)
	if n.ClockAhead != 0 {
		off := time.Duration(n.ClockAhead * float64(time.Second))
		found = append(found, local.Finding{Check: n.Name, Detail: fmt.Sprintf("clock is %s %s most other machines", term.Duration(off.Abs()), map[bool]string{true: "ahead of", false: "behind"}[off > 0]), Fix: "On that machine: sudo timedatectl set-ntp true"})
	} else if compare && skew > maxSkew {
		found = append(found, local.Finding{Check: n.Name, Detail: fmt.Sprintf("clock differs from this machine's by %s", term.Duration(skew)), Fix: "On both machines: sudo timedatectl set-ntp true"})
	}
	if err := large(ctx, c); err != nil {
		found = append(found, local.Finding{Check: n.Name, Detail: fmt.Sprintf("small responses arrive, but large ones do not: %v", err),
			Fix: "The network drops full-size packets. On both machines: sudo ip link set dev INTERFACE mtu 1400"})
	}
	if len(found) == 0 {
		f.OK, f.Detail = true, "reaches all other machines over TCP and UDP; clock is in sync"
		if len(r.To) == 0 {
			f.Detail = "reachable; clock is in sync"
		}
		return []local.Finding{f}
	}
	return found
}

func isUnauthorized(err error) bool {
	rejected, ok := errors.AsType[*api.Error](err)
	return ok && rejected.Status == http.StatusUnauthorized
}

func unreached(ios *term.IO, from string, to api.ReachTo) []local.Finding {
	if refused := "refused"; strings.Contains(to.Mesh, refused) && strings.Contains(to.Gossip, refused) {
		return []local.Finding{{Check: from, Detail: ios.Text("cli.doctor_not_running", "node", to.Name), Fix: ios.Text("cli.doctor_start")}}
	}
	if to.From != "" {
		host, _, _ := net.SplitHostPort(to.MeshPort)
		return []local.Finding{{Check: from, Detail: fmt.Sprintf("%s has moved to %s, but the cluster still knows it as %s", to.Name, to.From, host),
			Fix: ios.Text("cli.doctor_old_address", "node", to.Name)}}
	}
	var found []local.Finding
	for _, x := range []struct{ why, addr, proto string }{{to.Mesh, to.MeshPort, "tcp"}, {to.Gossip, to.GossipPort, "tcp"}, {to.UDP, to.GossipPort, "udp"}} {
		if x.why != "" {
			_, port, _ := net.SplitHostPort(x.addr)
			found = append(found, local.Finding{Check: from, Detail: fmt.Sprintf("cannot reach %s at %s/%s: %s", to.Name, x.addr, x.proto, x.why),
				Fix: remedy(ios, errors.New(x.why), to.Name, port, x.proto)})
		}
	}
	return found
}

// large fetches an answer that needs packets of full size.
func large(ctx context.Context, c *client.Client) error {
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

// unreachedRanks says that experiments on both machines at once would wait for each other in vain.
func unreachedRanks(ios *term.IO, from api.ClusterNode, to api.ReachTo) []local.Finding {
	if to.Ranks == "" {
		return nil
	}
	there, _, _ := net.SplitHostPort(to.MeshPort)
	here, _, _ := net.SplitHostPort(from.HTTP)
	_, err := exec.LookPath("firewall-cmd")
	return []local.Finding{{
		Check:  from.Name,
		Detail: fmt.Sprintf("cannot reach %s at %s/tcp: %s", to.Name, to.RankPorts, ios.Text("cli.doctor_cannot_span")),
		Fix:    fmt.Sprintf("On %s: %s", to.Name, openRanks(err == nil, to.RankPorts, sharedNetwork(here, there))),
	}}
}

// sharedNetwork gives the usual network of 256 addresses that both machines are in, or the address of the first alone.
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

// openRanks gives the command that opens a range of ports to one network only: what training programs listen at asks nobody for a password.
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
